package cmd

import (
	"errors"
	"fmt"
	"io"
	"log/slog"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol/ops"
)

type renewOptions struct {
	Data string `yaml:"data" help:"data directory of a stopped core node; it is not changed"`
	To   string `yaml:"to" help:"data directory to create, for the first node of the new cluster"`
}

func (o *renewOptions) Validate() error {
	if o.Data == "" || o.To == "" {
		return errors.New("set both directories: --data and --to")
	}
	return nil
}

// renew is "barrage core renew".
func renew(args []string, stdout, stderr io.Writer) error {
	var o renewOptions
	if _, err := ops.Arguments("core renew --data DIR --to DIR", &o, args, 0, 0); err != nil {
		return err
	}
	cluster, node, err := core.Renew(o.Data, o.To, slog.New(slog.NewTextHandler(stderr, &slog.HandlerOptions{Level: slog.LevelWarn})))
	if err != nil {
		return fmt.Errorf("renew %s: %w", o.Data, err)
	}
	_, err = fmt.Fprintf(stdout, `%s has the new cluster %s, with node %s as its only member
1. start that node with --data %s, and its other settings as before
2. start the other nodes with empty data directories, so that they join
nodes that still have a directory of the old cluster are refused
`, o.To, cluster, node, o.To)
	return err
}
