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
