package controller

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/core/backup/location"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/fleet/gitops/flux"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// Validate checks what spec.Parse cannot, and returns the components of Flux.
func Validate(f *spec.Fleet) (components render.Components, err error) {
	if err := checkProcesses(f); err != nil {
		return components, &ops.UsageError{Err: err}
	}

	if _, err := location.ParseRecipients(f.Backup.EncryptTo); err != nil {
		return components, &ops.UsageError{Err: f.Errorf("backup.encrypt_to", "%v", err)}
	}
	if err := location.CheckBucket(f.Backup.Bucket); f.Backup.Bucket != "" && err != nil {
		return components, &ops.UsageError{Err: f.Errorf("backup.bucket", "%v", err)}
	}
	if _, err := location.ParseEndpoint(f.Backup.Endpoint); f.Backup.Endpoint != "" && err != nil {
		return components, &ops.UsageError{Err: f.Errorf("backup.endpoint", "%v", err)}
	}

	options := flux.Options{Registry: f.Flux.Registry, Pull: f.Flux.Pull}
	components.Usual, err = flux.Components(options)
	if err == nil && f.Flux.Images {
		options.Images = true
		components.Images, err = flux.Components(options)
	}
	return components, err
}

// ProcessDefaults returns the default configuration of each kind of process. In a cluster, a process is
// named after its pod, so "pod" stands in for that name.
func ProcessDefaults() map[string]any {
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
			// Report a mistake only once, even if it affects every cluster.
			if !slices.ContainsFunc(mistakes, func(other error) bool { return other.Error() == mistake.Error() }) {
				mistakes = append(mistakes, mistake)
			}
		}
	}
	return errors.Join(mistakes...)
}

// checkProcess validates a process's rendered configuration, together with the environment that the fleet file gives it.
func checkProcess(s render.Settings, process spec.Process) error {
	cfg := ProcessDefaults()[s.Part]
	errs := s.Conflicts

	var knownVariables, environ []string
	for _, key := range config.Settings(cfg, nil) {
		knownVariables = append(knownVariables, config.Variable(key.Key))
	}

	// The values of variables from Secrets are not known here, so only their names are checked.
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(process.Env)), slices.Sorted(maps.Keys(process.SecretEnv))) {
		if value, hasValue := process.Env[name]; strings.HasPrefix(name, "BARRAGE_") && !slices.Contains(knownVariables, name) {
			errs = append(errs, fmt.Errorf("%s: the process has no such key; docs/reference/configuration.md lists its keys", name))
		} else if hasValue {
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
