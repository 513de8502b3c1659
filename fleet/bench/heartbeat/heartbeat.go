// Package heartbeat is the command "barrage heartbeat". It shows what the edges have
// learnt about their clients' networks, and tests the heartbeat in simulated
// networks.
package heartbeat

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/peer/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const usage = `Usage: barrage heartbeat classes [flags] [TEXT]   how long a silent connection survives in clients' networks
       barrage heartbeat simulate [flags]         test the heartbeat's rules in simulated networks

classes shows the classes whose names contain TEXT. A core node knows those of all edges.
It asks the one at --server (or BARRAGE_CORE_SERVER) with the credentials in --tls (or
BARRAGE_OPERATOR_TLS). See barrage heartbeat classes --help.
`

type options struct {
	operator.Options `yaml:",inline"`

	Output string `yaml:"output" short:"o" help:"table or json"`
	Limit  int    `yaml:"limit" short:"n" help:"largest number of classes to show"`
}

// Validate refuses options that cannot work.
func (o options) Validate() error {
	switch {
	case o.Output != "table" && o.Output != "json":
		return fmt.Errorf("output %q: use table or json", o.Output)
	case o.Timeout <= 0 || o.Limit <= 0:
		return errors.New("timeout and limit must be more than 0")
	}
	return nil
}

// Command returns the command "barrage heartbeat". simulate is its second subcommand.
func Command(simulate ops.Run) ops.Run {
	commands := ops.Commands[ops.Run]{Of: "heartbeat", Head: usage, List: []ops.Command[ops.Run]{
		{Name: "classes", Run: classes}, {Name: "simulate", Run: simulate},
	}}
	return func(ctx context.Context, args []string, stdout, stderr io.Writer) error {
		run, rest, err := commands.Find(args)
		if err != nil {
			return err
		}
		return run(ctx, rest, stdout, stderr)
	}
}

func classes(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	o := options{Options: operator.Defaults(), Output: "table", Limit: 50}
	rest, err := ops.Arguments("heartbeat classes [flags] [TEXT]", &o, args, 0, 1)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return o.Call(ctx, stderr, func(ctx context.Context, core rpc.OperatorClient) error {
		known, err := core.HeartbeatClasses(ctx, &rpc.StatusRequest{})
		if err != nil {
			return err
		}
		list, err := view(known, strings.Join(rest, ""))
		if err != nil {
			return fmt.Errorf("core node %s: %w", o.Server, err)
		}
		return show(stdout, list, o)
	})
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

func show(stdout io.Writer, list []class, o options) error {
	all := len(list)
	list = list[:min(all, o.Limit)]
	if o.Output == "json" {
		return ops.WriteJSON(stdout, list)
	}
	w := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "CLASS\tSURVIVES\tOUTLIVED\tBROKEN")
	for _, c := range list {
		survives := "-"
		if c.Survives > 0 {
			survives = (time.Duration(c.Survives) * time.Second).String()
		}
		fmt.Fprintf(w, "%s\t%s\t%g\t%g\n", operator.Printable(c.Class), survives, c.Outlived, c.Broken)
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if all > len(list) {
		_, err := fmt.Fprintf(stdout, "%d more; see --limit\n", all-len(list))
		return err
	}
	return nil
}
