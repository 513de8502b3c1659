package cmd

import (
	"context"
	"encoding/json"
	"reflect"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// schema prints the JSON Schema of a fleet file, with the keys of each process under its config.
func schema(_ context.Context, c *cli.Call, _ *cli.NoFlags) error {
	s := config.SchemaOf(new(spec.Defaults()))
	s.Dialect = "http://json-schema.org/draft-07/schema#"
	s.Description = "A Barrage fleet file"

	ofCluster := s.Properties["regions"].Items.Properties["clusters"].Items.Properties["processes"]
	for part, cfg := range controller.ProcessDefaults() {
		// Use an empty configuration of the same type, because a fleet does not use the process's own defaults.
		keys := config.SchemaOf(reflect.New(reflect.TypeOf(cfg).Elem()).Interface())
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
