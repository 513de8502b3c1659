package upstream

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// ReactionsQueued returns the number of sums of reactions that are commands of a lane.
func ReactionsQueued(c *Client) (n int) {
	c.lanes.mu.Lock()
	defer c.lanes.mu.Unlock()
	for _, l := range c.lanes.byShard {
		n += l.reactions.queued
	}
	return n
}

func TestSilentShardBlocksOnlyItsRooms(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(Config{}.withDefaults(), nil, nil)
		c.link.Store(&link{})
		c.learn(&rpc.ControlState{Routes: &rpc.Routes{First: []uint32{1}, Cuts: []*rpc.Cut{{Id: 1, From: 1, To: 2, Rules: []*rpc.CutRule{{Pattern: "far", Moves: true}}}}}})
		publish := func(room string) bool { return c.Publish(Publish{Room: room}, &Message{}) == nil }
		read := func(room string) bool { _, err := c.beginRead(room, false); return err == nil }
		for _, track := range []bool{true, true, false} { // none of them gets a response
			time.Sleep(shardReadTimeout)
			if _, err := c.beginRead("far", track); err != nil {
				t.Fatal("a slow read of a track makes its shard look silent")
			}
		}
		end, _ := c.beginRead("far", false)
		if !publish("far") || !read("far") {
			t.Fatal("a shard is refused before it was silent")
		}
		c.lanes.byShard[2].take(time.Now())
		time.Sleep(silenceLimit)
		if c.lanes.stuck(time.Now()) {
			t.Error("the link counts as stuck, want it to stay")
		}
		for _, room := range []string{"far", "near"} {
			want := room == "near"
			if got := publish(room); got != want {
				t.Errorf("publish to %s accepted: got %v, want %v", room, got, want)
			}
			if got := read(room); got != want {
				t.Errorf("read of %s accepted: got %v, want %v", room, got, want)
			}
		}
		end(true)
		if !read("far") {
			t.Error("a shard that has answered is refused")
		}
	})
}
