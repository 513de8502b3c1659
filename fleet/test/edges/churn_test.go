package edges_test

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// sampleBytes is the rate of the heap profile.
const sampleBytes = 4096

// ownHeap estimates the live heap that Barrage's own code has allocated, by function. It leaves out the caches of the
// store and the log, and the buffer pools of libraries: their size does not depend on rooms and users.
func ownHeap() (all int, by map[string]int) {
	for range 3 { // pools are emptied by the second one, and the profile lags by one
		runtime.GC()
	}
	n, _ := runtime.MemProfile(nil, false)
	records := make([]runtime.MemProfileRecord, 2*n)
	n, _ = runtime.MemProfile(records, false)
	by = map[string]int{}
	for _, r := range records[:n] {
		if name := owner(r.Stack()); name != "" && r.InUseObjects() > 0 {
			size := int(max(r.InUseBytes(), r.InUseObjects()*sampleBytes))
			all, by[name] = all+size, by[name]+size
		}
	}
	return all, by
}

func owner(stack []uintptr) string {
	for frames := runtime.CallersFrames(stack); ; {
		f, more := frames.Next()
		name, ours := strings.CutPrefix(f.Function, "github.com/barrage-im/barrage/")
		switch {
		case strings.HasPrefix(name, "core/replica"), strings.HasPrefix(name, "fleet/"):
			return ""
		case ours && !strings.Contains(name, "/shrink."):
			return name
		case !more, strings.Contains(name, "pebble"), strings.Contains(name, "grpc/"), strings.HasPrefix(name, "crypto/"):
			return ""
		}
	}
}

// idleWork counts what core and the edge do in a second while nobody uses them. Allocations stand for the work of
// their timers.
func idleWork(c *cluster) (entries float64, allocatedKB int) {
	var before, after runtime.MemStats
	began := time.Now()
	first, _ := c.totals()
	runtime.ReadMemStats(&before)
	<-time.After(2 * time.Second)
	runtime.ReadMemStats(&after)
	last, _ := c.totals()
	seconds := time.Since(began).Seconds()
	return float64(last-first) / seconds, int(float64(after.TotalAlloc-before.TotalAlloc)/seconds) >> 10
}

func TestDroppedRoomCausesNoTraffic(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	c.setPolicies(&rpc.Policy{Pattern: "*", IdleMs: 1000})
	e := c.startEdge(0, func(cfg *edgenode.Config) { cfg.Tails.Linger = time.Hour })
	ann := e.connect("ann")
	ann.join(&wire.Join{Room: "lobby"})
	_ = ann.Close()
	await.True(t, "core has dropped the room", func() bool { _, rooms := c.totals(); return rooms == 0 })
	if all, beyondIdle := e.cost(func() { <-time.After(time.Second) }); beyondIdle > 1000 {
		t.Errorf("the edge has received %d bytes", all)
	}
	bob := e.connect("bob") // the edge still follows the name
	bob.join(&wire.Join{Room: "lobby"})
	c.startLight(0, 0).connected().publish("lobby", "cid", 1)
	bob.next(func(f *wire.ServerFrame) bool { return len(f.GetBatch().GetMessages()) == 1 })
}

func TestFullSizeNothingStaysOfRoomsAndUsers(t *testing.T) {
	need.Tier(t, need.Full)
	churn(t, 100_000)
}

func TestRoomsAndUsersDoNotLeak(t *testing.T) {
	need.Tier(t, need.Slow)
	churn(t, 2000)
}

// churn lets users come in waves. Each visits a room of their own and the lobby, reads, reacts, and leaves.
func churn(t *testing.T, users int) {
	const (
		wave = 2000
		// What may be more than before, for any number of users.
		keptBytes      = 768 << 10 // small tables and the runtime's timers do not shrink
		keptGoroutines = 100       // the transport keeps up to 64 idle workers
		idleEntries    = 1         // a second: the renewal of a lease may fall into either count
		idleKB         = 64        // a second: the same
	)
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = sampleBytes
	c := startCluster(t, 1)
	c.setPolicies(&rpc.Policy{Pattern: "*", IdleMs: 1000})
	e := c.startEdge(0, func(cfg *edgenode.Config) {
		// A session that has ended is freed when its next heartbeat, or the response to it, would be due.
		cfg.Tails.Linger, cfg.Limits.Heartbeat, cfg.Limits.HeartbeatTimeout = time.Second, 10*time.Second, time.Minute
	})
	host := e.connect("host")
	host.join(&wire.Join{Room: "lobby"})
	host.stay()
	visit := func(first, n int) {
		list := make([]*user, n)
		for i := range list {
			list[i] = e.connect(fmt.Sprint("user-", first+i))
			list[i].sendJoin(&wire.Join{Room: fmt.Sprint("room-", first+i)})
			list[i].sendJoin(&wire.Join{Room: "lobby"})
		}
		for i, u := range list {
			if a, b := u.reply(), u.reply(); a.GetJoined() == nil || b.GetJoined() == nil {
				t.Fatal(a, b)
			}
			u.send(&wire.ClientFrame{Command: &wire.ClientFrame_React{React: &wire.React{Room: "lobby", Kind: rpc.ReactionKinds(nil)[0]}}})
			u.send(&wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: fmt.Sprint("room-", first+i)}}})
			if a, b := u.reply(), u.reply(); a.GetError() != nil || b.GetError() != nil {
				t.Fatal(a, b)
			}
		}
		for _, u := range list {
			_ = u.Close()
		}
	}
	allGone := func() {
		await.True(t, "only the lobby is left", func() bool {
			_, rooms := c.totals()
			return rooms <= 1 && e.metric("rooms") <= 1 && metric(t, c.registry, "barrage_core_subscriptions") <= 1
		})
		for range 64 { // a shard keeps its last entries in memory, with their effects
			must(c.operator.ModerateRoom(t.Context(), &rpc.Moderate{Room: "lobby", Action: protocol.Unmute, User: "nobody"}))(t)
		}
	}
	visit(0, 10) // what is made once, at the first use
	allGone()
	entriesBefore, allocatedBefore := idleWork(c)
	before, had := ownHeap()
	goroutines := runtime.NumGoroutine()
	for first := 10; first < users; first += wave {
		visit(first, wave)
	}
	allGone()
	await.Success(t, "heap and idle work are as before", func() error {
		entries, allocated := idleWork(c)
		now, has := ownHeap()
		more := runtime.NumGoroutine() - goroutines
		report := fmt.Sprintf("%d users and rooms have left %d KB and %d goroutines; an idle second has %.1f log entries (before: %.1f) and allocates %d KB (before: %d)",
			users, (now-before)>>10, more, entries, entriesBefore, allocated, allocatedBefore)
		for name, size := range has {
			if size-had[name] > keptBytes/10 {
				report += fmt.Sprintf("\n%s keeps %d KB", name, (size-had[name])>>10)
			}
		}
		if now-before > keptBytes || more > keptGoroutines || entries > entriesBefore+idleEntries || allocated > allocatedBefore+idleKB {
			return errors.New(report)
		}
		t.Log(report)
		return nil
	})
	if rooms := e.metric("rooms"); rooms != 1 {
		t.Errorf("the edge has %d rooms, want the lobby: its host has stayed", rooms)
	}
}
