package idle_test

import (
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

func TestEncodingRoundTrips(t *testing.T) {
	r := rand.New(rand.NewPCG(5, 6))
	for range 100 {
		c := random(r, r.Uint32N(3))
		got, err := idle.Parse(c.Append(nil))
		if err != nil || got.Epoch != c.Epoch || got.Hour != c.Hour || len(got.Bins) != len(c.Bins) || len(c.Bins) > 0 && !reflect.DeepEqual(got.Bins, c.Bins) {
			t.Fatalf("%v was decoded as %v, %v", c, got, err)
		}
	}
}

func TestDecodeRefusesInvalidInput(t *testing.T) {
	number := func(v uint64) []byte { return binary.AppendUvarint(nil, v) }
	with := func(parts ...[]byte) (b []byte) {
		b = []byte{7, 9} // epoch and hour
		for _, p := range parts {
			b = append(b, p...)
		}
		return b
	}
	one, none := number(1), number(0)
	if _, err := idle.Parse(with([]byte{3}, one, none)); err != nil {
		t.Fatal(err)
	}
	for name, b := range map[string][]byte{
		"nothing":                      {},
		"half":                         {7},
		"a bin without numbers":        with([]byte{3}),
		"a bin that is empty":          with([]byte{3}, none, none),
		"a bin beyond the last":        with([]byte{200}, one, none, []byte{200}, one, none),
		"too many":                     with([]byte{3}, number(1<<30+1), none),
		"a varint that is not minimal": with([]byte{3}, []byte{0x81, 0}, none),
		"an epoch above 32 bits":       append(number(1<<32), 9),
		"more than there can be":       make([]byte, idle.MaxEncoded+1),
	} {
		if c, err := idle.Parse(b); err == nil || len(c.Bins) > 0 {
			t.Errorf("%s was accepted: %v, %v", name, c, err)
		}
	}
}

// Add and Raise fade the other counts to the same time on a copy, and leave the original
// unchanged.
func TestOtherCountsAreNotChanged(t *testing.T) {
	later := now.Add(idle.HalfLife)
	for name, add := range map[string]func(c *idle.Counts, o idle.Counts){
		"Add":   func(c *idle.Counts, o idle.Counts) { c.Add(o, later) },
		"Raise": func(c *idle.Counts, o idle.Counts) { c.Raise(o, later) },
	} {
		var mine, theirs idle.Counts
		mine.Observe(time.Minute, false, 100*idle.Unit, now)
		theirs.Observe(time.Hour, false, 100*idle.Unit, now)
		before := theirs.Clone()
		add(&mine, theirs)
		if alive, _ := mine.Total(); alive < 99.9 || alive > 100.1 {
			t.Errorf("%s: of 200 observations %v are left after the half-life", name, alive)
		}
		if !reflect.DeepEqual(theirs, before) {
			t.Errorf("%s changes %v to %v", name, before, theirs)
		}
	}
}
