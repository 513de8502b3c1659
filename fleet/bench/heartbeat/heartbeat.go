// Package heartbeat is the command "barrage heartbeat". It shows what the edges have
// learnt about their clients' networks, and tests the heartbeat in simulated
// networks.
package heartbeat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/heartbeat/simulate"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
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
	known, err := c.Core.HeartbeatClasses(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	list, err := view(known, c.Arg(0))
	if err != nil {
		return fmt.Errorf("core node %s: %w", o.Server, err)
	}
	return show(c.Call, list, o.Limit)
}

// class is a class of networks as this command shows it; its JSON is for scripts.
type class struct {
	Class    string  `json:"class"`
	Survives float64 `json:"survives_seconds"` // longest silence that connections survive; 0: not enough is known
	Outlived float64 `json:"outlived"`         // number of silences that connections have survived; one that is a day old counts half
	Broken   float64 `json:"broken"`           // number of silences that connections have not survived
}

// view returns the classes that contain a text. The classes with the most
// observations come first.
func view(known *rpc.HeartbeatShare, text string) ([]class, error) {
	list := []class{}
	for _, c := range known.GetClasses() {
		if !strings.Contains(strings.ToLower(c.GetClass()), strings.ToLower(text)) {
			continue
		}
		counts, err := idle.Parse(c.GetCounts())
		if err != nil {
			return nil, err
		}
		counts.Fade(time.Now())
		alive, dead := counts.Total()
		list = append(list, class{c.GetClass(), math.Round(counts.Known().Seconds()), round(alive), round(dead)})
	}
	slices.SortFunc(list, func(a, b class) int {
		return cmp.Or(cmp.Compare(b.Outlived+b.Broken, a.Outlived+a.Broken), strings.Compare(a.Class, b.Class))
	})
	return list, nil
}

func round(n float64) float64 { return math.Round(10*n) / 10 }

func show(c *cli.Call, list []class, limit int) error {
	all := len(list)
	list = list[:min(all, limit)]
	if c.JSON {
		return ops.WriteJSON(c.Out, list)
	}
	if all == 0 {
		c.Warnf("no network is listed; edges report one after its clients have tried a longer silence")
	}
	w := tabwriter.NewWriter(c.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CLASS\tSURVIVES\tOUTLIVED\tBROKEN")
	for _, c := range list {
		survives := "-"
		if c.Survives > 0 {
			survives = human.Duration(time.Duration(c.Survives) * time.Second)
		}
		fmt.Fprintf(w, "%s\t%s\t%g\t%g\n", operator.Printable(c.Class), survives, c.Outlived, c.Broken)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if all > len(list) {
		_, err := fmt.Fprintf(c.Out, "%d more; see --limit\n", all-len(list))
		return err
	}
	return nil
}
