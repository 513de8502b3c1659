package simulate

import (
	"context"
	"fmt"
	"io"
	"text/tabwriter"
	"time"
)

// A habit is how some users use their phones. They go through the states in turn.
type habit struct {
	name  string
	stays [stateCount]time.Duration // mean time in each state; 0: skipped
}

// The assumed audience. habitOf has an index into habits for each tenth of the phones, so 60 % are viewers.
var (
	habits = [...]habit{
		{"viewers", [stateCount]time.Duration{visible: 10 * time.Minute, locked: 10 * time.Minute, gone: 10 * time.Minute}},
		{"listeners", [stateCount]time.Duration{visible: 5 * time.Minute, hidden: 30 * time.Minute, locked: 10 * time.Minute}},
		{"standby", [stateCount]time.Duration{visible: 2 * time.Minute, hidden: 2 * time.Hour}},
	}
	habitOf = [...]int{0, 0, 0, 0, 0, 0, 1, 1, 1, 2}
	// roomPauses are the mean times between two messages, each for a third of the phones.
	roomPauses = [...]time.Duration{2 * time.Second, 40 * time.Second, 30 * time.Minute}
)

const (
	neighbours   = 30             // phones that share an edge, a Wi-Fi network and a cellular one
	switchEvery  = 2 * time.Hour  // mean time between two changes of network
	audienceSpan = 12 * time.Hour // at most, because every second is simulated
)

// Usage is what a rule costs a group of phones, for each hour in which the application runs.
type Usage struct {
	Group   string  `json:"group"`
	Beats   float64 `json:"beats_an_hour"`
	WakeUps float64 `json:"wake_ups_an_hour"` // of the radio, for any reason
	Dark    float64 `json:"unreachable"`      // share of the time

	seconds float64
}

// An Audience has the results of one rule for phones that lock, leave, switch networks and receive messages.
type Audience struct {
	Rule   string  `json:"rule"`
	Groups []Usage `json:"groups"` // all phones, then by habit, then by room
	// FalseLimits counts the connections that began with an upper bound well below their network's timeout.
	FalseLimits int `json:"false_limits"`
	Connections int `json:"connections"`
}

// Audience simulates a mix of phones over TCP. Every rule gets the same users, networks and messages.
func (o *Options) Audience(ctx context.Context, rule Rule) (Audience, error) {
	a := Audience{Rule: rule.String(), Groups: []Usage{{Group: "all"}}}
	for _, h := range habits {
		a.Groups = append(a.Groups, Usage{Group: h.name})
	}
	for _, pause := range roomPauses {
		a.Groups = append(a.Groups, Usage{Group: fmt.Sprintf("a message every %v s", pause.Seconds())})
	}

	for first := 0; first < o.Clients; first += neighbours {
		if err := ctx.Err(); err != nil {
			return a, err
		}
		if err := o.playNeighbours(&a, rule, first); err != nil {
			return a, err
		}
	}

	// The groups hold totals so far. Turn them into hourly rates and a share of the time.
	for i := range a.Groups {
		if u := &a.Groups[i]; u.seconds > 0 {
			hours := u.seconds / time.Hour.Seconds()
			u.Beats /= hours
			u.WakeUps /= hours
			u.Dark /= u.seconds
		}
	}
	return a, nil
}

// playNeighbours simulates the phones of one edge, and adds their counts to a.
func (o *Options) playNeighbours(a *Audience, rule Rule, firstPhone int) error {
	// The phones use the random sources from 0 upwards, so the shared networks take a negative one.
	r := o.random(-1 - firstPhone)
	var networks [2]network
	for i := range networks {
		networks[i] = network{nat: NAT(r.IntN(int(natCount))), timeout: o.TCP.draw(r)}
	}

	edge, err := startEdge(rule, r)
	if err != nil {
		return err
	}
	defer edge.Close()

	var phones []*phone
	for i := firstPhone; i < min(firstPhone+neighbours, o.Clients); i++ {
		p := &phone{rand: o.random(i), networks: &networks, habit: habitOf[i%len(habitOf)], room: i % len(roomPauses), state: gone}
		p.networkIndex = p.rand.IntN(2)
		p.changeAt = p.after(10 * time.Minute)
		p.switchAt = p.after(switchEvery)
		p.keeper = &clientKeeper{phone: p, every: rule.Every, mars: [2]*mars{newMars(&networks[0]), newMars(&networks[1])}}
		if rule.Every == 0 && !rule.Mars {
			p.keeper = &edgeKeeper{phone: p, edge: edge, user: fmt.Sprint(i), result: a}
		}
		phones = append(phones, p)
	}

	for range min(o.Span, audienceSpan) / time.Second {
		for _, p := range phones {
			p.step()
		}
	}

	// Each phone counts in three groups: all phones, its habit, and its room.
	for _, p := range phones {
		a.Connections += p.connections
		for _, group := range []int{0, 1 + p.habit, 1 + len(habits) + p.room} {
			u := &a.Groups[group]
			u.Beats += p.usage.Beats
			u.WakeUps += p.usage.WakeUps
			u.Dark += p.usage.Dark
			u.seconds += p.usage.seconds
		}
	}
	return nil
}

func printAudiences(w io.Writer, all []Audience) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(out, "\nA mix of phones\tgroup\tbeats per hour\twake-ups per hour\tunreachable, %")
	for _, a := range all {
		for _, u := range a.Groups {
			_, _ = fmt.Fprintf(out, "%s\t%s\t%.1f\t%.1f\t%.2f\n", a.Rule, u.Group, u.Beats, u.WakeUps, 100*u.Dark)
		}
	}
	return out.Flush()
}
