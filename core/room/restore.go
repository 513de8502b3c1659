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
	// AcrossFork says that those settings may not continue the history, so their seqs may stand for other messages.
	AcrossFork bool
	// LastSplit is the newest split of the routes that has made the shard or taken names from it; nil: none.
	LastSplit *rpc.Cut
	// Control is the state of the running cluster that the shard will join; nil if the whole cluster is restored.
	Control *rpc.ControlState
	// Policies are those of the restored cluster. They replace an older copy in the shard.
	Policies *rpc.Policies
	// ResumeMS is the wall-clock time at which the shard resumes. If it is before the history's, no time passes.
	ResumeMS int64
	// NowMS is the present wall-clock time, which may be later.
	NowMS int64

	// Tables are the shard's copies of control's tables. Finish sets them.
	Tables *rpc.ControlState
	// Repeated counts the retractions, purges and clearings that Finish has added to the history.
	Repeated int
	// Deleted counts the deletions of rooms that Finish has repeated.
	Deleted int

	// The total amounts by which earlier restores have shifted the epochs in each source. They differ if the cluster was
	// restored between the backup of the history and that of the settings.
	historyShift, settingsShift uint64

	// clock has the time of the newest source.
	clock txn.Tx

	shard           *Shard
	pendingRemovals []*rpc.Moderate // deletions, retractions and purges that the history lacks
}

// AddHistory restores one key-value entry of a full backup. All rooms get new epochs, because clients may have read
// beyond the end of the backup, and those seqs will be used again.
func (rs *Restore) AddHistory(key, value []byte) error {
	if err := rs.noteClock(key, value); err != nil {
		return err
	}

	replacedLater := rs.NewerSettings && setting.has(key) || key[0] == keyspace.Split
	if replacedLater {
		return nil
	}
	if key[0] == keyspace.EpochShift {
		return readUvarint(key, value, &rs.historyShift)
	}

	key, value, err := rebase(key, value, rs.Index-rs.OldIndex)
	if err != nil {
		return err
	}
	return rs.Store.Put(key, value)
}

// AddSetting takes a key-value entry of a backup of the settings. The history, if there is one, must have been committed.
func (rs *Restore) AddSetting(key, value []byte) error {
	if err := rs.noteClock(key, value); err != nil {
		return err
	}

	switch kind := key[0]; {
	case setting.has(key), kind == keyspace.Clock && rs.OldIndex == 0:
		return rs.Store.Put(key, value)
	case kind == keyspace.EpochShift:
		return readUvarint(key, value, &rs.settingsShift)
	case retraction.has(key), kind == keyspace.Floor:
		return rs.noteRetraction(key, value)
	}
	return nil
}

func readUvarint(key, value []byte, into *uint64) error {
	content, err := machine.OpenValue(key, value)
	*into, _ = binary.Uvarint(content)
	return err
}

// epochShift returns by how much the epochs are shifted after this restore.
func (rs *Restore) epochShift() uint64 { return rs.historyShift + rs.Index - rs.OldIndex }

// noteRetraction keeps a retraction, a purge or a floor if the history has its room, but not the retraction itself.
func (rs *Restore) noteRetraction(key, value []byte) error {
	// Convert the epoch in the key to the one that the room has in the restored history.
	key, value, err := rebase(key, value, rs.epochShift()-rs.settingsShift)
	if err != nil {
		return err
	}
	if known, _, err := rs.Store.Get(key); err != nil || slices.Equal(known, value) {
		return err
	}

	epoch, name, rest, _ := keyspace.ParsePath(key[1:])
	if key[0] == keyspace.Purge && string(rest) == protocol.PurgeAll {
		return nil // a deletion is repeated from control's record, which has its time
	}

	roomKey := append([]byte{keyspace.Room}, name...)
	stored, ok, err := rs.Store.Get(roomKey)
	if err != nil || !ok {
		return err
	}
	l, err := msglog.Open(roomKey, stored)
	if err != nil || l.Epoch() != epoch {
		return err
	}

	switch {
	case key[0] == keyspace.Purge:
		rs.pendingRemovals = append(rs.pendingRemovals, &rpc.Moderate{Room: l.Name(), Action: protocol.Purge, User: string(rest)})
	case rs.AcrossFork: // the others name a seq
	case key[0] == keyspace.Floor:
		// The history ends before the notice, so all of it was hidden.
		rs.pendingRemovals = append(rs.pendingRemovals, &rpc.Moderate{Room: l.Name(), Action: protocol.Clear})
	case len(rest) == 8:
		rs.pendingRemovals = append(rs.pendingRemovals, &rpc.Moderate{Room: l.Name(), Action: protocol.Retract, Seq: binary.BigEndian.Uint64(rest)})
	}
	return nil
}

