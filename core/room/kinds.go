package room

import (
	"github.com/barrage-im/barrage/core/room/keyspace"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/core/room/outbox"
	"github.com/barrage-im/barrage/core/room/reactions"
)

// A kind says how the keys that begin with one byte are treated. Rows have no field names, so that none can be left out.
type kind struct {
	prefix byte
	load   loadFunc   // how it is read into memory
	split  splitFunc  // which shard gets it in a split
	rebase rebaseFunc // how a restore shifts the log indexes in it
	class  class
}

// A class says how a kind is backed up, restored and verified. A full backup has all kinds.
type class uint8

const (
	// inSettingsBackup kinds are also in a backup of the settings.
	inSettingsBackup class = 1 << iota
	// replaced kinds are restored from a newer backup of the settings, and not with the history. They need no room.
	replaced
	// history kinds count for Counts.History.
	history
	// derived kinds follow from the blocks, and Verify compares them.
	derived

	plain      class = 0
	setting          = inSettingsBackup | replaced
	retraction       = inSettingsBackup | history | derived // a restore repeats them on older history
)

// kinds has a row for every constant of package keyspace, in the order of loading.
var kinds = []kind{
	{keyspace.Clock, loader.clock, toBoth, unchanged, inSettingsBackup},
	{keyspace.Policies, each(loader.policies), toBoth, unchanged, setting},
	{keyspace.Lane, each(loader.lane), toBoth, unchanged, plain},
	{keyspace.Suspended, each(loader.suspended), toParent, unchanged, plain},

	{keyspace.Room, loader.rooms, by(wholeKey), msglog.Rebase, plain},
	{keyspace.Edge, unlessSplit(each(loader.edge)), by(roomPath), rebasePath, plain},
	{keyspace.User, unlessSplit(each(loader.user)), by(roomPath), rebasePath, plain},
	{keyspace.Block, unlessSplit(loader.blocks), by(roomPath), rebasePath, history},
	{keyspace.Tombstone, onDemand, by(roomPath), rebasePath, retraction},
	{keyspace.Purge, onDemand, by(roomPath), rebasePath, retraction},
	{keyspace.Comment, onDemand, by(roomPath), rebasePath, history | derived},

	{keyspace.Sanction, each(loader.sanction), by(shortText), unchanged, setting},
	{keyspace.Slow, each(loader.slowMode), by(wholeKey), unchanged, setting},
	{keyspace.Cooldown, each(loader.cooldown), by(userInRoom), unchanged, plain},
	{keyspace.Patterns, each(loader.patterns), toBoth, unchanged, setting},
	{keyspace.Audit, each(loader.audit), toParent, unchanged, setting},

	{keyspace.Numbers, each(loader.numbers), toBoth, outbox.RebaseNumbers, plain},
	{keyspace.Webhooks, each(loader.webhooks), toBoth, unchanged, plain},
	{keyspace.Cursors, each(loader.cursors), toBoth, outbox.RebaseCursors, plain},
	{keyspace.Event, each(loader.event), outbox.SplitRecord, outbox.RebaseRecord, plain},
	{keyspace.Erasure, each(loader.erasure), toBoth, unchanged, plain},
	{keyspace.Away, each(loader.departure), by(roomPath), rebasePath, plain},
	{keyspace.Origins, onDemand, toBoth, outbox.RebaseOrigins, plain},
	{keyspace.Shifts, onDemand, toBoth, unchanged, plain}, // Restore.Finish rewrites it

	{keyspace.Authors, each(loader.authors), by(wholeKey), unchanged, plain},
	{keyspace.Reactions, each(loader.reactions), by(wholeKey), unchanged, plain},
	{keyspace.Reacted, each(loader.reacted), toBoth, reactions.Rebase, plain},

	{keyspace.Settings, onDemand, by(wholeKey), unchanged, setting},
	{keyspace.Digest, each(loader.digest), by(wholeKey), unchanged, setting},
	{keyspace.Pin, onDemand, by(afterText), unchanged, setting},

	{keyspace.Queue, each(loader.queue), by(wholeKey), unchanged, plain},
	{keyspace.Item, onDemand, by(firstText), unchanged, plain},
	{keyspace.Share, onDemand, by(firstText), unchanged, plain},
	{keyspace.Waiting, onDemand, by(firstText), unchanged, plain},
	{keyspace.Decided, onDemand, by(firstText), unchanged, plain},
	{keyspace.Identity, onDemand, by(firstText), unchanged, plain},
	{keyspace.TextUntil, onDemand, by(afterTwoNumbers), unchanged, plain},
	{keyspace.TextOf, onDemand, by(secondText), unchanged, plain},

	{keyspace.Reshard, each(loader.reshard), toBoth, unchanged, inSettingsBackup}, // Restore.Finish rewrites these two
	{keyspace.EpochShift, onDemand, toBoth, unchanged, inSettingsBackup},
}

// kindOf has the rows by their prefix. A key of an unknown kind survives a restore, but stops a split.
var kindOf = func() (byPrefix [256]kind) {
	for i := range byPrefix {
		byPrefix[i] = kind{split: unknownKind, rebase: unchanged}
	}
	for _, k := range kinds {
		byPrefix[k.prefix] = k
	}
	return byPrefix
}()

// has reports whether the kind of a key is in the class.
func (c class) has(key []byte) bool { return kindOf[key[0]].class&c == c }

// prefixes returns the kinds of the class, in key order.
func (c class) prefixes() (out []byte) {
	for _, k := range kindOf {
		if k.class&c == c {
			out = append(out, k.prefix)
		}
	}
	return out
}
