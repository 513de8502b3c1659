// Package heartbeat is the command "barrage heartbeat". It shows what the edges have
// learnt about their clients' networks, and tests the heartbeat in simulated
// networks.
package heartbeat

import (
	"context"
	"errors"
	"fmt"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/fleet/bench/heartbeat/simulate"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

type options struct {
	operator.Options `yaml:",inline"`

	Limit int `yaml:"limit" short:"n" help:"maximum number of classes"`
}

// Validate refuses options that cannot work.
func (o options) Validate() error {
	if o.Limit <= 0 {
		return errors.New("--limit must be greater than 0")
	}
	return o.Options.Validate()
}

// Command returns the command "barrage heartbeat".
func Command() *cli.Command {
	return &cli.Command{Name: "heartbeat", Summary: "Inspect or simulate the adaptive heartbeat", Commands: []*cli.Command{
		{
			Name: "classes", Args: "[TEXT]", Summary: "Show how long idle connections survive in your clients' networks",
			About: `
Edges group networks into classes. SURVIVES is the longest silence that connections in a
class survive. OUTLIVED and BROKEN count the silences that they did and did not survive; an
observation counts half after a day. TEXT selects the classes whose names contain it.`,
			Examples: "barrage heartbeat classes\nbarrage heartbeat classes cellular --limit 10",
			Action:   operator.Do(options{operator.Defaults(), 50}, classes),
		},
		simulate.Command(),
	}}
}

func classes(ctx context.Context, c operator.Call, o *options) error {
	list, err := service.ListHeartbeats(ctx, c.Core, c.Arg(0), time.Now())
	if err != nil {
		return err
	}
	return show(c.Call, list, o.Limit)
}

func show(c *cli.Call, list []service.HeartbeatClass, limit int) error {
	total := len(list)
	list = list[:min(total, limit)]
	if c.JSON {
		return ops.WriteJSON(c.Out, list)
	}

	if total == 0 {
		c.Warnf("no network is listed; edges report one once its clients have tested a longer heartbeat interval")
	}

	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CLASS\tSURVIVES\tOUTLIVED\tBROKEN")
	for _, class := range list {
		survives := "-"
		if class.Survives > 0 {
			survives = human.Duration(time.Duration(class.Survives) * time.Second)
		}
		fmt.Fprintf(w, "%s\t%s\t%g\t%g\n", operator.Printable(class.Class), survives, class.Outlived, class.Broken)
	}
	if err := w.Flush(); err != nil {
		return err
	}

	if total > len(list) {
		_, err := fmt.Fprintf(c.Out, "%d more; see --limit\n", total-len(list))
		return err
	}
	return nil
}
