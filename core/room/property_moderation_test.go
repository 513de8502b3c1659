package room_test

import (
	"cmp"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// moderated is the observer's simple model of moderation.
type moderated struct {
	sanctions map[string]map[string]*rpc.Sanction // by room, then action and user
	slow      map[string]uint32                   // by room
	by        map[place]uint64                    // seq of the retraction, by the retracted message
	marks     map[place]protocol.RecordMark       // of marked messages only
	level     uint32                              // of the log; purges need level 2
	purges    map[string]map[string]uint64        // seq of the latest purge, by room@epoch and user
	firsts    map[string]uint64                   // oldest message before the entry, by room@epoch
	patterns  *rpc.PatternSanctions
}

// place identifies a message: room@epoch and seq.
type place struct {
	at  string
	seq uint64
}

func newModerated() moderated {
	return moderated{
		sanctions: map[string]map[string]*rpc.Sanction{}, slow: map[string]uint32{},
		by: map[place]uint64{}, marks: map[place]protocol.RecordMark{},
		purges: map[string]map[string]uint64{}, firsts: map[string]uint64{},
	}
}

func (o *moderated) sanctioned(room, user string, rank uint32, now int64) protocol.Code {
	codes := map[string]protocol.Code{"ban": protocol.Banned, "out": protocol.Banned, "mute": protocol.Muted}
	for _, action := range []string{"ban", "out", "mute"} {
		for _, x := range o.patterns.GetSanctions() {
			if x.User == user && x.Action == action && protocol.MatchPattern(x.Rooms, room) {
				return codes[action]
			}
		}
		if x := o.sanctions[room][action+user]; x != nil && rank < x.Rank && (x.UntilMs == 0 || now < over(x)) {
			return codes[action]
		}
	}
	return protocol.OK
}

// authority orders the ranks: member, moderator, owner, operator, back end.
var authority = [...]int{0, 1, 2, 4, 3}

func over(x *rpc.Sanction) int64 { return cmp.Or(x.OverMs, x.UntilMs) }

// moderate compares a result with the model, and updates the model.
func (o *observer) moderate(e *room.Effects, edge bool, m *rpc.Moderate, r *rpc.Result, appended map[string]uint64) error {
	code := protocol.Code(r.Code)
	fault := func(want protocol.Code) error {
		if code == want {
			return nil
		}
		return fmt.Errorf("%v was answered %v, want %s", m, r, want)
	}
	list := o.sanctions[m.Room]
	if list == nil {
		list = map[string]*rpc.Sanction{}
		o.sanctions[m.Room] = list
	}
	for k, x := range list {
		if x.UntilMs != 0 && over(x) <= e.Time {
			delete(list, k)
		}
	}
	backEnd := m.Rank == uint32(rpc.Rank_BACK_END)
	switch {
	case m.Rank == 3 && edge, backEnd && o.level < 3:
		return fault(protocol.BadCommand)
	case m.Rank == 0:
		return fault(protocol.Forbidden)
	case o.level >= 3 && m.Rank < 3 && o.sanctioned(m.Room, m.Actor, m.Rank, e.Time) == protocol.Banned:
		if r.Sanction.GetUser() != m.Actor {
			return fmt.Errorf("%v was answered without the actor's ban: %v", m, r)
		}
		return fault(protocol.Banned)
	case m.Action == "out" && (!backEnd || m.DurationMs == 0):
		return fault(protocol.BadArgument)
	case m.Action == "out" && r.Epoch == 0:
		return fault(protocol.NotFound)
	case m.Action == "retract":
		return o.retract(m, r, appended)
	case m.Action == "purge" && o.level < 2, m.Action == "clear" && o.level < 5:
		return fault(protocol.BadArgument)
	case m.Action == "purge":
		return o.purge(m, r, appended)
	}
	purges := m.Action == "ban" && m.Purge && o.level >= 2
	if purges && r.Epoch != 0 && code == protocol.KeysFull {
		return nil // the user must not be banned then: the comparison of the sanctions shows it
	}
	key := strings.TrimPrefix(m.Action, "un") + m.User
	before := list[key]
	switch m.Action {
	case "slow":
		if code == protocol.Overloaded && o.slow[m.Room] == 0 && m.DurationMs != 0 {
			return nil
		}
		o.slow[m.Room] = uint32(m.DurationMs)
		return fault(protocol.OK)
	case "mute", "ban", "out":
		if before != nil && authority[before.Rank] > authority[m.Rank] {
			return fault(protocol.Forbidden)
		}
		if code == protocol.Overloaded && before == nil {
			return nil
		}
		x := &rpc.Sanction{User: m.User, Action: m.Action, Rank: m.Rank, Actor: m.Actor, Reason: m.Reason}
		if m.DurationMs != 0 {
			x.UntilMs = o.wallMS + int64(m.DurationMs)
			if o.wallMS != e.Time {
				x.OverMs = e.Time + int64(m.DurationMs)
			}
		}
		list[key] = x
	default:
		if before != nil && authority[before.Rank] > authority[m.Rank] {
			return fault(protocol.Forbidden)
		}
		delete(list, key)
	}
	if purges && r.Epoch != 0 && code == protocol.OK {
		return o.purge(m, r, appended)
	}
	return fault(protocol.OK)
}

func (o *observer) purge(m *rpc.Moderate, r *rpc.Result, appended map[string]uint64) error {
	code, at := protocol.Code(r.Code), fmt.Sprintf("%s@%d", m.Room, r.Epoch)
	head := o.heads[at] + appended[at]
	by := o.purges[at][m.User]
	switch {
	case code == protocol.OK && r.Duplicate:
		if by == 0 || by != head || r.Seq != by {
			return fmt.Errorf("with head %d, %v was answered as already done: %v", head, m, r)
		}
	case code == protocol.OK:
		if by != 0 && by == head || r.Seq != head+1 || r.TimeMs != o.wallMS {
			return fmt.Errorf("with head %d, %v was answered %v", head, m, r)
		}
		clicked, self := place{at, m.Seq}, r.Seq
		mark := protocol.RecordMark{Retracts: m.Seq, Purge: m.User}
		if _, gone := o.by[clicked]; gone || m.Seq < max(o.firsts[at], 1) || m.Seq > head || o.marks[clicked].Retracts != 0 {
			mark.Retracts = self
		} else {
			o.by[clicked] = self
		}
		appended[at]++
		o.marks[place{at, self}] = mark
		if o.purges[at] == nil {
			o.purges[at] = map[string]uint64{}
		}
		o.purges[at][m.User] = self
	case code == protocol.NotFound && r.Epoch == 0, code == protocol.KeysFull:
	default:
		return fmt.Errorf("%v was answered %v", m, r)
	}
	return nil
}

func (o *observer) retract(m *rpc.Moderate, r *rpc.Result, appended map[string]uint64) error {
	code, at := protocol.Code(r.Code), fmt.Sprintf("%s@%d", m.Room, r.Epoch)
	target := place{at, m.Seq}
	head := o.heads[at] + appended[at]
	by, known := o.by[target]
	switch {
	case code == protocol.OK && r.Duplicate:
		if !known || r.Seq != by {
			return fmt.Errorf("%v was answered as already retracted: %v", target, r)
		}
	case code == protocol.OK:
		if known || m.Seq == 0 || m.Seq > head || o.marks[target].Retracts != 0 || r.Seq != head+1 || r.TimeMs != o.wallMS {
			return fmt.Errorf("%v must not be retracted, or its result is wrong: %v", target, r)
		}
		appended[at]++
		o.by[target], o.marks[place{at, r.Seq}] = r.Seq, protocol.RecordMark{Retracts: m.Seq}
	case code == protocol.NotFound && r.Epoch == 0,
		code == protocol.Trimmed && m.Seq <= head,
		code == protocol.Future && m.Seq > head,
		code == protocol.BadArgument && (m.Seq == 0 || o.marks[target].Retracts != 0),
		code == protocol.KeysFull && !known:
	default:
		return fmt.Errorf("retraction of %v with head %d: %v", target, head, r)
	}
	return nil
}

// left returns the expected history from first on: the log with tombstones.
func (o *observer) left(at string, first uint64, log []string) string {
	out := []byte(nil)
	for i, record := range log[first-1:] {
		seq := first + uint64(i)
		_, gone := o.by[place{at, seq}]
		var err error
		switch {
		case seq < o.purges[at][string(protocol.RecordSender([]byte(record)))]:
			out, err = protocol.AppendPurged(out, []byte(record))
		case gone:
			out, err = protocol.AppendTombstone(out, []byte(record))
		default:
			out = append(out, record...)
		}
		if err != nil {
			panic(err)
		}
	}
	return string(out)
}

// compareModeration compares the model with the shard.
func (o *observer) compareModeration(r *replica) error {
	for _, name := range roomNames {
		got := r.Moderation(name).Whole()
		if info, ok := r.Info(name); ok && info.Moderation != r.Moderation(name) {
			return fmt.Errorf("the info of room %s has another moderation", name)
		}
		if got.GetSlowModeMs() != o.slow[name] {
			return fmt.Errorf("slow mode of %s is %d, want %d", name, got.GetSlowModeMs(), o.slow[name])
		}
		n := 0
		for _, x := range o.sanctions[name] {
			if x.UntilMs == 0 || over(x) > r.Time() {
				n++
			}
		}
		for _, x := range got.GetSanctions() {
			if !proto.Equal(o.sanctions[name][x.Action+x.User], x) {
				return fmt.Errorf("sanction %v of %s, want %v", x, name, o.sanctions[name])
			}
		}
		if n != len(got.GetSanctions()) {
			return fmt.Errorf("the shard has %d sanctions for %s, want %d", len(got.GetSanctions()), name, n)
		}
	}
	return nil
}
