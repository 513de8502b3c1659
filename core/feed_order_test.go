package core_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The edge does not read until the live message is stored, so flow control has stopped the history by then.
func TestLiveMessageOvertakesHistoryOfOtherRooms(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const rooms, each = 300, 10 // 12 MB
	c := startSteadyCluster(t, 1)
	e := c.attach(c.nodes[0], 7, 1)
	names := make([]string, rooms+1)
	for i := range names {
		names[i] = roomOf(t, e.welcome.GetState(), 1, fmt.Sprint("room", i))
		for k := range each {
			e.publish(names[i], "ann", fmt.Sprint(k), strings.Repeat("x", 4000))
		}
	}
	_ = e.published()
	live, f := names[0], c.unreadFeed(c.nodes[0], 7)
	f.subscribe(live, 0, 0, 0)
	if _, err := f.stream.Recv(); err != nil {
		t.Fatal(err)
	}
	for _, name := range names[1:] {
		f.subscribe(name, 0, 0, each)
	}
	e.publish(live, "ann", "live", "now")
	_ = e.published()
	f.listen()
	before := 0
	for b := f.next().GetBlock(); b.GetRoom() != live; b = f.next().GetBlock() {
		before += int(b.GetCount())
	}
	if before > rooms*each/3 {
		t.Errorf("%d of %d old messages came before the live one", before, rooms*each)
	}
}
