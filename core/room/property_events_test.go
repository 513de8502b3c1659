package room_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func (g *generator) webhooks() []byte {
	if g.hooked {
		return tick()
	}
	if rapid.IntRange(0, 3).Draw(g.t, "replay") == 0 {
		return replayLast("a", rapid.Uint64Range(0, 100_000).Draw(g.t, "last"))
	}
	if rapid.IntRange(0, 5).Draw(g.t, "erase") == 0 {
		return eraseName(rapid.SampledFrom(userNames).Draw(g.t, "user"), rapid.SampledFrom(roomNames).Draw(g.t, "rooms"))
	}
	var list []*rpc.Webhook
	for _, name := range []string{"a", "b"} {
		if rapid.Bool().Draw(g.t, "exists") {
			w := &rpc.Webhook{Name: name, Off: rapid.SampledFrom([]string{"", "", "off"}).Draw(g.t, "off")}
			w.Paused = w.Off != "" && rapid.Bool().Draw(g.t, "paused")
			w.Rooms = rapid.SliceOfN(rapid.SampledFrom(roomNames), 0, 2).Draw(g.t, "rooms")
			w.Events = rapid.SliceOfNDistinct(rapid.SampledFrom(eventsOfLevel2), 0, 3, rapid.ID).Draw(g.t, "events")
			w.ReplayMs = rapid.SampledFrom([]uint64{0, 5000, hourMS}).Draw(g.t, "replay for")
			list = append(list, w)
		}
	}
	g.version++
	return webhooks(g.version, list...)
}

// TestChangesOfWebhooksSurviveARestart compares a replica with one that is loaded before every entry.
func TestChangesOfWebhooksSurviveARestart(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		g := &generator{t: t, lanes: map[uint64]*laneModel{}}
		a, b := newReplica(), newReplica()
		apply := func(entry []byte) {
			if err := b.Load(&b.store); err != nil {
				t.Fatal(err)
			}
			e, errA := a.applyEntry(entry)
			_, errB := b.applyEntry(entry)
			if err := errors.Join(errA, errB, a.Check(&a.store)); err != nil {
				t.Fatal(err)
			}
			if key := a.store.Diff(&b.store); key != nil {
				t.Fatalf("the stores differ at %q", key)
			}
			g.learn(e)
		}
		apply(room.AppendEntry(nil, 0, fromLeader(raiseLevel(rpc.LevelWebhookPause))))
		for range rapid.IntRange(5, 30).Draw(t, "entries") {
			apply(g.entry())
			apply(room.AppendEntry(nil, g.time, fromLeader(g.webhooks())))
		}
	})
}

// TestEventsTellWhatHappened applies random logs, reads all events as they occur, and compares them with what a simple
// model expects.
func TestEventsTellWhatHappened(t *testing.T) {
	need.Tier(t, need.Slow)
	rapid.Check(t, func(t *rapid.T) {
		g := &generator{t: t, lanes: map[uint64]*laneModel{}, hooked: true}
		r := newReplica()
		r.must(0, fromLeader(raiseLevel(2), webhooks(1, &rpc.Webhook{Name: "all", Events: eventsOfLevel2})))
		m := &eventModel{
			r: r, seen: map[string]string{}, messages: map[string][]string{}, got: map[string][]string{}, shadowed: map[place]bool{},
			inside: map[string]int64{}, reported: map[string]bool{}, vague: map[string]bool{},
		}
		for q := range m.at {
			_, m.at[q] = r.Webhook("all", uint32(q))
		}
		apply := func(entry []byte) {
			e, err := r.applyEntry(entry)
			if err != nil {
				t.Fatal(err)
			}
			g.learn(e)
			if err := r.Check(&r.store); err != nil {
				t.Fatal(err)
			}
			m.expect(e)
			if err := m.read(); err != nil {
				t.Fatalf("%v\n%s", err, describe(e))
			}
		}
		for range rapid.IntRange(5, 60).Draw(t, "entries") {
			if rapid.IntRange(0, 7).Draw(t, "restart") == 0 {
				if err := r.Load(&r.store); err != nil {
					t.Fatal(err)
				}
			}
			if rapid.IntRange(0, 5).Draw(t, "acknowledge") == 0 {
				q := uint32(rapid.IntRange(0, rpc.EventQueues-1).Draw(t, "queue"))
				apply(room.AppendEntry(nil, g.time, fromLeader(delivered(&rpc.EventsCursor{Webhook: "all", Queue: q, Cursor: m.at[q]}))))
			}
			apply(g.entry())
		}
		for range 3 { // after some quiet time, everything is reported
			g.time += 4000
			apply(room.AppendEntry(nil, g.time, fromLeader(tick())))
		}
		if err := m.compare(); err != nil {
			t.Fatal(err)
		}
	})
}

