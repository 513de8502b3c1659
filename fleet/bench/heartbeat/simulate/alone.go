package simulate

import (
	"math/rand/v2"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Options are the parameters of a simulation.
type Options struct {
	Seed    uint64
	Clients int
	Span    time.Duration // how long each is idle in the background
	Loss    float64       // share of heartbeats that are lost in spite of retransmissions
	TCP     Timeouts
	QUIC    Timeouts
}

// Defaults returns assumptions about clients' networks. They are not measured.
func Defaults() Options {
	return Options{
		Seed: 1, Clients: 1000, Span: 24 * time.Hour, Loss: 0.005,
		TCP: Timeouts{
			{5, 60 * time.Second, 240 * time.Second},
			{12, 240 * time.Second, 300 * time.Second},
			{13, 300 * time.Second, 600 * time.Second},
			{20, 600 * time.Second, 1800 * time.Second},
			{50, 1800 * time.Second, 7200 * time.Second},
		},
		QUIC: Timeouts{
			{12, 30 * time.Second, 35 * time.Second},
			{38, 35 * time.Second, 70 * time.Second},
			{20, 70 * time.Second, 130 * time.Second},
			{20, 130 * time.Second, 190 * time.Second},
			{10, 190 * time.Second, 400 * time.Second},
		},
	}
}

func (o *Options) timeouts(t idle.Transport) Timeouts {
	if t == idle.QUIC {
		return o.QUIC
	}
	return o.TCP
}

// random returns the random source of one client. It is the same for each rule and NAT,
// so that they are compared on the same networks.
func (o *Options) random(client int) *rand.Rand {
	return rand.New(rand.NewPCG(o.Seed, uint64(client)))
}

// A Rule describes when heartbeats are sent.
type Rule struct {
	Name  string
	Every time.Duration // fixed interval; the client sends the heartbeats
	Mars  bool          // use the adaptive rule of Tencent's Mars library
	// If Every and Mars are not set: Barrage's rule, within these limits.
	Floor, Cap time.Duration
	SideFlow   bool // test longer intervals on a second connection
}

// longest returns the longest interval of the rule.
func (r Rule) longest() time.Duration {
	switch {
	case r.Every > 0:
		return r.Every
	case r.Mars:
		return marsMax
	}
	return r.Cap
}

// connections returns the simulated behaviour of a client's main connection, and that of its probe connection.
// The latter is nil without SideFlow.
func (r Rule) connections(n *network, t idle.Transport) (main, side rule) {
	switch {
	case r.Every > 0:
		return &fixed{n, r.Every}, nil
	case r.Mars:
		return newMars(n), nil
	}

	l := &learnt{net: n, rand: n.rand, rules: heartbeat.RulesFor(t, false, r.Floor, r.Cap), classes: heartbeat.NewClasses(1)}
	if !r.SideFlow {
		return l, nil
	}
	l.mode = heartbeat.SideFlow
	return l, &sideFlow{learnt: l}
}

// Alone has the results of clients that have no other clients to learn from. Counts are
// per client and day.
type Alone struct {
	Beats   float64 `json:"beats_an_hour"`
	Dark    float64 `json:"unreachable"` // share of the time
	Deaths  float64 `json:"deaths"`      // connections that the network had dropped and that the client replaced
	Revived float64 `json:"revived"`     // connections that the client's ping restored
	Wrong   float64 `json:"wrong"`       // connections that were given up although the network still had them

	// A client has converged once its connection has survived a silence within 10 % of the longest possible one.
	Right      float64          `json:"right"`       // share of clients that converged
	RightBeats [2]int           `json:"right_beats"` // heartbeats until then: median, 90th percentile
	RightAfter [2]time.Duration `json:"right_after"` // time until then: median, 90th percentile

	// MinLeft is the lowest ratio of any client's proven interval to the best that it had proven before.
	MinLeft float64 `json:"least_left"`
}

// Alone simulates clients that are idle for the whole span.
func (o *Options) Alone(t idle.Transport, nat NAT, rule Rule) Alone {
	result := Alone{MinLeft: 1}
	var beatsToConverge []int
	var timesToConverge []time.Duration
	for i := range o.Clients {
		r := o.random(i)
		n := &network{nat: nat, quic: t == idle.QUIC, loss: o.Loss, timeout: o.timeouts(t).draw(r), rand: r}
		counts := &tally{longest: min(n.timeout, rule.longest())}

		var q queue
		main, side := rule.connections(n, t)
		q.begin(&actor{rule: main, tally: counts})
		if side != nil {
			q.begin(&actor{rule: side, tally: counts, side: true})
		}
		q.play(o.Span)

		result.Beats += float64(counts.beats)
		result.Dark += counts.unreachable.Seconds()
		result.Deaths += float64(counts.deaths)
		result.Revived += float64(counts.revived)
		result.Wrong += float64(counts.falseDisconnects)
		if counts.beatsToConverge > 0 {
			beatsToConverge = append(beatsToConverge, counts.beatsToConverge)
			timesToConverge = append(timesToConverge, counts.timeToConverge)
		}
		if l, ok := main.(*learnt); ok {
			result.MinLeft = min(result.MinLeft, l.minProvenRatio)
		}
	}

	clientHours := float64(o.Clients) * o.Span.Hours()
	result.Beats /= clientHours
	result.Dark /= clientHours * time.Hour.Seconds()
	for _, count := range []*float64{&result.Deaths, &result.Revived, &result.Wrong} {
		*count *= 24 / clientHours
	}

	result.Right = float64(len(beatsToConverge)) / float64(o.Clients)
	result.RightBeats = [2]int{quantile(beatsToConverge, .5), quantile(beatsToConverge, .9)}
	result.RightAfter = [2]time.Duration{quantile(timesToConverge, .5), quantile(timesToConverge, .9)}
	return result
}
