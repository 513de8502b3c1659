package task

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/call"
)

func seconds(n ...int) (out []time.Duration) {
	for _, s := range n {
		out = append(out, time.Duration(s)*time.Second)
	}
	return out
}

func TestClockQuorum(t *testing.T) {
	for what, c := range map[string]struct {
		ahead  []time.Duration
		voters int
		want   time.Duration
		ok     bool
	}{
		"alone":                       {seconds(0), 1, 0, true},
		"all":                         {seconds(0, 1, -1), 3, 0, true},
		"this node is wrong":          {seconds(0, 3600, 3600), 3, time.Hour, true},
		"another one is wrong":        {seconds(0, 0, -90_000), 3, 0, true},
		"none agree":                  {seconds(0, 10, 20), 3, 0, false},
		"two of five answer":          {seconds(0, 0), 5, 0, false},
		"two of two, and they differ": {seconds(0, 10), 2, 0, false},
		"this node is not a voter":    {seconds(7, 7), 3, 7 * time.Second, true},
		"no known voters":             {nil, 0, 0, false},
	} {
		if got, ok := quorumOffset(c.ahead, c.voters); ok != c.ok || (got-c.want).Abs() > time.Second {
			t.Errorf("%s: %s, %t", what, got, ok)
		}
	}
}

func TestWrongClockIsShownInFull(t *testing.T) {
	for what, c := range map[string]struct {
		others []time.Duration
		want   time.Duration
	}{
		"this node is wrong":    {seconds(-60, -60), time.Minute},
		"another one is wrong":  {seconds(0, 60), 0},
		"only one node answers": {seconds(-60), time.Minute},
		"one of four is wrong":  {seconds(60, 60, 60), -time.Minute},
	} {
		if got := ownOffset(c.others); got != c.want {
			t.Errorf("%s: %s, want %s", what, got, c.want)
		}
	}
}

// A comparison waits for the nodes that do not respond, and the one under way may have just missed the change.
func TestWrongClockIsShownWithinTenSecondsWhileNodeIsSilent(t *testing.T) {
	if longest := call.StatusTimeout + clockEvery + call.StatusTimeout; longest >= 10*time.Second {
		t.Errorf("it may take %s", longest)
	}
}

func TestAgreementTakesTime(t *testing.T) {
	var a agreement
	day, count := time.UnixMilli(1_800_000_000_000), time.Hour
	pass := func(d time.Duration) { day, count = day.Add(d), count+d }
	check := func(ahead ...time.Duration) bool {
		got, ok := a.check(day, count, ahead, 3)
		if ok && !got.Equal(day) {
			t.Errorf("agreed on %s, but the time is %s", got, day)
		}
		return ok
	}
	for _, breach := range []func(){
		func() {},
		func() { day = day.Add(time.Hour) }, // all clocks jump
		func() { check(0) },                 // the others do not respond
		func() { check(0, time.Hour, -time.Hour) },
	} {
		breach()
		for range 29 {
			if check(0, 0) {
				t.Fatal("agreed too early")
			}
			pass(clockSettle / 29)
		}
		pass(time.Second)
		if !check(0, 0, time.Hour) {
			t.Fatal("no agreement after clockSettle")
		}
	}
}
