package room_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine/machinetest"
	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/sanction"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestPublishRejectsMarkInBody(t *testing.T) {
	r := newReplica()
	bodies := []string{"\x40\x01", "\x4a\x01x", "\x58\x01", "\x08\x05", "\x10\x05", "\x00"}
	commands := [][]byte{lease("e", 5000)}
	for i, body := range bodies {
		commands = append(commands, encode(&rpc.Command{Op: &rpc.Command_Publish{Publish: &rpc.Publish{
			Room: "a", User: "u", Key: fmt.Sprint(i), Body: []byte(body),
		}}}))
	}
	e := r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, commands...))
	if n := len(e.EdgeBatches[0].Results); n != len(commands) {
		t.Fatalf("%d results for %d commands", n, len(commands))
	}
	for i, res := range e.EdgeBatches[0].Results[1:] {
		if protocol.Code(res.Code) != protocol.BadCommand {
			t.Errorf("body %x: %v", bodies[i], res)
		}
	}
	if len(e.Blocks) > 0 {
		t.Errorf("%+v", e.Blocks)
	}
}

// A reader's snapshot may be newer than its info about the room. A retracted message must stay hidden as long as its
// records exist.
func TestHistoryNeverServesRetractedText(t *testing.T) {
	r := newReplica()
	r.must(1000, fromLeader(policies(1, &rpc.Policy{Pattern: "*", RetainMessages: 2})))
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 600_000), publish("a", "u", "k1", "secret"), publish("a", "u", "k2", "two")))
	before, _ := r.Info("a")
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 4}, moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "retract", Seq: 1})))
	for i := range 4 {
		now := int64(1000 + i*70_000)
		r.must(now, fromEdge(laneAt{edge: 1, generation: 1, first: uint64(5 + i)}, publish("a", "u", fmt.Sprint("later", i), "x")))
		for _, reverse := range []bool{false, true} {
			page, err := msglog.History(&r.store, before.View, 1, 0, 0, reverse)
			if strings.Contains(string(page.Records), "secret") {
				t.Fatalf("step %d: read the retracted message: %q", i, page.Records)
			}
			if i == 3 && (err == nil || err.Code != protocol.Trimmed) {
				t.Fatalf("the block was deleted, but reading it returned %v", err)
			}
		}
	}
	if left := len(machinetest.Keys(&r.store, 't')); left != 0 {
		t.Fatalf("%d tombstones were not deleted with their blocks", left)
	}
}

func TestMissingTombstoneIsDetected(t *testing.T) {
	r := prepared()
	tombstones := machinetest.Keys(&r.store, 't')
	if len(tombstones) == 0 {
		t.Fatal("no tombstone is stored")
	}
	r.store.Delete(tombstones[0])
	if err := start(&r.store); !errors.Is(err, room.ErrCorrupt) {
		t.Fatalf("loaded: %v", err)
	}
}

func TestSanctionedDoesNotAllocate(t *testing.T) {
	var m *rpc.ModerationState
	for i := range 1000 {
		for _, action := range []string{"ban", "mute"} {
			m = m.With(&rpc.Sanction{User: fmt.Sprintf("a-user-with-a-rather-long-name-%04d", i), Action: action, Rank: 1, UntilMs: 5000})
		}
	}
	m = m.Without(m.Whole().Sanctions[0]) // the first user is only muted
	for user, want := range map[string]protocol.Code{
		"a-user-with-a-rather-long-name-0000": protocol.Muted, "a-user-with-a-rather-long-name-0999": protocol.Banned,
		"a-user-with-a-rather-long-name-": protocol.OK, "z": protocol.OK,
	} {
		b := []byte(user)
		if n := testing.AllocsPerRun(10, func() { sanction.Strongest(m, b, 0, 1000) }); n != 0 {
			t.Errorf("%v allocations", n)
		}
		if x := sanction.Strongest(m, b, 0, 1000); sanction.Refusal(x) != want {
			t.Errorf("%s: %v, want %s", user, x, want)
		}
		if code := sanction.Refusal(sanction.Strongest(m, b, 1, 1000)); code != protocol.OK {
			t.Errorf("%s of the same rank: %s", user, code)
		}
		if code := sanction.Refusal(sanction.Strongest(m, b, 0, 5000)); code != protocol.OK {
			t.Errorf("%s after the end of the sanction: %s", user, code)
		}
	}
	if code := sanction.Refusal(sanction.Strongest(nil, "u", 0, 0)); code != protocol.OK {
		t.Error(code)
	}
}

