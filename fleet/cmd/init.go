package cmd

import (
	"context"
	_ "embed"
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// beginning is an example description. It has every required key, with comments.
//
//go:embed beginning.yaml
var beginning string

type initFlags struct {
	Name string `yaml:"name" value:"NAME" help:"name of the fleet, as in barrage cert init --cluster"`
}

func initialise(_ context.Context, c *cli.Call, o *initFlags) error {
	text := strings.Replace(beginning, "name: live", "name: "+o.Name, 1)
	return c.Printf(map[string]string{"description": text}, "%s", strings.TrimSuffix(text, "\n"))
}
