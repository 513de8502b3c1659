package room

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of lanes.
const (
	// MaxLanes bounds the edge incarnations that a shard knows. A further one is refused with a reset (overloaded).
	MaxLanes = 1 << 14
	// MaxHolds bounds the rooms that a lane holds, and the commands of a section. A section that could exceed it is
	// reset (overloaded), and the lane's next generation begins without holds.
	MaxHolds = 1 << 16

	minTTL = 1_000   // ms; with a shorter lease, a garbage collection could end it
	maxTTL = 600_000 // ms; members of a dead edge stay visible for this long
)

// ended is the next ordinal of a generation that a cut has ended.
const ended = 0

// lane is what the shard knows about one edge incarnation.
type lane struct {
	edge         uint64
	name, region string
	ttl          int64 // ms
	until        int64 // the lease is valid while time <= until
	generation   uint64
	next         uint64              // ordinal of the generation's next command; >= 2, or ended
	held         map[string]struct{} // rooms in which a publish was refused temporarily, and users in rooms (slow mode)

	rooms map[*room]struct{} // rooms in which the edge has sessions
	peak  shrink.Peak        // of rooms
	dirty bool
}

// accept decides whether a section of a lane may be applied, and creates or renews the lane. fresh reports whether
// the lane is new.
func (s *Shard) accept(sec *section) (l *lane, fresh bool, reset protocol.Code) {
	starts := sec.first == 1 && len(sec.commands) > 0 && sec.commands[0].op == opLease
	var lease *rpc.Lease
	if starts {
		lease = decodeLease(sec.commands[0].body)
		starts = lease != nil
	}
	l = s.lanes[sec.edge]
	switch {
	case starts && lease.Cut < s.cuts.last:
		if l != nil && l.next == ended {
			s.extend(l) // the edge is alive, and waits for the route
		}
		return nil, false, protocol.Fenced
	case l == nil && !starts:
		return nil, false, protocol.LaneUnknown
	case l == nil && len(s.lanes) >= s.limits.lanes, len(sec.commands) > s.limits.holds:
		return nil, false, protocol.Overloaded
	case l == nil:
		l = &lane{edge: sec.edge, rooms: make(map[*room]struct{})}
		s.lanes[sec.edge] = l
		fresh = true
	case sec.generation < l.generation:
		return nil, false, protocol.Fenced
	case sec.generation > l.generation && !starts:
		return nil, false, protocol.Fenced
	case sec.generation == l.generation && (sec.first != l.next || l.next == ended):
		return nil, false, protocol.Fenced
	case sec.generation == l.generation && len(l.held)+len(sec.commands) > s.limits.holds:
		return nil, false, protocol.Overloaded
	}
	if fresh || sec.generation > l.generation {
		l.generation, l.next = sec.generation, 1
		s.clearHolds(l)
		l.renew(lease)
	}
	l.next += uint64(len(sec.commands))
	s.extend(l)
	return l, fresh, protocol.OK
}

func decodeLease(body []byte) *rpc.Lease {
	lease := &rpc.Lease{}
	if proto.Unmarshal(body, lease) != nil || len(lease.Edge) > protocol.MaxName || len(lease.Region) > protocol.MaxName {
		return nil
	}
	return lease
}

func (l *lane) renew(lease *rpc.Lease) {
	l.name, l.region = lease.Edge, lease.Region
	l.ttl = min(max(int64(lease.TtlMs), minTTL), maxTTL)
}

// extend renews a lane's lease for its ttl, from now on.
func (s *Shard) extend(l *lane) {
	if l.until = s.time + l.ttl; l.next == ended {
		l.until = max(l.until, s.time+cutTTL)
	}
	s.nextLeaseEnd = min(s.nextLeaseEnd, l.until)
	if !l.dirty {
		l.dirty = true
		s.dirty = append(s.dirty, l)
	}
}