// Finish loads the committed store as a node will, and brings it up to date: members leave until their edges report them
// again, and what was retracted, erased or deleted later is removed here too.
// An erasure without a time covers all messages.
func (rs *Restore) Finish(erasures []*rpc.Erasure, deletions []*rpc.RoomDeletion) error {
	rs.shard = New(rs.ID)
	if err := rs.resetSplit(); err != nil {
		return err
	}
	if err := rs.shard.Verify(rs.Store); err != nil {
		return err
	}
	if err := rs.shard.Load(rs.Store); err != nil {
		return err
	}
	rs.shard.tx.Restoring = true

	planDeletions := func() error { return rs.planDeletions(deletions) }
	steps := []func() error{
		rs.readTables,
		rs.storeShifts,
		rs.adoptTables,
		rs.skipItemIDs,
		rs.endLeases,
		rs.checkPins,
		planDeletions,
		rs.allowRemovals,
		rs.applyRemovals,
	}
	for _, step := range steps {
		if err := step(); err != nil {
			return err
		}
	}

	if err := rs.erase(erasures); err != nil {
		return err
	}
	return rs.resume()
}

// resetSplit replaces the old decision, which may be about a split whose id the new cluster will use again.
func (rs *Restore) resetSplit() error {
	if rs.LastSplit == nil {
		return nil
	}
	decided, err := proto.Marshal(&rpc.CutShard{Cut: rs.LastSplit})
	if err != nil {
		return err
	}
	storeSplit(rs.Store, rs.LastSplit.GetId(), decided)
	return rs.Store.Commit()
}

func (rs *Restore) readTables() error {
	t := &rpc.ControlState{Policies: &rpc.Policies{}, Sanctions: &rpc.PatternSanctions{}, Webhooks: &rpc.Webhooks{}}
	rs.Tables = t
	read := func(kind byte, table proto.Message) error {
		return keyspace.Scan(rs.Store, kind, func(key, value []byte) error {
			content, err := machine.OpenValue(key, value)
			return cmp.Or(err, proto.Unmarshal(content, table))
		})
	}
	return errors.Join(read(keyspace.Policies, t.Policies), read(keyspace.Patterns, t.Sanctions), read(keyspace.Webhooks, t.Webhooks))
}

// adoptTables gives the shard the level and the tables of the running cluster. If that waited for its first leader, an
// old retention could delete messages first, and banned users could publish.
func (rs *Restore) adoptTables() error {
	cluster := rs.Control
	old := rs.Tables
	if cluster == nil {
		return nil
	}

	for _, table := range []struct {
		current, old uint64 // versions
		command      *rpc.Command
	}{
		{uint64(cluster.GetLevel()), uint64(rs.shard.Level()), &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: cluster.GetLevel()}}}},
		{cluster.GetPolicies().GetVersion(), old.Policies.Version, &rpc.Command{Op: &rpc.Command_Policies{Policies: cluster.GetPolicies()}}},
		{cluster.GetSanctions().GetVersion(), old.Sanctions.Version, &rpc.Command{Op: &rpc.Command_PatternSanctions{PatternSanctions: cluster.GetSanctions()}}},
		{cluster.GetWebhooks().GetVersion(), old.Webhooks.Version, &rpc.Command{Op: &rpc.Command_Webhooks{Webhooks: cluster.GetWebhooks()}}},
	} {
		if table.old > table.current {
			return errors.New("the source has newer settings than the cluster, which was restored from older data: use a backup from after that restore")
		}
		if table.old == table.current {
			continue
		}

		res, err := rs.apply(0 /* afterMS */, table.command)
		if err != nil || res.GetCode() != 0 {
			return cmp.Or(err, fmt.Errorf("copy the cluster's settings: %s", protocol.Code(res.GetCode())))
		}
	}
	return nil
}

func (rs *Restore) storeShifts() error {
	rs.shard.tx.Batch = rs.Store
	rs.shard.tx.Put([]byte{keyspace.EpochShift}, keyspace.Uvarints(rs.epochShift()))
	if err := rs.shard.outbox.StoreShift(rs.Index - rs.OldIndex); err != nil {
		return err
	}
	return rs.Store.Commit()
}

// skipItemIDs keeps the review queues from reusing the ids of items that the source lacks. Moderators' pages and back
// ends still have those. A shard makes less than one change of its queues a millisecond on average, so no earlier id has
// reached the present time.
func (rs *Restore) skipItemIDs() error {
	if rs.shard.Level() < rpc.LevelSettings {
		return nil
	}

	rs.shard.tx.Batch = rs.Store
	rs.shard.moderator.reviews.SkipIDs(uint64(rs.NowMS))
	return rs.Store.Commit()
}

// endLeases makes the edges report all members anew. Otherwise users who have left since would stay for ever.
func (rs *Restore) endLeases() error {
	if rs.shard.lanes.Len() == 0 {
		return nil
	}
	rs.shard.lanes.RevokeAll()
	_, err := rs.apply(0 /* afterMS */, &rpc.Command{Op: &rpc.Command_Tick{Tick: &rpc.Tick{}}})
	return err
}

