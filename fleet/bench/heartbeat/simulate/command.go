package simulate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/predictor/study/plot"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

type options struct {
	Clients int           `yaml:"clients" help:"idle clients for each rule and kind of NAT"`
	Span    time.Duration `yaml:"span" help:"how long each client is idle"`
	Loss    float64       `yaml:"loss" value:"PERCENT" help:"share of heartbeats that are lost"`
	TCP     string        `yaml:"tcp" value:"TIMEOUTS" help:"idle timeouts of the networks for TCP, as shares of clients; each range is spread evenly on a logarithmic scale"`
	QUIC    string        `yaml:"quic" value:"TIMEOUTS" help:"idle timeouts for QUIC, in the form of --tcp"`
	Floor   []string      `yaml:"floor" value:"DURATION,..." help:"minimum heartbeat intervals to simulate over TCP"`
	Seed    uint64        `yaml:"seed" help:"seed for the random networks"`
	Plot    string        `yaml:"plot" value:"FILE" help:"write a chart of each rule's search and its cost (.svg or .png)"`

	run    Options
	floors []time.Duration
}

// Limits of a simulation. Larger ones would take hours.
const (
	maxClients = 1_000_000
	minSpan    = time.Hour
	maxSpan    = 30 * 24 * time.Hour
)

// Validate refuses options that cannot be simulated.
func (o *options) Validate() (err error) {
	o.run = Options{Seed: o.Seed, Clients: o.Clients, Span: o.Span, Loss: o.Loss / 100}
	switch {
	case o.Clients < 1 || o.Clients > maxClients:
		return fmt.Errorf("--clients %d: use 1 to %d", o.Clients, maxClients)
	case o.Span < minSpan || o.Span > maxSpan:
		return fmt.Errorf("--span %s: use %s to %s", human.Duration(o.Span), human.Duration(minSpan), human.Duration(maxSpan))
	case !(o.Loss >= 0 && o.Loss <= 50):
		return fmt.Errorf("--loss %v: use 0 to 50 percent", o.Loss)
	case len(o.Floor) == 0:
		return errors.New("--floor: give at least one duration, such as 25s")
	}

	if o.run.TCP, err = ParseTimeouts(o.TCP); err != nil {
		return fmt.Errorf("--tcp: %w", err)
	}
	if o.run.QUIC, err = ParseTimeouts(o.QUIC); err != nil {
		return fmt.Errorf("--quic: %w", err)
	}

	o.floors = nil
	for _, text := range o.Floor {
		d, err := time.ParseDuration(text)
		if err != nil || d < heartbeat.MinFloor || d > shortCap {
			return fmt.Errorf("--floor %.40q: use %s to %s", text, human.Duration(heartbeat.MinFloor), human.Duration(shortCap))
		}
		o.floors = append(o.floors, d)
	}
	return plot.CheckName(o.Plot)
}

// Command returns the command "barrage heartbeat simulate".
func Command() *cli.Command {
	return &cli.Command{
		Name: "simulate", Summary: "Compare heartbeat rules in simulated networks", Group: "Research tools",
		About:    "The simulation compares the adaptive heartbeat with fixed intervals and with Tencent's Mars.\nIt needs no cluster.",
		Examples: "barrage heartbeat simulate --clients 100 --floor 25s --plot heartbeat.svg",
		Action:   cli.Do(defaultFlags, run),
	}
}

func defaultFlags() options {
	d := Defaults()
	return options{
		Clients: d.Clients, Span: d.Span, Loss: 100 * d.Loss, TCP: d.TCP.String(), QUIC: d.QUIC.String(), Floor: []string{"60s", "25s"}, Seed: d.Seed,
	}
}

func run(ctx context.Context, c *cli.Call, o *options) error {
	r, err := o.run.Run(ctx, o.floors, c.Progressf)
	if err != nil {
		return err
	}
	if o.Plot != "" {
		if err := plot.Heartbeats(o.Plot, o.run.chart(&r)); err != nil {
			return err
		}
	}
	return c.Print(r, r.Print)
}
