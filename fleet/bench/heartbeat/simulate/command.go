package simulate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/ops"
)

// A Plotter draws pictures to files.
type Plotter struct {
	Check func(file string) error // returns an error for a name with an unsupported format
	Draw  func(file string, p Picture) error
}

type options struct {
	Clients int           `yaml:"clients" help:"idle clients for each rule and kind of NAT"`
	Span    time.Duration `yaml:"span" help:"how long each client is idle"`
	Loss    float64       `yaml:"loss" help:"share of heartbeats that are lost, in percent"`
	TCP     string        `yaml:"tcp" help:"after which silence networks drop a TCP connection: shares of clients, each spread evenly on a logarithmic scale"`
	QUIC    string        `yaml:"quic" help:"the same for QUIC"`
	Floor   []string      `yaml:"floor" help:"shortest interval of Barrage's rule over TCP; one or more values"`
	Seed    uint64        `yaml:"seed" help:"seed for the random networks"`
	Plot    string        `yaml:"plot" help:"write a picture of the rules' searches and their costs to this file (.svg or .png)"`
	JSON    bool          `yaml:"json" help:"print JSON"`

	run    Options
	floors []time.Duration
	check  func(file string) error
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
		return fmt.Errorf("clients %d: use 1 to %d", o.Clients, maxClients)
	case o.Span < minSpan || o.Span > maxSpan:
		return fmt.Errorf("span %v: use %v to %v", o.Span, minSpan, maxSpan)
	case !(o.Loss >= 0 && o.Loss <= 50):
		return fmt.Errorf("loss %v: use 0 to 50 percent", o.Loss)
	case len(o.Floor) == 0:
		return errors.New("floor: give one or more, such as 25s")
	}
	if o.run.TCP, err = ParseTimeouts(o.TCP); err != nil {
		return fmt.Errorf("tcp: %w", err)
	}
	if o.run.QUIC, err = ParseTimeouts(o.QUIC); err != nil {
		return fmt.Errorf("quic: %w", err)
	}
	o.floors = nil
	for _, text := range o.Floor {
		d, err := time.ParseDuration(text)
		if err != nil || d < heartbeat.MinFloor || d > shortCap {
			return fmt.Errorf("floor %.40q: use %v to %v", text, heartbeat.MinFloor, shortCap)
		}
		o.floors = append(o.floors, d)
	}
	if o.Plot == "" {
		return nil
	}
	if o.check == nil {
		return errors.New(`plot: this program was built without support for pictures; "make bin/barrage" builds one with it`)
	}
	return o.check(o.Plot)
}

// Command is "barrage heartbeat simulate". A program without support for pictures passes
// the zero Plotter.
func Command(plot Plotter) func(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	return func(ctx context.Context, args []string, stdout, _ io.Writer) error {
		d := Defaults()
		o := options{
			Clients: d.Clients, Span: d.Span, Loss: 100 * d.Loss, TCP: d.TCP.String(), QUIC: d.QUIC.String(),
			Floor: []string{"60s", "25s"}, Seed: d.Seed, check: plot.Check,
		}
		rest, err := ops.Flags("heartbeat simulate [flags]", &o, args)
		if err != nil {
			return err
		}
		if len(rest) > 0 {
			return ops.Usagef("unexpected argument %.40q; try: barrage heartbeat simulate --help", rest[0])
		}
		r, err := o.run.Run(ctx, o.floors)
		if err != nil {
			return err
		}
		if o.Plot != "" {
			if err := plot.Draw(o.Plot, o.run.Picture(&r)); err != nil {
				return err
			}
		}
		if o.JSON {
			return ops.WriteJSON(stdout, r)
		}
		return r.Print(stdout)
	}
}
