package cmd

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// processDefaults returns the configuration of each part's process, with the name that its pod gives it.
func processDefaults() map[string]any {
	coreConfig := core.Default()
	coreConfig.Node = "pod"
	edgeConfig := edgenode.Default()
	edgeConfig.Name = "pod"
	federationConfig := federation.Default()
	federationConfig.Name = "pod"
	predictorConfig := predictor.Default()

	return map[string]any{"core": &coreConfig, "edge": &edgeConfig, "federation": &federationConfig, "predictor": &predictorConfig}
}

// checkProcesses lets every process validate the settings that it would get.
func checkProcesses(f *spec.Fleet) error {
	var mistakes []error
	for _, s := range render.AllSettings(f) {
		err := checkProcess(s, f.Process(s.Cluster, s.Part))
		if err == nil {
			continue
		}

		for message := range strings.SplitSeq(err.Error(), "\n") {
			mistake := locate(f, s, message)
			if !slices.ContainsFunc(mistakes, func(other error) bool { return other.Error() == mistake.Error() }) { // the same in every cluster
				mistakes = append(mistakes, mistake)
			}
		}
	}
	return errors.Join(mistakes...)
}

func checkProcess(s render.Settings, own spec.Process) error {
	cfg := processDefaults()[s.Part]
	errs := s.Conflicts

	var known, environ []string
	for _, key := range config.Settings(cfg, nil) {
		known = append(known, config.Variable(key.Key))
	}

	for _, name := range slices.Concat(slices.Sorted(maps.Keys(own.Env)), slices.Sorted(maps.Keys(own.SecretEnv))) {
		if value, plain := own.Env[name]; strings.HasPrefix(name, "BARRAGE_") && !slices.Contains(known, name) {
			errs = append(errs, fmt.Errorf("%s: the process has no such key; docs/reference/configuration.md lists its keys", name))
		} else if plain {
			environ = append(environ, name+"="+value)
		}
	}

	return errors.Join(append(errs, config.Check(cfg, s.File, environ))...)
}

// locate finds the key in the fleet file that a process's message begins with.
// For example, an edge's "drain: ..." may belong to edge.config.drain, or to edge.drain.
func locate(f *spec.Fleet, s render.Settings, message string) error {
	end := max(strings.IndexAny(message, " :,"), 0)
	for _, section := range []string{s.Cluster.Key + ".processes." + s.Part, s.Part} {
		for _, under := range []string{".config.", ".env.", ".secret_env.", "."} {
			if key := section + under + message[:end]; f.Has(key) {
				return f.Errorf(key, "%s", strings.TrimLeft(message[end:], " :,"))
			}
		}
	}

	if f.Has(s.Cluster.Key + ".processes." + s.Part) {
		return f.Errorf(s.Part, "in cluster %s: %s", s.Cluster.Name, message)
	}
	return f.Errorf(s.Part, "%s", message)
}

// schema prints the JSON Schema of a fleet file, with the keys of each process under its config.
func schema(_ context.Context, c *cli.Call, _ *cli.NoFlags) error {
	s := config.SchemaOf(new(spec.Defaults()))
	s.Dialect = "http://json-schema.org/draft-07/schema#"
	s.Description = "A Barrage fleet file"

	ofCluster := s.Properties["regions"].Items.Properties["clusters"].Items.Properties["processes"]
	for part, cfg := range processDefaults() {
		keys := config.SchemaOf(reflect.New(reflect.TypeOf(cfg).Elem()).Interface()) // a fleet has other defaults
		keys.Description = s.Properties[part].Properties["config"].Description
		s.Properties[part].Properties["config"] = keys
		ofCluster.Properties[part].Properties["config"] = keys
	}

	text, err := json.MarshalIndent(s, "", "  ")
	if err != nil {
		return err
	}
	return c.Printf(s, "%s", text)
}
