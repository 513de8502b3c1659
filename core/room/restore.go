package room

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Restore fills the store of a new cluster's shard from an old one. Call AddHistory, then AddSetting if
// the settings are newer, and then Finish.
type Restore struct {
	ID       uint32
	Store    machine.Store
	Index    uint64 // at which the new log begins
	OldIndex uint64 // of the history; 0: there is none
	// NewerSettings says that the settings come from AddSetting, and not with the history.
	NewerSettings bool
	// LastReshard is the newest reshard of the routes that has made the shard or taken names from it; nil: none.
	LastReshard *rpc.Cut
	// Control is the state of the running cluster that the shard will join; nil if the whole cluster is restored.
	Control *rpc.ControlState
	// Policies are those of the restored cluster. They replace an older copy in the shard.
	Policies *rpc.Policies
	// ResumeMS is the time of day at which the shard resumes. If it is before the history's, no time passes.
	ResumeMS int64

	// Tables are the shard's copies of control's tables. Finish sets them.
	Tables *rpc.ControlState
	// Repeated counts the retractions and purges that Finish has added to the history.
	Repeated int
	// Deleted counts the deletions of rooms that Finish has repeated.
	Deleted int

	// By how much earlier restores have shifted the epochs. These differ if one lies between the two sources.
	historyShift, settingsShift uint64

	// clock has the time of the newest source.
	clock txn.Tx

	shard *Shard
	later []*rpc.Moderate // deletions, retractions and purges that the history lacks
}

// AddHistory takes a key-value entry of a whole state. All rooms get new epochs, because clients may have read further.
func (x *Restore) AddHistory(key, value []byte) error {
	if err := x.noteClock(key, value); err != nil {
		return err
	}

	if x.NewerSettings && setting.has(key) || key[0] == keyspace.Reshard {
		return nil
	}
	if key[0] == keyspace.EpochShift {
		return readUvarint(key, value, &x.historyShift)
	}
	key, value, err := rebase(key, value, x.Index-x.OldIndex)
	if err != nil {
		return err
	}
	return x.Store.Put(key, value)
}

// AddSetting takes a key-value entry of a backup of the settings. The history, if there is one, must have been committed.
func (x *Restore) AddSetting(key, value []byte) error {
	if err := x.noteClock(key, value); err != nil {
		return err
	}

	switch kind := key[0]; {
	case setting.has(key), kind == keyspace.Clock && x.OldIndex == 0:
		return x.Store.Put(key, value)
	case kind == keyspace.EpochShift:
		return readUvarint(key, value, &x.settingsShift)
	case retraction.has(key):
		return x.noteRetraction(key, value)
	}
	return nil
}

func readUvarint(key, value []byte, into *uint64) error {
	content, err := machine.OpenValue(key, value)
	*into, _ = binary.Uvarint(content)
	return err
}

// epochShift returns by how much the epochs are shifted after this restore.
func (x *Restore) epochShift() uint64 { return x.historyShift + x.Index - x.OldIndex }

// noteRetraction keeps a retraction or a purge if the history has its room, but not the retraction itself.
func (x *Restore) noteRetraction(key, value []byte) error {
	key, value, err := rebase(key, value, x.epochShift()-x.settingsShift)
	if err != nil {
		return err
	}
	if known, _, err := x.Store.Get(key); err != nil || slices.Equal(known, value) {
		return err
	}
	epoch, name, rest, _ := keyspace.ParsePath(key[1:])
	if key[0] == keyspace.Purge && string(rest) == protocol.PurgeAll {
		return nil // a deletion is repeated from control's record, which has its time
	}
	roomKey := append([]byte{keyspace.Room}, name...)
	stored, ok, err := x.Store.Get(roomKey)
	if err != nil || !ok {
		return err
	}
	l, err := msglog.Open(roomKey, stored)
	if err != nil || l.Epoch() != epoch {
		return err
	}
	if key[0] == keyspace.Purge {
		x.later = append(x.later, &rpc.Moderate{Room: l.Name(), Action: protocol.Purge, User: string(rest)})
	} else if len(rest) == 8 {
		x.later = append(x.later, &rpc.Moderate{Room: l.Name(), Action: protocol.Retract, Seq: binary.BigEndian.Uint64(rest)})
	}
	return nil
}

