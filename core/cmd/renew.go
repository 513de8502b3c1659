package cmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type renewOptions struct {
	Data string `yaml:"data" value:"DIR" help:"data directory of a stopped core node, which is only read"`
	To   string `yaml:"to" value:"DIR" help:"data directory to create for the first node of the new cluster"`
}

func (o *renewOptions) Validate() error {
	if o.Data == "" || o.To == "" {
		return errors.New("both --data and --to are required")
	}
	return nil
}

// renew is "barrage core renew".
func renew(_ context.Context, c *cli.Call, o *renewOptions) error {
	c.Progressf("copying the data of %s to %s", o.Data, o.To)
	var warnings bytes.Buffer // printed afterwards, because the progress occupies the terminal's last line
	cluster, node, err := core.Renew(o.Data, o.To, slog.New(slog.NewTextHandler(&warnings, &slog.HandlerOptions{Level: slog.LevelWarn})))
	c.Progressf("")
	_, _ = warnings.WriteTo(c.Err)
	if err != nil {
		return fmt.Errorf("%s: %w", o.Data, err)
	}
	return c.Printf(map[string]string{"cluster": cluster, "node": node, "data": o.To}, `%s has the new cluster %s, with node %s as its only member
1. start that node with --data %s, and its other settings as before
2. start the other nodes with empty data directories, so that they join
nodes that still have a directory of the old cluster are refused`, o.To, cluster, node, o.To)
}
