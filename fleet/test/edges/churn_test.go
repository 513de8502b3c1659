package edges_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/await"
	"github.com/barrage-im/barrage/protocol/rpc"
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

func TestLongNothingStaysOfRoomsAndUsers(t *testing.T) { churn(t, 100_000, 5000) }

func TestNothingStaysOfRoomsAndUsers(t *testing.T) { churn(t, 2000, 2000) }

// churn lets users come in waves. Each visits a room of their own and the lobby, reads, reacts, and leaves.
func churn(t *testing.T, users, wave int) {
	const keptBytes = 400 << 10
	defer func(rate int) { runtime.MemProfileRate = rate }(runtime.MemProfileRate)
	runtime.MemProfileRate = sampleBytes
	c := startCluster(t, 1)
	c.setPolicies(&rpc.Policy{Pattern: "*", IdleMs: 1000})
	e := c.startEdge(0, func(cfg *edgenode.Config) { cfg.Tails.Linger = time.Second })
	e.connect("host").join(&wire.Join{Room: "lobby"})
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
	before, had := ownHeap()
	goroutines := runtime.NumGoroutine()
	for first := 10; first < users; first += wave {
		visit(first, wave)
	}
	allGone()
	var now int
	var has map[string]int
	defer func() {
		t.Logf("%d users and rooms have left %d KB", users, (now-before)>>10)
		for name, size := range has {
			if size-had[name] > keptBytes/10 {
				t.Logf("%s keeps %d KB", name, (size-had[name])>>10)
			}
		}
	}()
	await.True(t, "the heap is as before", func() bool {
		<-time.After(time.Second) // collections in a row would keep the others from running
		now, has = ownHeap()
		return now-before <= keptBytes && runtime.NumGoroutine() <= goroutines+100 // the transport keeps up to 64 idle workers
	})
}