// IsLease reports whether an encoded rpc.Command is a lease.
func IsLease(cmd []byte) bool {
	c, err := parseCommand(cmd)
	return err == nil && c.op == opLease
}

// RenewalWait returns how long the renewal of an edge's lease may wait at the shard's time now.
func (s *Shard) RenewalWait(edge uint64, now int64) time.Duration {
	l := s.lanes[edge]
	if l == nil {
		return 0
	}
	return machine.RenewalWait(l.ttl, l.until-now)
}

// expireLeases removes the lanes whose lease has expired, and their members.
func (s *Shard) expireLeases() {
	if s.time <= s.nextLeaseEnd {
		return
	}
	s.nextLeaseEnd = never
	for _, edge := range slices.Sorted(maps.Keys(s.lanes)) {
		l := s.lanes[edge]
		if s.time <= l.until {
			s.nextLeaseEnd = min(s.nextLeaseEnd, l.until)
			continue
		}
		for _, r := range slices.SortedFunc(maps.Keys(l.rooms), func(a, b *room) int { return byName(a, b.name) }) {
			s.touch(r)
			s.leave(r, l)
		}
		s.clearHolds(l)
		s.batch.Delete(laneKey(keyLane, edge))
		delete(s.lanes, edge)
	}
}

// renewAll extends every lease, because no edge could renew its lease during an election.
func (s *Shard) renewAll() {
	for _, l := range s.lanesInOrder() {
		s.extend(l)
	}
}

func (s *Shard) lanesInOrder() []*lane {
	return slices.SortedFunc(maps.Values(s.lanes), func(a, b *lane) int { return cmp.Compare(a.edge, b.edge) })
}

// ofLeader reports whether l only stands in for a lane, because the shard publishes a message itself.
func (l *lane) ofLeader() bool { return l.edge == 0 }

func holdKey(p *rpc.PublishView) string {
	return rpc.HoldKey(string(p.Room), rpc.Priority(p.Overtakes))
}

// holds reports whether a publish may follow one of its publisher that was rejected temporarily.
func (l *lane) holds(p *rpc.PublishView) bool {
	if len(l.held) == 0 {
		return false
	}
	for priority := rpc.Priority(p.Overtakes); priority <= rpc.PriorityReserved; priority++ {
		if _, held := l.held[rpc.HoldKey(string(p.Room), priority)]; held {
			return true
		}
	}
	return false
}

// hold makes the lane refuse later publishes to a room until the room is released. This keeps the order of the edge's
// messages.
func (s *Shard) hold(l *lane, room string) {
	if l.ofLeader() {
		return
	}
	if l.held == nil {
		l.held = make(map[string]struct{})
	}
	if _, ok := l.held[room]; ok {
		return
	}
	l.held[room] = struct{}{}
	s.put(append(laneKey(keyHold, l.edge), room...), nil)
}

func (s *Shard) release(l *lane, room string) {
	if _, ok := l.held[room]; ok {
		delete(l.held, room)
		s.batch.Delete(append(laneKey(keyHold, l.edge), room...))
	}
}

func (s *Shard) clearHolds(l *lane) {
	if len(l.held) > 0 {
		l.held = nil
		lo := laneKey(keyHold, l.edge)
		s.batch.DeleteRange(lo, machine.PrefixEnd(lo))
	}
}

func laneKey(kind byte, edge uint64) []byte {
	return binary.BigEndian.AppendUint64([]byte{kind}, edge)
}

func (s *Shard) storeLane(b machine.Batch, l *lane) {
	k := append(s.key[:0], keyLane)
	k = binary.BigEndian.AppendUint64(k, l.edge)
	v := appendText(appendText(machine.BeginValue(s.value), l.name), l.region)
	for _, n := range []uint64{uint64(l.ttl), uint64(l.until), l.generation, l.next} {
		v = binary.AppendUvarint(v, n)
	}
	b.Set(k, machine.EndValue(k, v))
	s.key, s.value = k, v
	l.dirty = false
}
