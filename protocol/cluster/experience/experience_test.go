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

	connects, joins, shed, expired float64
	badTokens, badOrigins, badJoin float64
	messages, failed               float64
	ack, age                       time.Duration

	users, lost int
	stalled     bool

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
	counts.Joins += e.events(p.joins)
	counts.Shed += e.events(p.shed)
	counts.Expired += e.events(p.expired)
	counts.Refused[Token] += e.events(p.badTokens)
	counts.Refused[Origin] += e.events(p.badOrigins)
	counts.Refused[Join] += e.events(p.badJoin)
	counts.Failed += e.events(p.failed)
	counts.Acks[Bucket(p.ack)] += e.events(p.messages)
	counts.Ages[Bucket(p.age)] += e.events(p.messages)

	e.sample.At = e.sample.At.Add(sampleEvery)
	e.sample.Users = p.users
	e.sample.UsersLost = p.lost
	e.sample.Stalled = p.stalled
	return strings.Join(e.judge.Observe(e.sample).GetSymptoms(), " ")
}

func TestSymptoms(t *testing.T) {
	const moment, minute = 20 * time.Second, time.Minute
	show := phase{length: 3 * minute, connects: 5, joins: 5}
	showWithBot := phase{length: minute, connects: 5, badTokens: 30}

	for name, phases := range map[string][]phase{
		"wrong key, then corrected": {
			show,
			{length: moment, badTokens: 5, want: LockedOut},
			{length: 70 * minute, badTokens: 1, want: LockedOut},
			{length: moment, connects: 1},
		},
		"wrong origin for most users": {show, {length: minute, connects: 1, badOrigins: 8, want: LockedOut}},
		"wrong origin beside a bot":   {show, showWithBot, {length: moment, badTokens: 30, badOrigins: 5, want: LockedOut}},
		"all reconnect at once":       {show, {length: sampleEvery, badTokens: 500}, {length: moment, badTokens: 5, want: LockedOut}},
		"wrong policy":                {show, {length: moment, connects: 5, badJoin: 5, want: LockedOut}},
		"small site":                  {{length: 20 * minute, connects: 0.08}, {length: 6 * minute, badTokens: 0.1, want: LockedOut}},
		"tokens cannot be renewed":    {{length: 3 * minute}, {length: moment, expired: 2, badTokens: 2, want: LockedOut}},
		"restart with a typo, and the clients give up": {
			{length: moment, lost: 20, badTokens: 2, want: LockedOut},
			{length: 4 * minute, want: LockedOut},
			{length: 2 * minute},
		},

		"bot during a show":      {show, showWithBot, show},
		"bot in an empty region": {{length: minute, badTokens: 30}, {length: 5 * minute}, {length: minute, badTokens: 30}},
		"bot after the kick-off": {{length: minute}, {length: moment, connects: 100}, {length: minute, badTokens: 100}},
		"restart beside a bot":   {{length: minute, lost: 20, connects: 5, badTokens: 30}},
		"end of a show":          {show, {length: 10 * minute, lost: 500}},
		"end of a show beside a bot": {
			{length: 20 * minute, connects: 5},
			showWithBot,
			{length: 10 * minute, lost: 500, badTokens: 30},
		},

		"arrivals are shed":  {{length: minute, connects: 50, shed: 1}, {length: moment, connects: 50, shed: 20, want: TurnedAway}},
		"messages fail":      {{length: minute, messages: 200, failed: 0.2}, {length: moment, messages: 200, failed: 8, want: Failing}},
		"slow leader":        {{length: minute, messages: 5, ack: time.Second}, {length: moment, messages: 5, ack: 1100 * time.Millisecond, want: Slow}},
		"old chat":           {{length: minute, messages: 5, age: 2 * time.Second}, {length: moment, messages: 5, age: time.Hour, want: Late}, {length: moment}},
		"core does not work": {{length: moment, stalled: true}, {length: moment, stalled: true, users: 1, want: Stalled}},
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
	for elapsed := time.Duration(0); elapsed < 2*historyLength; elapsed += historyStep / 4 {
		h.add(Sample{At: time.Unix(0, 0).Add(elapsed)})
	}

	if got, want := len(h.samples), int(historyLength/historyStep)+1; got != want {
		t.Errorf("got %d samples, want %d", got, want)
	}
}

// Any public port sees stray bad tokens and the bursts of scanners, also while its arrivals pause by chance or for the night.
func TestBackgroundNoiseIsNoLockout(t *testing.T) {
	const shows, showLength, pause = 12, 25 * time.Minute, 7 * time.Minute

	for _, arrivalRate := range []float64{0.03, 0.1, 0.5, 1} {
		falseAlarms := 0
		for seed := range uint64(shows) {
			e := edge{random: rand.New(rand.NewPCG(seed, 0))}

			for elapsed := time.Duration(0); elapsed < showLength+pause; elapsed += sampleEvery {
				p := phase{badTokens: 0.01}
				if elapsed < showLength {
					p.connects = arrivalRate
				}
				e.sample.Counts.Refused[Handshake] += 20 * e.events(1.0/600)

				if e.step(p) != "" {
					falseAlarms++
					break
				}
			}
		}

		if falseAlarms > 0 {
			t.Errorf("%v arrivals a second: %d of %d shows raised an alarm, want none", arrivalRate, falseAlarms, shows)
		}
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
