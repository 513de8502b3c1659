package room_test

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/review"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// divided does with a shard that has applied a split what its replica does. The child goes on with the parent's indexes.
func divided(whole *replica) (parent, child *replica, _ error) {
	split := whole.Decision().Cut
	parent, child = &replica{Shard: whole.Shard, index: whole.index}, &replica{Shard: room.New(split.To), index: whole.index}
	err := machine.All(&whole.store, func(key, value []byte) error {
		kept, moved, err := whole.Divide(split, key, value)
		if kept != nil {
			parent.store.Set(key, kept)
		}
		if moved != nil {
			child.store.Set(key, moved)
		}
		return err
	})
	err = errors.Join(err, whole.FinishSplit(&parent.store, &parent.store, &child.store), whole.LoadDivided(&parent.store, child.Shard, &child.store))
	for _, r := range []*replica{parent, child} {
		err = errors.Join(err, start(&r.store), r.Check(&r.store))
		if counted, stored := r.ReviewBytes(); counted != stored {
			err = errors.Join(err, fmt.Errorf("review items of %d bytes are counted as %d", stored, counted))
		}
	}
	return parent, child, err
}

// about describes everything that readers get for a name. Counters of the whole shard are left out unless exact is set.
func (r *replica) about(name string, exact bool) string {
	var out strings.Builder
	if info, ok := r.Info(name); ok {
		page, err := msglog.History(&r.store, info.View, info.First, 0, 0, false)
		fmt.Fprintln(&out, info.Epoch, info.First, info.Head, info.Members, info.Reactions, describeModeration(info.Moderation), describeRecords(page.Records), err)
	}
	users, _, _, _, _ := r.Members(name, "", 100)
	fmt.Fprintln(&out, users)
	settings, err := settings.Read(&r.store, name)
	if settings != nil && !exact {
		settings.Settings.Version = 0
	}
	fmt.Fprintln(&out, settings, err)
	for _, state := range []string{protocol.StateWaiting, "decided"} {
		page, err := review.ReadPage(&r.store, &rpc.RoomRequest{Room: name, State: state}, rpc.Rank_MODERATOR)
		fmt.Fprintln(&out, page.GetItems(), err)
	}
	for _, webhook := range []string{"a", "b"} {
		events, _ := r.follow(webhook, room.QueueOf(name))
		for _, x := range events {
			if !exact {
				x.Id = ""
			}
			if x.Room == name {
				fmt.Fprintln(&out, describeEvent(x))
			}
		}
	}
	return out.String()
}

// TestSplitChangesNothingForARoom applies a random log with a split, and the same log with one that moves nothing.
func TestSplitChangesNothingForARoom(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		g := &generator{t: t, lanes: map[uint64]*laneModel{}, dense: rapid.Bool().Draw(t, "dense")}
		whole := newReplica()
		whole.must(0, fromLeader(raiseLevel(rpc.Level), webhooks(1, &rpc.Webhook{Name: "a", Events: rpc.EventTypes()})))
		for n := range uint64(rapid.IntRange(1, 30).Draw(t, "entries before")) {
			e, err := whole.applyEntry(g.entry())
			if err != nil {
				t.Fatal(err)
			}
			g.learn(e)
			whole.must(g.time, fromEdge(laneAt{edge: 9, generation: n + 1, first: 1}, leaseAfter(0), decoration(g, whole, n+1)))
		}
		cmd := splitOf(7, true, rapid.SliceOfN(rapid.SampledFrom([]string{"a", "b", "c", "*"}), 1, 2).Draw(t, "patterns")...)
		unsplit := &replica{Shard: room.New(1), store: *whole.store.Clone(), index: whole.index}
		if err := unsplit.Load(&unsplit.store); err != nil {
			t.Fatal(err)
		}
		unsplit.must(g.time, fromLeader(splitCommand(splitOf(7, false))))
		whole.must(g.time, fromLeader(splitCommand(cmd)))
		parent, child, err := divided(whole)
		if err != nil {
			t.Fatal(err)
		}
		sides := func(name string) (owner, other *replica) {
			if cmd.Cut.Moves(name) {
				return child, parent
			}
			return parent, child
		}
		compare := func(exact bool) {
			for _, name := range roomNames {
				owner, other := sides(name)
				if got, want := owner.about(name, exact), unsplit.about(name, exact); got != want {
					t.Fatalf("room %s has\n%s\nand without the split\n%s", name, got, want)
				}
				if got := other.about(name, true); exact && got != newReplica().about(name, true) {
					t.Fatalf("the other shard has of room %s:\n%s", name, got)
				}
			}
		}
		compare(true)

		// Both shards get all further commands. Only the results for their own names count.
		for n := range uint64(rapid.IntRange(1, 20).Draw(t, "entries after")) {
			g.time += rapid.SampledFrom([]int64{0, 100, 4000, 31_000}).Draw(t, "passes")
			c, sent := g.command()
			if rapid.IntRange(0, 5).Draw(t, "a repeated reaction") == 0 {
				c, sent = reactIn("a", 1), sentCommand{}
			}
			batch := fromEdge(laneAt{edge: rapid.SampledFrom([]uint64{1, 2, 9}).Draw(t, "edge"), generation: 1000 + n, first: 1}, leaseAfter(7), c)
			results := map[*replica]*rpc.Result{}
			for _, r := range []*replica{unsplit, parent, child} {
				results[r] = r.must(g.time, batch).EdgeBatches[0].Results[1]
			}
			if owner, _ := sides(sent.room); sent.publish && !proto.Equal(results[owner], results[unsplit]) {
				t.Fatalf("a publish gives %v, and without the split %v", results[owner], results[unsplit])
			}
		}
		compare(false)
	})
}