// The returned moderation is shared, so a later change must not modify it.
func TestReturnedModerationNeverChanges(t *testing.T) {
	r := newReplica()
	var returned []*rpc.ModerationState
	var copies []proto.Message
	act := func(m *rpc.Moderate) {
		m.Room, m.Actor, m.Rank = "a", "m", 1
		r.must(1000, fromLeader(moderate(m)))
		returned = append(returned, r.Moderation("a"))
		copies = append(copies, proto.Clone(r.Moderation("a").Whole()))
	}
	act(&rpc.Moderate{Action: "mute", User: "b"})
	act(&rpc.Moderate{Action: "mute", User: "d"})
	act(&rpc.Moderate{Action: "mute", User: "a"})
	act(&rpc.Moderate{Action: "ban", User: "b", Reason: "again"})
	act(&rpc.Moderate{Action: "mute", User: "d", Reason: "again"})
	act(&rpc.Moderate{Action: "unmute", User: "b"})
	act(&rpc.Moderate{Action: "slow", DurationMs: 5})
	for i := range returned {
		if !proto.Equal(returned[i].Whole(), copies[i]) {
			t.Errorf("%v became %v", copies[i], returned[i])
		}
	}
}

// Rooms store the fingerprint of their policy. A new field that this package acts on must change it, and a policy
// without new fields must keep its old fingerprint.
func TestPoliciesOfModerationReachTheirRooms(t *testing.T) {
	r := newReplica()
	r.must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 1}, lease("e", 600_000), publish("a", "u", "k", "x")))
	version := uint64(0)
	reported := func(p *rpc.Policy) bool {
		version++
		p.Pattern = "*"
		e := r.must(1000, fromLeader(policies(version, p)), fromEdge(laneAt{edge: 1, generation: 1, first: 2 + version}, publish("a", "u", fmt.Sprint(version), "x")))
		return len(e.Updates) == 1 && e.Updates[0].Policy != nil
	}
	for i, p := range []*rpc.Policy{
		{Owners: []string{"x"}},
		{Owners: []string{"x", "y"}},
		{Moderators: []string{"x", "y"}},
		{Role: "muted"},
		{Filter: "off"},
		{Hook: "off"},
		{FilterSeverity: 2},
		{FilterSeverity: 3},
		{},
	} {
		if !reported(p) {
			t.Errorf("%d: the change to %v was not reported", i, p)
		}
	}
	if reported(&rpc.Policy{}) {
		t.Error("the same policy was reported as a change")
	}
}

// Edges of 0.2.0 get all sanctions of a room in one message.
func TestSanctionLimitDependsOnLevel(t *testing.T) {
	r := newReplica()
	ban := func(i int) protocol.Code {
		e := r.must(1000, fromLeader(moderate(&rpc.Moderate{Room: "a", Actor: "m", Rank: 1, Action: "ban", User: fmt.Sprint("u", i)})))
		return protocol.Code(e.EdgeBatches[0].Results[0].Code)
	}
	for i := range 4096 {
		ban(i)
	}
	if code := ban(4096); code != protocol.Overloaded {
		t.Errorf("below the level: %s", code)
	}
	r.must(1000, fromLeader(raiseLevel(rpc.LevelManySanctions)))
	if code := ban(4096); code != protocol.OK || r.Moderation("a").Len() != 4097 {
		t.Errorf("at the level: %s", code)
	}
}
