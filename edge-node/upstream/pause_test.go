package upstream

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// In these tests the edge runs only during run. Other sleeps are pauses of the process.
func pausable() (c *Client, run func(time.Duration)) {
	c = newClient(Config{BufferTimeout: time.Hour}.withDefaults(), slog.New(slog.DiscardHandler), nil)
	c.link.Store(&link{})
	c.state.Store(&rpc.ControlState{Placements: []*rpc.Placement{{Name: rpc.DefaultPlacement, Shards: []uint32{1}}}})
	c.recordAlive(time.Now())
	return c, func(d time.Duration) {
		for range d / timerEvery {
			c.recordAlive(time.Now())
			time.Sleep(timerEvery)
		}
	}
}

// timeLeft publishes a message, and returns its time to the deadline; 0: it was refused.
func timeLeft(t *testing.T, c *Client, timeout time.Duration) time.Duration {
	t.Helper()
	now := time.Now()
	if err := c.Publish(Publish{Room: "lobby", ReceivedAt: now, Deadline: now.Add(timeout)}, &Message{}); err != nil {
		if !err.Code.Temporary() {
			t.Fatalf("refused for good: %v", err)
		}
		return 0
	}
	queue := c.lanes.byShard[1].queue
	return queue[len(queue)-1].due().Sub(now)
}

func TestTimeoutsCountFromTheStartOfAPause(t *testing.T) {
	for name, timersFirst := range map[string]bool{"the timers wake first": true, "the reader wakes first": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, run := pausable()
				time.Sleep(8 * time.Second)
				if timersFirst {
					c.recordAlive(time.Now())
				}
				if short, long := timeLeft(t, c, 2*time.Second), timeLeft(t, c, time.Minute); short != 0 || long != 52*time.Second {
					t.Errorf("after a pause of 8 s, %v are left of 2 s and %v of a minute", short, long)
				}
				err := c.Moderate(&rpc.Moderate{Room: "lobby", DeadlineMs: time.Now().UnixMilli() + 5000}, nil)
				if err == nil || err.Code != protocol.Unavailable {
					t.Errorf("a moderator's command: %v", err)
				}
				run(backlogTime)
				if left := timeLeft(t, c, 2*time.Second); left != 2*time.Second {
					t.Errorf("when the backlog has been read, %v are left of 2 s", left)
				}
			})
		})
	}
}

func TestSecondPauseDoesNotHideFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, run := pausable()
		time.Sleep(time.Minute)
		run(timerEvery)
		time.Sleep(3 * time.Second)
		if left := timeLeft(t, c, 10*time.Second); left != 0 {
			t.Errorf("a message that may have waited for a minute has %v left", left)
		}
		for range 5 { // a machine that keeps stalling still drops the first pause
			run(time.Second)
			time.Sleep(time.Second)
		}
		if timeLeft(t, c, 20*time.Second) == 0 {
			t.Error("messages are still refused")
		}
	})
}