func reactIn(name string, cumulative uint64) []byte {
	return encode(&rpc.Command{Op: &rpc.Command_React{React: &rpc.React{Room: name, Counts: []*rpc.ReactionCount{{Kind: "heart", Count: 1}}, Cumulative: cumulative}}})
}

// decoration returns a command for what the generator leaves out: reactions, settings and review queues.
func decoration(g *generator, r *replica, n uint64) []byte {
	name := g.name(roomNames, "room")
	info, _ := r.Info(name)
	pinned := &wire.Message{Seq: info.Head, Sender: "u"}
	m := rapid.SampledFrom([]*rpc.Moderate{
		nil,
		{Action: rpc.ActionHold, Held: heldMessage("u", fmt.Sprint(n), "text")},
		{Action: protocol.Deny, Item: 1},
		{Action: protocol.Slow, DurationMs: 5000},
		{Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Pinned: &wire.Message{Seq: info.Head}}}, Message: pinned, Epoch: info.Epoch},
	}).Draw(g.t, "decoration")
	if m == nil {
		return reactIn(name, n)
	}
	m.Room, m.Actor, m.Rank = name, "mia", uint32(rpc.Rank_OWNER)
	return moderate(m)
}

// The indexes of pins and review queues are read only to delete, so a misplaced one would show late.
func TestSplitMovesAllKeysOfRoom(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "ann", "hi", 0)
	s.pin(1)
	s.decide(protocol.OK, "mia", protocol.Deny, s.hold(protocol.OK, "eve", "k", "one"))
	s.hold(protocol.OK, "eve", "k2", "two")
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Slow, DurationMs: 5000})
	s.do(protocol.OK, "mia", rpc.Rank_MODERATOR, &rpc.Moderate{Action: protocol.Ban, User: "eve", Purge: true})
	s.hold(protocol.OK, "bob", "k3", "three")
	s.say(protocol.OK, "ann", "slowly", 0)
	s.lead(protocol.OK, splitCommand(splitOf(1, true, "li*")))
	parent, _, err := divided(s.replica)
	if err != nil {
		t.Fatal(err)
	}
	_ = machine.All(&parent.store, func(key, value []byte) error {
		if key[0] != 'a' && strings.Contains(string(key)+string(value), "live") { // the audit log stays
			t.Errorf("the parent has %q: %q", key, value)
		}
		return nil
	})
}

func TestEventsKeepTheirIDsThroughSplitsAndARestore(t *testing.T) {
	s := newSite(t)
	s.say(protocol.OK, "ann", "one", 0)
	r := s.replica
	var want []string
	for id := range uint32(2) {
		cmd := splitOf(uint64(id+1), true, "live")
		cmd.Cut.From, cmd.Cut.To = id+1, id+2
		r.must(s.now, fromLeader(splitCommand(cmd)))
		var err error
		if _, r, err = divided(r); err != nil {
			t.Fatal(err)
		}
		r.must(s.now, fromEdge(laneAt{edge: 1, generation: uint64(10 + id), first: 1}, leaseAfter(2), publish("live", "ann", fmt.Sprint(id), "more")))
		want = append(want, fmt.Sprintf("%d-%d-%d-0", id+1, room.QueueOf("live"), id+1))
	}
	again := restored(t, r, 5000)
	again.Shard = room.New(r.ID())
	again.reload(t)
	for _, r := range []*replica{r, again} {
		if got := regexp.MustCompile(`(?m)^\S+`).FindAllString(r.events("w"), -1); len(got) != 3 || got[2][0] != '3' || !slices.Equal(got[:2], want) {
			t.Errorf("the events have the ids %v; want %v and a third", got, want)
		}
	}
}
