// Package core is the process that orders, stores and replicates the messages of all rooms. This package reads the
// configuration, finds or founds the cluster, and starts and stops a node. The packages below it do the work.
//
// # Shards
//
// Rooms are spread over shards. A shard is one Raft log and the state machine that the log drives, and a node has replicas
// of all shards, or of those that the layout gives it. Shard 0, control, is on every node, and stores the cluster's own state: nodes, edges, placements, policies, filter
// rules and webhooks. All other shards store rooms.
//
// The state machines are pure: they have no clock, no I/O and no goroutines. The leader writes the time into each
// entry, and an entry's effects are a value that the node acts on afterwards. A room shard never reads control. Its
// leader copies the tables that it needs into the shard's own log, so all replicas see a change at the same position.
//
//	machine   the interface between a log and a state machine
//	room      the state machine of rooms, with a package for each component: msglog, presence, outbox, review and others
//	control   the state machine of the cluster
//	replica   Raft, snapshots and splits, on top of its packages raftlog, store (Pebble) and raftnet
//
// Everything else in a node lives in memory. When a node stops, its edges attach to another one, send their unanswered
// commands again, and subscribe from the last message that they have.
//
// # The path of a message
//
//	edge ── Attach ──► lane ── relay, if another node leads ──► replica ─── quorum ───► room
//	edge ◄── result ── lane ◄──────────────────────────────────────── effects ──────────┤
//	edge ◄─── Feed ─── feed ◄──────────────────────────────────── on every node ────────┤
//	federation ◄─ Follow ─ events ◄────────────────────────────── on the leader ────────┘
//
// An edge is attached to one node, and has a lane of numbered commands to each shard. The leader packs the commands of
// many lanes into one log entry. A publish is acknowledged when a quorum has stored that entry and the leader has
// applied it. If the outcome is unknown, the lane is reset and the edge sends the command again; the room recognises
// the message's key, and stores the message only once.
//
// Each node feeds its edges from its own replicas, so fan-out does not load the leader. A subscription is only a
// cursor: a slow edge falls behind and reads from the store, and is told of a gap if the history has been trimmed.
//
//	lane      commands from edges to the leaders, and their results
//	feed      messages from the nearest replicas to edges
//	events    events from the leaders to the processes that deliver webhooks
//
// # The rest of a node
//
//	api       the gRPC services and who may call them; api.New connects all parts, so start reading there
//	port      the one TLS port for gRPC and Raft; keeps other clusters out
//	members   joining the cluster, removing a node, transferring leadership
//	claim     the rule that no start, join or restore displaces a running member
//	impact    what a change of the policies does to rooms, and whether it needs a confirmation
//	layout    splitting shards and moving replicas; plan decides what the placements need
//	recovery  replacing a shard that has lost its quorum
//	drills    aborting a drill, for an operator or because a quorum is lost
//	directory the leaders and replicas of the shards that this node does not have
//	task      recurring work: the cluster's level, clocks, edges' leases, copies of tables, comparing replicas
//	traffic   whether the leaders respond to what this node forwards
//	health    whether this node can serve edges
//	tracks    reads of tracks: their scheduler slots at the store, and their indexes in memory
//	tracing   the spans of traced messages
//	networks  what edges have learned for their adaptive heartbeats
//	activity  live figures for the console: the edges' reports, and the busiest rooms
//	cmd       the command "barrage core"
//
// These parts, and lane, feed and events, do not know the server. Where one needs another, api.New passes it a
// function. Each has its own state, limits and metrics. They share four packages:
//
//	shards    this node's replicas, and the newest control state
//	peers     calls to other nodes, and proposals to control's leader
//	directory where the leader and the nearest replica of each shard are
//	call      the caller's identity, and the timeouts of calls
//
// # Backups
//
//	backup    the file format; backup/location has files, folders, URLs and encryption; backup/job runs backups and restores
//	restore   makes a new cluster from backups and from the directories of stopped nodes
//	datadir   whose a data directory is, and how its data is replaced safely
//	diskspace how much of a disk must stay free
//
// # Versions
//
// Nodes of two versions run side by side during an upgrade, and all replicas must compute the same state. So a new kind
// of command needs a new level (rpc.Level), and no log contains it until every node understands that level. A replica
// that cannot apply an entry stops; it never skips one.
package core