// Finish loads the committed store as a node will, and brings it up to date: members leave until their edges report them
// again, and what was retracted, erased or deleted later is removed here too.
// An erasure without a time covers all messages.
func (x *Restore) Finish(erasures []*rpc.Erasure, deletions []*rpc.RoomDeletion) error {
	x.shard = New(x.ID)
	if err := x.resetReshard(); err != nil {
		return err
	}
	if err := x.shard.Verify(x.Store); err != nil {
		return err
	}
	if err := x.shard.Load(x.Store); err != nil {
		return err
	}
	planDeletions := func() error { return x.planDeletions(deletions) }
	for _, step := range []func() error{x.readTables, x.storeShifts, x.adoptTables, x.endLeases, planDeletions, x.retractLater} {
		if err := step(); err != nil {
			return err
		}
	}
	if err := x.erase(erasures); err != nil {
		return err
	}
	return x.resume()
}

// resetReshard replaces the old decision, which may be about a reshard whose id the new cluster will use again.
func (x *Restore) resetReshard() error {
	if x.LastReshard == nil {
		return nil
	}
	decided, err := proto.Marshal(&rpc.CutShard{Cut: x.LastReshard})
	if err != nil {
		return err
	}
	storeReshard(x.Store, x.LastReshard.GetId(), decided)
	return x.Store.Commit()
}

func (x *Restore) readTables() error {
	t := &rpc.ControlState{Policies: &rpc.Policies{}, Sanctions: &rpc.PatternSanctions{}, Webhooks: &rpc.Webhooks{}}
	x.Tables = t
	read := func(kind byte, table proto.Message) error {
		return keyspace.Scan(x.Store, kind, func(key, value []byte) error {
			content, err := machine.OpenValue(key, value)
			return cmp.Or(err, proto.Unmarshal(content, table))
		})
	}
	return errors.Join(read(keyspace.Policies, t.Policies), read(keyspace.Patterns, t.Sanctions), read(keyspace.Webhooks, t.Webhooks))
}

// adoptTables gives the shard the level and the tables of the running cluster. If that waited for its first leader, an
// old retention could delete messages first, and banned users could publish.
func (x *Restore) adoptTables() error {
	now, old := x.Control, x.Tables
	if now == nil {
		return nil
	}
	for _, table := range []struct {
		now, old uint64
		command  *rpc.Command
	}{
		{uint64(now.GetLevel()), uint64(x.shard.Level()), &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: now.GetLevel()}}}},
		{now.GetPolicies().GetVersion(), old.Policies.Version, &rpc.Command{Op: &rpc.Command_Policies{Policies: now.GetPolicies()}}},
		{now.GetSanctions().GetVersion(), old.Sanctions.Version, &rpc.Command{Op: &rpc.Command_PatternSanctions{PatternSanctions: now.GetSanctions()}}},
		{now.GetWebhooks().GetVersion(), old.Webhooks.Version, &rpc.Command{Op: &rpc.Command_Webhooks{Webhooks: now.GetWebhooks()}}},
	} {
		if table.old > table.now {
			return errors.New("the source has newer settings than the cluster, which was restored from older data: use a backup from after that restore")
		}
		if table.old == table.now {
			continue
		}
		if res, err := x.apply(0, table.command); err != nil || res.GetCode() != 0 {
			return cmp.Or(err, fmt.Errorf("copy the cluster's settings: %s", protocol.Code(res.GetCode())))
		}
	}
	return nil
}

func (x *Restore) storeShifts() error {
	x.shard.tx.Batch = x.Store
	x.shard.tx.Put([]byte{keyspace.EpochShift}, keyspace.Uvarints(x.epochShift()))
	if err := x.shard.outbox.StoreShift(x.Index - x.OldIndex); err != nil {
		return err
	}
	return x.Store.Commit()
}

// endLeases makes the edges report all members anew. Otherwise users who have left since would stay for ever.
func (x *Restore) endLeases() error {
	if x.shard.lanes.Len() == 0 {
		return nil
	}
	x.shard.lanes.RevokeAll()
	_, err := x.apply(0, &rpc.Command{Op: &rpc.Command_Tick{Tick: &rpc.Tick{}}})
	return err
}

