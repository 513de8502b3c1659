package room_test

import (
	"errors"
	"fmt"
	"runtime"
	"testing"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const pastKeyWindow = int64(2 * protocol.KeyWindow / 1e6)

// countingReader counts the bytes that are read.
type countingReader struct {
	machine.Reader
	bytes, scans int
}

func (c *countingReader) Scan(lo, hi []byte, reverse bool, visit func(key, value []byte) bool) error {
	c.scans++
	return c.Reader.Scan(lo, hi, reverse, func(key, value []byte) bool {
		c.bytes += len(key) + len(value)
		return visit(key, value)
	})
}

// chat is a replica whose rooms retain as much as a policy allows.
type chat struct {
	*replica
	now  int64
	sent int
}

func newChat(level uint32) *chat {
	c, p := &chat{replica: newReplica(), now: 1}, bigRate()
	p.RetainMessages, p.RetainBytes, p.RetainAgeMs = rpc.MaxRetainMessages, rpc.MaxRetainBytes, uint64(rpc.MaxRetainAge.Milliseconds())
	c.must(c.now, fromLeader(raiseLevel(level), policies(1, p)))
	return c
}

func (c *chat) send(commands ...[]byte) []*rpc.Result {
	c.now++
	return c.must(c.now, fromEdge(laneAt{edge: 1, generation: c.index + 1, first: 1}, append([][]byte{lease("e", 5000)}, commands...)...)).EdgeBatches[0].Results[1:]
}

// fill appends blocks to a room.
func (c *chat) fill(name string, blocks, messagesEach int) {
	commands := make([][]byte, messagesEach)
	for range blocks {
		for i := range commands {
			c.sent++
			commands[i] = publish(name, "u", fmt.Sprint(c.sent), "text")
		}
		c.send(commands...)
	}
}

// wait lets time pass, and applies the ticks that are due.
func (c *chat) wait(ms int64) {
	for end := c.now + ms; c.now < end; {
		if due := c.Due(); due != 0 {
			c.now = min(max(due, c.now+1), end)
		} else {
			c.now = end
		}
		c.must(c.now, fromLeader(tick()))
	}
}

// heapOf returns the heap that only *s keeps alive, and sets *s to nil.
func heapOf(s **room.Shard) int {
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	with := heap()
	runtime.KeepAlive(*s)
	*s = nil
	return with - heap()
}

func loadCounted(t *testing.T, store *machinetest.Memory) (*room.Shard, int) {
	t.Helper()
	s, r := room.New(1), &countingReader{Reader: store}
	if err := s.Load(r); err != nil {
		t.Fatal(err)
	}
	return s, r.bytes
}

func TestHistoryCostsNoMemoryAndNoStart(t *testing.T) {
	need.Tier(t, need.Slow)
	checkHistoryCost(t, 1_000_000)
}

func TestHistoryOfTenMillionMessages(t *testing.T) {
	need.Tier(t, need.History)
	checkHistoryCost(t, 10_000_000)
}

// checkHistoryCost compares the heap and the start of a shard that has oldMessages with one that has 10,000.
func checkHistoryCost(t *testing.T, oldMessages int) {
	const rooms, messagesEach = 1000, 10
	measure := func(messages int) map[string]int {
		c := newChat(rpc.LevelColdHistory)
		for i := range rooms {
			c.fill(fmt.Sprintf("room-%04d", i), messages/rooms/messagesEach, messagesEach)
		}
		c.wait(pastKeyWindow)
		loaded, read := loadCounted(t, &c.store)
		if info, _ := loaded.Info("room-0000"); info.First != 1 || info.Head != uint64(messages/rooms) {
			t.Fatalf("the history is not complete: %+v", info)
		}
		defer runtime.KeepAlive(c)
		return map[string]int{"heap": heapOf(&c.Shard), "heap after a start": heapOf(&loaded), "bytes read at the start": read}
	}
	few, many := measure(10_000), measure(oldMessages)
	for what := range few {
		t.Logf("%s: %d with 10,000 messages, %d with %d", what, few[what], many[what], oldMessages)
		if many[what] > few[what]*12/10 {
			t.Errorf("%s: it grows with the history", what)
		}
	}
}

func TestOldRecordsAreConvertedOnlyAfterTheLevelRises(t *testing.T) {
	c := newChat(2)
	for i := range 600 {
		c.fill(fmt.Sprintf("room-%04d", i), 2, 10)
	}
	c.wait(pastKeyWindow)
	_, before := loadCounted(t, &c.store)
	if before < 600*20*24 {
		t.Fatalf("a start at level 2 has read only %d bytes", before)
	}
	restarted := &replica{Shard: room.New(1), store: *c.store.Clone(), index: c.index}
	for _, command := range [][]byte{raiseLevel(rpc.LevelColdHistory), tick(), tick()} {
		if err := restarted.Load(&restarted.store); err != nil {
			t.Fatal(err)
		}
		c.must(c.now, fromLeader(command))
		restarted.must(c.now, fromLeader(command))
		if key := c.store.Diff(&restarted.store); key != nil {
			t.Fatalf("after a restart, the store differs at %q", key)
		}
		_, read := loadCounted(t, &c.store)
		if read >= before {
			t.Fatalf("the entry has converted nothing: a start reads %d bytes", read)
		}
		before = read
	}
	if before > 600*100 {
		t.Errorf("a start still reads %d bytes", before)
	}
	if err := c.Check(&c.store); err != nil {
		t.Error(err)
	}
}

func TestOnlyTrimmingReadsColdBlocks(t *testing.T) {
	c := newChat(rpc.LevelColdHistory)
	c.fill("a", 100, 1)
	c.wait(pastKeyWindow)
	store := &countingReader{Reader: &c.store}
	if err := c.Load(store); err != nil {
		t.Fatal(err)
	}
	store.bytes = 0
	c.fill("a", 10, 1)
	c.send(presence(&rpc.RoomPresence{Room: "a", Sessions: 1}))
	if store.bytes != 0 {
		t.Errorf("publishes and a join have read %d bytes", store.bytes)
	}
}

func TestFullRoomReadsEachOldBlockAboutOnce(t *testing.T) {
	for pause, most := range map[int64]int{10_000: 2, pastKeyWindow: 4} {
		c := newChat(rpc.LevelColdHistory)
		c.must(c.now, fromLeader(policies(2, &rpc.Policy{Pattern: "*", RetainMessages: 100})))
		c.fill("a", 100, 1)
		c.wait(pastKeyWindow)
		key := machinetest.Keys(&c.store, 'b')[99]
		value, _, _ := c.store.Get(key)
		store := &countingReader{Reader: &c.store}
		if err := c.Load(store); err != nil {
			t.Fatal(err)
		}
		for range 64 {
			c.fill("a", 1, 1)
			c.wait(pause)
		}
		if blocks := store.bytes / (len(key) + len(value)); blocks > 64*most {
			t.Errorf("64 messages, %d ms apart, have read %d blocks", pause, blocks)
		}
	}
}

func TestFullRoomTrimsWithoutReads(t *testing.T) {
	for _, pause := range []int64{10_000, pastKeyWindow} {
		for _, limit := range []int{0, msglog.MaxOutlineBytes} {
			c := newChat(rpc.Level)
			c.SetOutlineLimit(limit)
			store := &countingReader{Reader: &c.store}
			if err := c.Load(store); err != nil {
				t.Fatal(err)
			}
			c.must(c.now, fromLeader(policies(2, &rpc.Policy{Pattern: "*", RetainMessages: 50})))
			for i := range 200 {
				if i == 50 {
					store.scans = 0
				}
				c.fill("a", 1, 1+i%3)
				c.wait(pause)
			}
			if view := info(t, c.replica, "a"); view.Head+1-view.First != 50 || (store.scans == 0) != (limit > 0) {
				t.Errorf("%d ms apart, with %d bytes for outlines: %d scans, messages %d to %d", pause, limit, store.scans, view.First, view.Head)
			}
		}
	}
}

func TestDamageOfColdHistoryIsFound(t *testing.T) {
	prepare := func() *chat {
		c := newChat(rpc.LevelColdHistory)
		c.fill("a", 4, 2)
		c.send(moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "purge", User: "u", Seq: 3}))
		c.fill("b", 1, 1)
		c.wait(pastKeyWindow)
		return c
	}
	for _, kind := range []byte("btx") {
		keys := machinetest.Keys(&prepare().store, kind)
		if len(keys) == 0 {
			t.Fatalf("the store has no key of kind %c", kind)
		}
		for i, key := range keys {
			for _, lost := range []bool{true, false} {
				c := prepare()
				value, _, _ := c.store.Get(key)
				value[len(value)-1] ^= 1
				c.store.Set(key, value)
				if lost {
					c.store.Delete(key)
				}
				if err := start(&c.store); !errors.Is(err, room.ErrCorrupt) {
					t.Errorf("%q, lost %t: %v", key, lost, err)
				}
				if kind != 'b' || i > 4 {
					continue
				}
				if name := string(key[10:11]); i < 4 {
					if page, err := msglog.History(&c.store, info(t, c.replica, name).View, uint64(2*i+1), 0, 0, false); err == nil || err.Code != protocol.Corrupt {
						t.Errorf("%q, lost %t, was read: %+v, %v", key, lost, page, err)
					}
				}
				expired := c.now + rpc.MaxRetainAge.Milliseconds()
				if _, err := c.apply(expired, fromLeader(tick())); !errors.Is(err, room.ErrCorrupt) {
					t.Errorf("%q, lost %t, was trimmed: %v", key, lost, err)
				}
			}
		}
	}
}

func TestKeyWindowOfAShardHasALimit(t *testing.T) {
	for level, want := range map[uint32]protocol.Code{2: protocol.OK, rpc.LevelColdHistory: protocol.Overloaded} {
		c := newChat(level)
		c.SetWindowLimit(1000)
		c.fill("a", 1, 20)
		got := c.send(publish("b", "u", "new", "text"), publish("a", "u", "1", "text"),
			moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "retract", Seq: 1}))
		if protocol.Code(got[0].Code) != want || !got[1].Duplicate || got[2].Code != 0 {
			t.Errorf("level %d: a publish, a retry and a retraction got %v", level, got)
		}
		c.wait(pastKeyWindow)
		if got := c.send(publish("b", "u", "new", "text")); got[0].Code != 0 {
			t.Errorf("level %d, after the keys have expired: %v", level, got)
		}
	}
}
