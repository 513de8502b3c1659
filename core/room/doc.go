// Package room is the pure state machine of one shard. It uses no clock, goroutines, locks or randomness, and reads
// nothing but what it has stored. The time is in the log entries, and the same entries produce the same bytes on every node.
//
// # Components
//
// Each subpackage owns a part of the state, in memory and in the store. None imports this package, and a txn.Tx is
// enough to test one.
//
//	msglog     messages, their keys, retractions, retention and history
//	track      the index of comments by position
//	authors    the ranks of the owners and services that have written in a room
//	presence   the members of a room
//	outbox     events for webhooks
//	sanction   mutes, bans, and the slow mode of a room
//	slowmode   the cooldowns of users
//	settings   room settings and pinned messages
//	review     queues of held and reported messages
//	audit      the audit log
//	reactions  totals of reactions
//	policy     room policies and publish rates
//	lanes      the order and the leases of edges
//
// # Applying an entry
//
// Shard decodes an entry, lets each component expire what is due, and dispatches the commands. A command for one
// component goes directly to it. Others go to a handler, which has only the components that it needs: publisher,
// membership, moderator or splitter. A handler touches each room that it changes. At the end of the entry, the registry
// maintains the touched rooms, and reports their changes in Effects.
//
// Sanctions, settings and review queues belong to a name, and outlast its room. They report changes to the notifier,
// which passes them on to the room and the outbox.
//
// # The store
//
// Package keyspace documents the keys. The table in kinds.go says how each kind is loaded, verified, split, backed up and
// restored.
package room