func (x *Restore) retractLater() error {
	for wait := uint64(0); len(x.later) > 0; {
		m := x.later[0]
		if m.Action == protocol.Purge && x.shard.Level() < rpc.LevelPurge {
			return fmt.Errorf("data of level 1 cannot erase user %q: restore without the list and without newer settings, and use barrage room erase once the level has risen", m.User)
		}
		m.Actor, m.Rank, m.Cut = txn.RestoreActor, uint32(rpc.Rank_OPERATOR), x.shard.LastReshard()
		res, err := x.apply(wait, &rpc.Command{Op: &rpc.Command_Moderate{Moderate: m}})
		switch code := protocol.Code(res.GetCode()); {
		case err != nil:
			return err
		case code == protocol.KeysFull:
			wait = res.RetryAfterMs + 1
			continue
		case code == protocol.OK && m.Repeats != nil:
			if !res.Duplicate && !protocol.IsFeed(m.Room) {
				x.Deleted++
			}
		case code == protocol.OK:
			x.Repeated++
		case code == protocol.NotFound, code == protocol.Trimmed, code == protocol.Future, code == protocol.BadArgument:
			// The history lacks the message, or has a retraction at its seq.
		default:
			return fmt.Errorf("%s in room %s: %s", m.Action, m.Room, code)
		}
		x.later, wait = x.later[1:], 0
	}
	return nil
}

// erase purges the users in the rooms that show a message from before their erasure, and erases their names in events.
func (x *Restore) erase(erasures []*rpc.Erasure) error {
	s, byUser := x.shard, map[string][]*rpc.Erasure{}
	for _, e := range erasures {
		byUser[e.User] = append(byUser[e.User], e)
		hasNames := s.outbox.Enabled() && (e.TimeMs == 0 || e.TimeMs >= s.tx.Day()-int64(rpc.MaxEventAgeMS))
		if s.tx.Level < rpc.LevelEraseName || !hasNames && !s.moderator.deleter.hasCopiesBefore(e) {
			continue
		}
		res, err := x.apply(0, &rpc.Command{Op: &rpc.Command_EraseName{EraseName: &rpc.EraseName{User: e.User, Rooms: e.Rooms, Cut: s.LastReshard()}}})
		if code := protocol.Code(res.GetCode()); err != nil || code != protocol.OK {
			return cmp.Or(err, fmt.Errorf("erase the name of user %q in events: %s", e.User, code))
		}
	}
	if len(byUser) == 0 {
		return nil
	}
	found := map[[2]string]bool{}
	err := msglog.EachSender(x.Store, func(name string, seq uint64, day int64, sender []byte) {
		covers := func(e *rpc.Erasure) bool {
			about, known := outbox.AboutRoom(name)
			return (e.TimeMs == 0 || day <= e.TimeMs) && (!known || protocol.MatchPattern(e.Rooms, about) || protocol.MatchPattern(e.Rooms, name))
		}
		if !slices.ContainsFunc(byUser[string(sender)], covers) {
			return
		}
		r, user := s.rooms.get(name), string(sender) // Verify has found the room
		if !found[[2]string{name, user}] && seq > max(r.log.PurgedBy(user), r.log.Cleared()) {
			found[[2]string{name, user}] = true
			x.later = append(x.later, &rpc.Moderate{Room: name, Action: protocol.Purge, User: user, Erasure: true})
		}
	})
	if err = cmp.Or(err, s.tx.Err()); err != nil {
		return err
	}
	return x.retractLater()
}

// apply applies a command as the leader's, afterMS after the last entry.
func (x *Restore) apply(afterMS uint64, cmd *rpc.Command) (*rpc.Result, error) {
	encoded, err := proto.Marshal(cmd)
	if err != nil {
		return nil, err
	}
	entry := AppendEntry(nil, x.shard.Time()+int64(afterMS), AppendSection(nil, 0, 0, 1, rpc.PackCommands(encoded)))
	effects, err := x.shard.Apply(x.Index, entry, x.Store)
	if err != nil {
		return nil, err
	}
	return effects.(*Effects).Sections[0].Results[0], x.Store.Commit()
}
