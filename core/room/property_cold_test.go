package room_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// pending is a batch whose writes nobody can read before commit, as on a real node.
type pending []func(machine.Batch)

func (p *pending) Set(key, value []byte) {
	key, value = bytes.Clone(key), bytes.Clone(value)
	*p = append(*p, func(b machine.Batch) { b.Set(key, value) })
}

func (p *pending) Delete(key []byte) {
	key = bytes.Clone(key)
	*p = append(*p, func(b machine.Batch) { b.Delete(key) })
}

func (p *pending) DeleteRange(lo, hi []byte) {
	lo, hi = bytes.Clone(lo), bytes.Clone(hi)
	*p = append(*p, func(b machine.Batch) { b.DeleteRange(lo, hi) })
}

func (p *pending) commit(r *replica) {
	r.WriteDeferred(p)
	for _, write := range *p {
		write(&r.store)
	}
	*p = nil
}

// longLog creates entries for two rooms whose history is much longer than the key window.
type longLog struct {
	t       *rapid.T
	time    int64
	entries uint64
	heads   [2]int
}

func (g *longLog) next() []byte {
	t := g.t
	g.entries++
	g.time += rapid.SampledFrom([]int64{9000, 0, 700, 20_000, 20_000, 61_000, 121_000}).Draw(t, "passes")
	leader := tick()
	switch n := rapid.IntRange(0, 40).Draw(t, "leader"); {
	case n == 20 || g.entries == 1:
		leader = policies(g.entries, &rpc.Policy{
			Pattern: "*", IdleMs: 1000,
			RetainMessages: rapid.SampledFrom([]uint32{60, 0, 25, 2}).Draw(t, "messages"),
			RetainBytes:    rapid.SampledFrom([]uint64{0, 5000, 1500}).Draw(t, "bytes"),
			RetainAgeMs:    rapid.SampledFrom([]uint64{0, 2_000_000, 400_000}).Draw(t, "age"),
		})
	case n == 21 || n == 22:
		leader = webhooks(g.entries, &rpc.Webhook{Name: "w", Events: []string{rpc.EventMessagePublished}})
	case n == 23:
		leader = webhooks(g.entries)
	}
	commands := [][]byte{lease("e", 5000)}
	for i := range rapid.IntRange(0, 4).Draw(t, "commands") {
		n := rapid.IntRange(0, 1).Draw(t, "room")
		name, user := roomNames[n], rapid.SampledFrom(userNames).Draw(t, "user")
		g.heads[n]++
		if action := rapid.IntRange(0, 12).Draw(t, "action"); action > 10 {
			commands = append(commands, moderate(&rpc.Moderate{
				Room: name, Actor: "m", Rank: 1, Action: []string{"retract", "purge"}[action%2], User: user,
				Seq: uint64(rapid.IntRange(max(g.heads[n]-70, 0), g.heads[n]).Draw(t, "seq")),
			}))
			if rapid.Bool().Draw(t, "twice") {
				commands = append(commands, commands[len(commands)-1])
			}
			continue
		}
		commands = append(commands, publish(name, user, fmt.Sprint(g.entries, "-", i), strings.Repeat("x", rapid.IntRange(1, 90).Draw(t, "size"))))
	}
	return room.AppendEntry(nil, g.time, append(fromLeader(leader), fromEdge(laneAt{edge: 1, generation: g.entries, first: 1}, commands...)...))
}

// TestColdHistoryIsTheSameAtEveryLevel compares a replica at level 2 with one whose level rises at some time, which
// stores its writes as late as it may, and which starts again now and then. A model says where the history begins.
func TestColdHistoryIsTheSameAtEveryLevel(t *testing.T) {
	need.Tier(t, need.Slow)
	rapid.Check(t, func(t *rapid.T) {
		g, old, lazy := &longLog{t: t}, newReplica(), newReplica()
		old.SetOutlineLimit(0)
		lazy.SetOutlineLimit(rapid.SampledFrom([]int{150, 300, 1 << 20}).Draw(t, "memory for outlines"))
		var writes pending
		model := retentionModel{}
		apply := func(forOld, forLazy []byte) {
			want, err := old.applyEntry(forOld)
			if err != nil {
				t.Fatal(err)
			}
			got, err := lazy.ApplyDeferred(old.index, forLazy, &writes)
			if err != nil {
				t.Fatal(err)
			}
			if got, want := describe(got.(*room.Effects)), describe(want); got != want {
				t.Fatalf("effects:\n%s\nwant:\n%s", got, want)
			}
			if lazy.Urgent() {
				writes.commit(lazy)
			}
			model.check(t, lazy, want)
		}
		raise := func(level uint32) []byte { return room.AppendEntry(nil, g.time, fromLeader(raiseLevel(level))) }
		apply(raise(2), raise(2))
		const entries = 200
		rises := rapid.IntRange(0, entries).Draw(t, "the level rises")
		for n := range entries {
			if n == rises {
				apply(raise(2), raise(rpc.LevelColdHistory))
			}
			entry := g.next()
			apply(entry, entry)
			if n%40 != 39 {
				continue
			}
			writes.commit(lazy)
			compareCold(t, lazy, old)
			if rapid.Bool().Draw(t, "restart") {
				if err := lazy.Load(&lazy.store); err != nil {
					t.Fatal(err)
				}
			}
		}
	})
}

// compareCold requires the same pages, and the same store except for the level and the records of rooms.
func compareCold(t *rapid.T, got, want *replica) {
	if err := got.Check(&got.store); err != nil {
		t.Fatal(err)
	}
	for _, info := range want.List("", 9, nil) {
		page, err := msglog.History(&want.store, info.View, 0, 0, 0, false)
		if err != nil {
			t.Fatal(err)
		}
		info, _ = got.Info(info.Room)
		if err := readAll(&got.store, info, string(page.Records)); err != nil {
			t.Fatal(err)
		}
	}
	a, b := got.store.Clone(), want.store.Clone()
	if got.Level() != want.Level() {
		for _, store := range []machine.Batch{a, b} {
			store.DeleteRange([]byte("m\x00"), []byte("n"))
			store.DeleteRange([]byte("r"), []byte("s"))
		}
	}
	if key := a.Diff(b); key != nil {
		t.Fatalf("the stores differ at %q", key)
	}
}

// retentionModel has the messages that each room retains.
type retentionModel map[string][]retained

type retained struct {
	time int64
	size uint64
}

func (m retentionModel) check(t *rapid.T, r *replica, e *room.Effects) {
	for _, b := range e.Blocks {
		_ = protocol.ForEachRecord(b.Records, func(_ uint64, _ int64, record []byte) bool {
			m[b.Room] = append(m[b.Room], retained{e.Time, uint64(len(record))})
			return true
		})
		info, _ := r.Info(b.Room)
		kept, size := m[b.Room], uint64(0)
		for _, x := range kept {
			size += x.size
		}
		for p := info.Policy; len(kept) > int(p.RetainMessages) || size > p.RetainBytes || len(kept) > 0 && kept[0].time < e.Time-int64(p.RetainAgeMs); kept = kept[1:] {
			size -= kept[0].size
		}
		if uint64(len(kept)) != info.Head+1-info.First || size != info.Bytes {
			t.Fatalf("%+v: want %d messages with %d bytes", info, len(kept), size)
		}
	}
	for name, kept := range m {
		if info, ok := r.Info(name); ok {
			m[name] = kept[len(kept)-int(info.Head+1-info.First):]
		} else {
			delete(m, name)
		}
	}
}
