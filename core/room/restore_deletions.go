package room

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// planDeletions queues the deletions and clearings of this shard's names. They come before the retractions, which they make needless.
func (rs *Restore) planDeletions(records []*rpc.RoomDeletion) error {
	s := rs.shard
	var commands []*rpc.Moderate
	var neededLevel uint32
	for _, record := range records {
		// A record has the deletion of a room, and maybe that of its moderation feed.
		for deletion := record; deletion != nil; deletion = deletion.Feed {
			m := &rpc.Moderate{Room: deletion.Room, Action: rpc.ActionDeleteRoom, Repeats: deletion}
			if !s.moderator.deleter.exists(deletion.Room) {
				continue
			}
			if deletion.Cleared {
				m.Action = protocol.Clear
			}
			spec, _ := rpc.ActionOf(m.Action)
			neededLevel = max(neededLevel, spec.Level)

			// Messages from after the deletion stay.
			if r := s.rooms.get(deletion.Room); r != nil && r.log.HasBlocks() {
				firstNewer, err := r.log.Search(func(time, wallMS int64) bool { return !deletion.Covers(time, wallMS) })
				if err != nil {
					return err
				}
				m.Seq = firstNewer
			}
			commands = append(commands, m)
		}
	}
	rs.pendingRemovals = append(commands, rs.pendingRemovals...)

	if s.tx.Err() != nil || len(commands) == 0 || s.tx.Level >= neededLevel {
		return s.tx.Err()
	}

	// The history is from before an upgrade. The records show that the cluster has reached this level since.
	_, err := rs.apply(0 /* afterMS */, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: neededLevel}}})
	return err
}