// applyRemovals applies the commands in pendingRemovals, and empties that list.
func (rs *Restore) applyRemovals() error {
	for wait := uint64(0); len(rs.pendingRemovals) > 0; {
		m := rs.pendingRemovals[0]
		if m.Action == protocol.Purge && rs.shard.Level() < rpc.LevelPurge {
			return fmt.Errorf("data of level 1 cannot erase user %q: restore without the list and without newer settings, and use barrage room erase once the level has risen", m.User)
		}

		m.Actor = txn.RestoreActor
		m.Rank = uint32(rpc.Rank_OPERATOR)
		m.Cut = rs.shard.LastSplit()
		res, err := rs.apply(wait, &rpc.Command{Op: &rpc.Command_Moderate{Moderate: m}})
		switch code := protocol.Code(res.GetCode()); {
		case err != nil:
			return err
		case code == protocol.KeysFull:
			// Advance the shard's time until a key has expired, and try again.
			wait = res.RetryAfterMs + 1
			continue
		case code == protocol.OK && (m.Repeats != nil || m.Action == protocol.Clear):
			rs.countRepeat(m, res)
		case code == protocol.OK && m.Configure != nil:
			// A removed pin is no repeated removal.
		case code == protocol.OK:
			rs.Repeated++
		case code == protocol.NotFound, code == protocol.Trimmed, code == protocol.Future, code == protocol.BadArgument:
			// The history lacks the message, or has a retraction at its seq.
		default:
			return fmt.Errorf("%s in room %s: %s", m.Action, m.Room, code)
		}

		rs.pendingRemovals = rs.pendingRemovals[1:]
		wait = 0
	}
	return nil
}

// countRepeat counts a deletion or a clearing, if it has changed a room.
func (rs *Restore) countRepeat(m *rpc.Moderate, res *rpc.Result) {
	switch {
	case res.Duplicate || protocol.IsFeed(m.Room):
	case m.Action == protocol.Clear:
		rs.Repeated++
	default:
		rs.Deleted++
	}
}

// erase purges the users in the rooms that show a message from before their erasure, and erases their names in events.
func (rs *Restore) erase(erasures []*rpc.Erasure) error {
	s := rs.shard
	byUser := map[string][]*rpc.Erasure{}
	for _, e := range erasures {
		byUser[e.User] = append(byUser[e.User], e)
		s.tx.ErasedAtMS = e.TimeMs

		// Webhook events are kept for at most MaxEventAgeMS, so none of them is from before an older erasure.
		eventsMayHaveName := s.outbox.Enabled() && (e.TimeMs == 0 || e.TimeMs >= s.tx.WallTimeMS()-int64(rpc.MaxEventAgeMS))
		needsErasure := eventsMayHaveName || s.moderator.deleter.hasCopiesBefore(e) || s.sanctions.HasName(e.User, e.Rooms)
		if s.tx.Level < rpc.LevelEraseName || !needsErasure {
			continue
		}

		res, err := rs.apply(0 /* afterMS */, &rpc.Command{Op: &rpc.Command_EraseName{EraseName: &rpc.EraseName{User: e.User, Rooms: e.Rooms, Cut: s.LastSplit()}}})
		if code := protocol.Code(res.GetCode()); err != nil || code != protocol.OK {
			return cmp.Or(err, fmt.Errorf("erase the name of user %q in events: %s", e.User, code))
		}
	}
	if len(byUser) == 0 {
		return nil
	}

	// Queue one purge for each pair of room and user that still has a message.
	queued := map[[2]string]bool{}
	err := msglog.EachSender(rs.Store, func(name string, seq uint64, wallMS int64, sender []byte) {
		covers := func(e *rpc.Erasure) bool {
			about, known := outbox.AboutRoom(name)
			beforeErasure := e.TimeMs == 0 || wallMS <= e.TimeMs
			return beforeErasure && (!known || protocol.MatchPattern(e.Rooms, about) || protocol.MatchPattern(e.Rooms, name))
		}
		if !slices.ContainsFunc(byUser[string(sender)], covers) {
			return
		}

		r := s.rooms.get(name) // Verify has found the room
		user := string(sender)
		if !queued[[2]string{name, user}] && seq > max(r.log.PurgedBy(user), r.log.PurgedBy(protocol.PurgeAll)) {
			queued[[2]string{name, user}] = true
			rs.pendingRemovals = append(rs.pendingRemovals, &rpc.Moderate{Room: name, Action: protocol.Purge, User: user, Erasure: true})
		}
	})
	if err = cmp.Or(err, s.tx.Err()); err != nil {
		return err
	}
	return rs.applyRemovals()
}

// apply applies a command as the leader's, afterMS after the last entry.
func (rs *Restore) apply(afterMS uint64, cmd *rpc.Command) (*rpc.Result, error) {
	encoded, err := proto.Marshal(cmd)
	if err != nil {
		return nil, err
	}

	entry := AppendEntry(nil, rs.shard.Time()+int64(afterMS), AppendEdgeBatch(nil, 0, 0, 1, rpc.PackCommands(encoded)))
	effects, err := rs.shard.Apply(rs.Index, entry, rs.Store)
	if err != nil {
		return nil, err
	}
	return effects.(*Effects).EdgeBatches[0].Results[0], rs.Store.Commit()
}
