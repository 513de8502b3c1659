package room

import "github.com/barrage-im/barrage/protocol/rpc"

// A raidCache remembers whether raid mode is on, so that a publish need not read the room's settings. It is valid as
// long as the settings have the same digest.
type raidCache struct {
	digest uint64
	on     bool
}

// inRaid reports whether raid mode applies to a publish. r is nil if the room does not exist yet.
func (pb *publisher) inRaid(r *room, p *rpc.PublishView, digest uint64) bool {
	if digest == 0 || pb.tx.Level < rpc.LevelRaidSlowMode {
		return false
	}
	if r != nil && r.raid.digest == digest {
		return r.raid.on
	}

	on := pb.settings.Get(string(p.Room)).GetSettings().GetRaid()
	if r != nil {
		r.raid = raidCache{digest, on}
	}
	return on
}