// eventModel knows who is in which room by asking the shard, and what was published by the effects.
type eventModel struct {
	r        *replica
	at       [rpc.EventQueues]uint64
	seen     map[string]string   // event by id, without the message
	messages map[string][]string // what was published and retracted, by room
	got      map[string][]string // the same, as events
	shadowed map[place]bool

	// By "room user"; "room " stands for all members.
	inside   map[string]int64 // when the shard last had the member
	reported map[string]bool  // whether the last event was that it joined
	vague    map[string]bool  // rooms whose members' names were unknown at some time
}

func (m *eventModel) expect(e *room.Effects) {
	for _, b := range e.Blocks {
		_ = protocol.ForEachMarkedRecord(b.Records, func(seq uint64, mark protocol.RecordMark, _ []byte) bool {
			if mark.Shadow {
				m.shadowed[place{fmt.Sprint(b.Room, b.Epoch), seq}] = true
			}
			if mark.Purge != "" {
				m.messages[b.Room] = append(m.messages[b.Room], fmt.Sprint(rpc.EventMessagePurged, b.Epoch, seq))
			} else if mark.Retracts != 0 && !m.shadowed[place{fmt.Sprint(b.Room, b.Epoch), mark.Retracts}] {
				m.messages[b.Room] = append(m.messages[b.Room], fmt.Sprint(rpc.EventMessageRetracted, b.Epoch, mark.Retracts))
			} else if mark.Retracts == 0 && !mark.Shadow {
				m.messages[b.Room] = append(m.messages[b.Room], fmt.Sprint(rpc.EventMessagePublished, b.Epoch, seq))
			}
			return true
		})
	}
	for _, name := range roomNames {
		users, _, total, countsOnly, _ := m.r.Members(name, "", 0)
		m.vague[name] = m.vague[name] || countsOnly
		if total > 0 {
			m.inside[name+" "] = e.Time
		}
		for _, u := range users {
			m.inside[name+" "+u.User] = e.Time
		}
	}
}

// read reads the new events, and sometimes those that come again.
func (m *eventModel) read() error {
	for q := range m.at {
		again, err := m.r.follow("all", uint32(q))
		if err != nil {
			return err
		}
		for _, x := range again {
			if x.Type == rpc.EventMessageRetracted && x.User == "" && m.known(x) {
				continue // the retracted message is no longer stored, so its author is unknown
			}
			message := x.Message
			x.Message = nil // it may have been retracted meanwhile
			if x.Type == rpc.EventMessageRetracted || x.Type == rpc.EventMessagePurged {
				x.Reason = "" // so may everything that the moderator wrote
			}
			text := describeEvent(x)
			before, known := m.seen[x.Id]
			if known && before != text {
				return fmt.Errorf("event %q comes again as %q", before, text)
			}
			x.Message = message
			m.seen[x.Id] = text
			if !known {
				if err := m.take(x); err != nil {
					return fmt.Errorf("%s: %w", text, err)
				}
			}
		}
		w, _ := m.r.Webhook("all", uint32(q))
		for {
			_, passed, err := outbox.Events(&m.r.store, 1, w, uint32(q), m.at[q], outbox.Retention{})
			if err != nil || passed == m.at[q] {
				break
			}
			m.at[q] = passed
		}
	}
	return nil
}

// known reports whether a retraction was read before, or was left out because its message was only for moderators.
func (m *eventModel) known(x *rpc.RoomEvent) bool {
	return m.seen[x.Id] != "" || m.shadowed[place{fmt.Sprint(x.Room, x.Epoch), x.Seq}]
}

func (m *eventModel) take(x *rpc.RoomEvent) error {
	now, who := m.r.Time(), x.Room+" "+x.User
	switch x.Type {
	case rpc.EventMessagePublished, rpc.EventMessageRetracted, rpc.EventMessagePurged:
		m.got[x.Room] = append(m.got[x.Room], fmt.Sprint(x.Type, x.Epoch, x.Seq))
	case rpc.EventRoomOccupied, rpc.EventMemberJoined:
		if m.reported[who] && !m.vague[x.Room] {
			return fmt.Errorf("it was reported before")
		}
		m.reported[who] = true
	case rpc.EventRoomVacated, rpc.EventMemberLeft:
		if (!m.reported[who] || m.inside[who] == now) && !m.vague[x.Room] {
			return fmt.Errorf("the shard had the member at %d, now it is %d", m.inside[who], now)
		}
		m.reported[who] = false
	}
	return nil
}

// compare checks the end: nothing is missing.
func (m *eventModel) compare() error {
	for name, want := range m.messages {
		if got := m.got[name]; !slices.Equal(got, want) {
			return fmt.Errorf("room %s had %v, and events %v", name, want, got)
		}
	}
	for _, who := range slices.Sorted(maps.Keys(m.inside)) {
		if inside := m.inside[who] == m.r.Time(); inside != m.reported[who] && !m.vague[who[:1]] {
			return fmt.Errorf("member %q: %t, reported %t", who, inside, m.reported[who])
		}
	}
	return nil
}
