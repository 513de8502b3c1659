package room

import (
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/settings"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// planUnpins queues the removal of each pin from across a fork whose seq is another message in the history. A moderator
// who retracted the pinned message would otherwise hit that other one.
func (rs *Restore) planUnpins() error {
	if !rs.AcrossFork {
		return nil
	}

	return keyspace.Scan(rs.Store, keyspace.Settings, func(key, _ []byte) error {
		name := string(key[1:])
		stored, err := settings.Read(rs.Store, name)
		pin := stored.GetSettings().GetPinned()
		r := rs.shard.rooms.get(name)
		if err != nil || pin == nil || r == nil || r.log.Created != stored.GetPinnedIn() {
			return err
		}

		info, _ := rs.shard.Info(name)
		message, missing := msglog.ReadMessage(rs.Store, info.View, pin.GetSeq(), pin.GetTimeMs())
		if missing == nil && (message.GetTimeMs() != pin.GetTimeMs() || message.GetSender() != pin.GetSender()) {
			unpin := &rpc.Moderate{Room: name, Action: rpc.ActionConfigure, Configure: &wire.Configure{Clear: []string{"pinned"}}}
			rs.pendingRemovals = append(rs.pendingRemovals, unpin)
		}
		return nil
	})
}
