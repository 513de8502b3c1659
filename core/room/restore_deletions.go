package room

import "github.com/barrage-im/barrage/protocol/rpc"

// planDeletions queues the deletions of this shard's names. They come before the retractions, which they make needless.
func (x *Restore) planDeletions(records []*rpc.RoomDeletion) error {
	s := x.shard
	var commands []*rpc.Moderate
	for _, record := range records {
		for d := record; d != nil; d = d.Feed {
			m := &rpc.Moderate{Room: d.Room, Action: rpc.ActionDeleteRoom, Repeats: d}
			if !s.moderator.deleter.exists(d.Room) {
				continue
			}
			if r := s.rooms.get(d.Room); r != nil && r.log.HasBlocks() {
				firstNewer, err := r.log.Search(func(time, day int64) bool { return !d.Covers(time, day) })
				if err != nil {
					return err
				}
				m.Seq = firstNewer
			}
			commands = append(commands, m)
		}
	}
	x.later = append(commands, x.later...)
	if s.tx.Err() != nil || len(commands) == 0 || s.tx.Level >= rpc.LevelDeleteRoom {
		return s.tx.Err()
	}
	// The history is from before an upgrade. The records show that the cluster has reached this level since.
	_, err := x.apply(0, &rpc.Command{Op: &rpc.Command_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: rpc.LevelDeleteRoom}}})
	return err
}
