package hub

import (
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A venue is a hub with many rooms and one worker, in virtual time. It counts writes.
type venue struct {
	arena
	buffered string // the feed of this room does not start by itself
	writes   atomic.Int64
}

func inVenue(t *testing.T, test func(*testing.T, *venue)) { inVenueWith(t, Config{}, test) }

func inVenueWith(t *testing.T, cfg Config, test func(*testing.T, *venue)) {
	cfg.Workers = 1
	synctest.Test(t, func(t *testing.T) {
		v := &venue{}
		var err error
		if v.hub, err = New(cfg, v, slog.New(slog.DiscardHandler), nil); err != nil {
			t.Fatal(err)
		}
		defer v.hub.Close()
		v.policy(0)
		test(t, v)
	})
}

func (v *venue) Subscribe(room string, feed upstream.Feed) {
	if room != v.buffered {
		feed.Subscribed(&rpc.Subscribed{Epoch: 1})
	}
}

func (*venue) Unsubscribe(string) {}

// post appends a message to a room.
func (v *venue) post(room, text string) { v.postRecord(room, protocol.RecordMark{}, "eve", "", text) }

func (v *venue) postRecord(room string, mark protocol.RecordMark, sender, name, text string) {
	r := v.hub.Room(room)
	head := r.Subscription().GetAfter()
	record := protocol.AppendMarkedRecord(nil, head+1, time.Now().UnixMilli(), mark, protocol.AppendBody(nil, sender, name, "", text, nil))
	r.Block(&rpc.Block{Epoch: 1, First: head + 1, Count: 1, Records: record, Crc: protocol.CRC(record)})
}

// A guest is a member of a venue's room, with its connection.
type guest struct {
	Owner
	transport.Conn
	venue   *venue
	info    transport.Info
	member  *Member
	onWrite func([]byte) // may be nil; the reply to the join counts as a write
}

// seat lets n guests join a room, and returns the last one.
func (v *venue) seat(room string, n int, like guest) (g *guest) {
	for i := range n {
		g = &guest{venue: v, info: like.info, onWrite: like.onWrite}
		g.member = NewMember(g, g, new(atomic.Int64), JoinRequest{})
		v.hub.Join(g.member, room)
		if i == 0 {
			synctest.Wait() // a worker responds to the first join
		}
	}
	return g
}

func (*guest) Identity(string) (user, name string, profile []byte) { return "guest", "", nil }
func (g *guest) Info() transport.Info                              { return g.info }

func (g *guest) Joined(m *Member, _ *wire.Joined, _ []byte) {
	_ = g.Send(nil)
	m.Activate()
}

func (g *guest) Send(encoded []byte) error {
	g.venue.writes.Add(1)
	if g.onWrite != nil {
		g.onWrite(encoded)
	}
	return nil
}

func TestCrowdDoesNotDelaySmallRoom(t *testing.T) {
	const crowd = 20 * groupSize
	for name, bulk := range map[string]func(*venue){
		"messages": func(v *venue) { v.post("crowd", "hi") },
		"presence": func(v *venue) { v.hub.Room("crowd").Update(&rpc.RoomUpdate{Epoch: 1, Members: crowd}) },
		"joins":    func(v *venue) { v.hub.Room("crowd").Subscribed(&rpc.Subscribed{Epoch: 1}) },
	} {
		inVenue(t, func(t *testing.T, v *venue) {
			if name == "joins" {
				v.buffered = "crowd"
			}
			var armed atomic.Bool
			var before atomic.Int64
			speak := sync.OnceFunc(func() { v.post("small", "hi") })
			v.seat("small", 1, guest{onWrite: func([]byte) { before.Store(v.writes.Load()) }})
			v.seat("crowd", crowd, guest{onWrite: func([]byte) {
				if armed.Load() {
					speak()
				}
			}})
			synctest.Wait()
			v.writes.Store(0)
			armed.Store(true)
			bulk(v)
			synctest.Wait()
			if before.Load() > 2*groupSize+1 || v.writes.Load() != crowd+1 {
				t.Errorf("%s: the small room had write %d of %d", name, before.Load(), v.writes.Load())
			}
		})
	}
}

func TestLeftRoomsAreFreed(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		var rooms []weak.Pointer[Room]
		for i := range 100 {
			m := v.seat(fmt.Sprint("r", i), 1, guest{}).member
			v.hub.Leave(m)
			m.Room().Update(&rpc.RoomUpdate{Epoch: 1, Members: 7})
			rooms = append(rooms, weak.Make(m.Room()))
		}
		time.Sleep(2 * clockEvery)
		v.hub.pendingMu.Lock()
		visited := len(v.hub.pendingPresence)
		v.hub.pendingMu.Unlock()
		time.Sleep(v.hub.cfg.Linger + 2*sweepEvery)
		runtime.GC()
		kept := 0
		for _, r := range rooms {
			if r.Value() != nil {
				kept++
			}
		}
		if visited > 0 || kept > 0 {
			t.Errorf("%d empty rooms were visited by the timer, and %d are still in memory", visited, kept)
		}
	})
}

func TestPresenceChangeWaitsForFirstMember(t *testing.T) {
	inVenue(t, func(t *testing.T, v *venue) {
		v.hub.Leave(v.seat("room", 1, guest{}).member)
		if r := v.hub.Room("room"); len(r.groups) > 0 {
			t.Errorf("an empty room has %d groups", len(r.groups))
		}
		v.hub.Room("room").Update(&rpc.RoomUpdate{Epoch: 1, Members: 1, Joined: []*rpc.UserPresence{{User: "guest"}}})
		v.seat("room", 1, guest{})
		synctest.Wait()
		v.writes.Store(0)
		time.Sleep(presenceEvery)
		if n := v.writes.Load(); n != 1 {
			t.Errorf("%d pushes, want 1", n)
		}
	})
}
