package experience

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

const sampleEvery = 2 * time.Second

// A phase is a time with steady traffic. Its rates are per second.
type phase struct {
	length time.Duration

	connects, shed   float64
	messages, failed float64
	ack, age         time.Duration

	users    int
	speaking Census
	stalled  bool

	want Symptom // at the end. If neither this phase nor the one before has any, none may ever appear
}

// An edge draws the events of phases at random.
type edge struct {
	random *rand.Rand
	sample Sample
	judge  Judge
}

// events draws from a Poisson distribution.
func (e *edge) events(rate float64) (count uint64) {
	for at := e.random.ExpFloat64(); at < rate*sampleEvery.Seconds(); at += e.random.ExpFloat64() {
		count++
	}
	return count
}

func (e *edge) step(p phase) (symptoms string) {
	counts := &e.sample.Counts
	counts.Connects += e.events(p.connects)
	counts.Shed += e.events(p.shed)
	counts.Failed += e.events(p.failed)
	counts.Acks[Bucket(p.ack)] += e.events(p.messages)
	counts.Ages[Bucket(p.age)] += e.events(p.messages)

	e.sample.At = e.sample.At.Add(sampleEvery)
	e.sample.Users = p.users
	e.sample.Speaking = p.speaking
	e.sample.Stalled = p.stalled
	return strings.Join(e.judge.Observe(e.sample).GetSymptoms(), " ")
}

func TestSymptoms(t *testing.T) {
	const moment, minute = 20 * time.Second, time.Minute

	for name, phases := range map[string][]phase{
		"arrivals are shed":               {{length: minute, connects: 50, shed: 1}, {length: moment, connects: 50, shed: 20, want: TurnedAway}},
		"messages fail":                   {{length: minute, messages: 200, failed: 0.2}, {length: moment, messages: 200, failed: 8, want: Failing}},
		"one sender's messages fail":      {{length: minute, messages: 10, failed: 0.5, speaking: Census{Tried: 20, Troubled: 1}}},
		"the only sender's messages fail": {{length: minute, failed: 0.5, speaking: Census{Tried: 1, Troubled: 1}, want: Failing}},
		"slow leader":                     {{length: minute, messages: 5, ack: time.Second}, {length: moment, messages: 5, ack: 1100 * time.Millisecond, want: Slow}},
		"old chat":                        {{length: minute, messages: 5, age: 2 * time.Second}, {length: moment, messages: 5, age: time.Hour, want: Late}, {length: moment}},
		"core does not work":              {{length: moment, stalled: true}, {length: moment, stalled: true, users: 1, want: Stalled}},
		"its users have been sent away":   {{length: moment, users: 1}, {length: moment, stalled: true, want: Stalled}},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(8) {
				play(t, seed, phases)
			}
		})
	}
}

func play(t *testing.T, seed uint64, phases []phase) {
	t.Helper()
	e := edge{random: rand.New(rand.NewPCG(seed, 0))}
	e.step(phase{})

	var previous Symptom
	for i, p := range phases {
		for elapsed := sampleEvery; elapsed <= p.length; elapsed += sampleEvery {
			got := e.step(p)

			settled := p.want == previous || elapsed == p.length
			if settled && got != string(p.want) {
				t.Fatalf("seed %d, %s into phase %d: got the symptoms %q, want %q", seed, elapsed, i, got, p.want)
			}
		}
		previous = p.want
	}
}

func TestHistoryIsBounded(t *testing.T) {
	var h history
	for elapsed := time.Duration(0); elapsed < 2*quietWindow; elapsed += historyStep / 4 {
		h.add(Sample{At: time.Unix(0, 0).Add(elapsed)})
	}

	if got, want := len(h.samples), int(quietWindow/historyStep)+1; got != want {
		t.Errorf("got %d samples, want %d", got, want)
	}
}

func TestQuietEdgeNoticesThatEveryMessageIsSlow(t *testing.T) {
	e := edge{random: rand.New(rand.NewPCG(0, 0))}
	e.step(phase{})

	// One message comes every 10 s, so no Window has MinCases.
	const fast, slow = 10 * time.Millisecond, 5 * time.Second
	for i, message := range []struct {
		ack  time.Duration
		want Symptom
	}{{fast, ""}, {slow, ""}, {slow, ""}, {slow, Slow}, {slow, Slow}, {fast, ""}} {
		e.sample.Counts.Acks[Bucket(message.ack)]++

		for range 10 * time.Second / sampleEvery {
			if got := e.step(phase{}); got != string(message.want) {
				t.Fatalf("after message %d: got the symptoms %q, want %q", i, got, message.want)
			}
		}
	}
}
