package api

import (
	"time"

	"github.com/barrage-im/barrage/protocol/peer/alive"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the service, each with its unit and the reason for the number.
const (
	// handshakeTimeout bounds a TLS handshake. Peers are Barrage processes, with a round trip of at most a few
	// hundred milliseconds.
	handshakeTimeout = 5 * time.Second
	// maxHandshakes bounds concurrent handshakes; further connections wait in the kernel's queue. A handshake costs
	// about 1 ms of CPU time.
	maxHandshakes = 64
	// maxConns bounds accepted connections: of edges, of operators, and one for each peer and shard.
	maxConns = 4096

	// maxMessage bounds a gRPC message, in bytes. Proposals, pages, and the control state with a thousand edges are
	// all below 1 MiB.
	maxMessage = 4 << 20
	// maxHeaders bounds a call's metadata, in bytes. Barrage sends a few hundred.
	maxHeaders = 16 << 10
	// maxStreams bounds the concurrent calls on one connection. A federation process has one for each webhook and queue
	// of the shards that the node leads.
	maxStreams = 4096
	// rpcWindow is the receive window of a stream, in bytes. The window of a connection is four times as large.
	rpcWindow = 1 << 20
	// callTimeout is the default deadline of a call, and also the longest one: a later deadline is shortened.
	callTimeout = 10 * time.Second
	// helloTimeout bounds the wait for a stream's first frame.
	helloTimeout = 5 * time.Second

	// beatEvery is the interval of heartbeats from a core node to its edges. A machine that loses power closes no
	// connection, so the edge notices only the silence, and until then its clients wait.
	beatEvery = time.Second
	// minPing is the shortest interval at which a peer may send pings.
	minPing = 5 * time.Second

	// maxEdges bounds the edges attached to one node.
	maxEdges = 1024
	// maxEdgeBytes bounds an edge's commands without a sent answer, in bytes. At the limit the stream is not read, so
	// the edge's own queues fill up.
	maxEdgeBytes = 16 << 20
	// maxRelayBytes is the same limit for all edges of another node together. It also bounds the proposals that are
	// queued for another node.
	maxRelayBytes = 32 << 20
	// maxProposalCommands bounds the commands of one proposal.
	maxProposalCommands = 4096
	// maxMergedBytes bounds the size of merged proposals in a relay, in bytes. A log entry closes at 64 KiB.
	maxMergedBytes = 64 << 10
	// commandOverhead is the memory that a command needs in addition to its own bytes, including its result.
	commandOverhead = 160
	// maxLanes is the number of lanes per stream above which idle ones are forgotten. The state machine still
	// remembers them.
	maxLanes = 16 << 10

	// resetWaitMin and resetWaitMax bound the time that an edge is asked to wait after a lane has lost its leader.
	resetWaitMin = 50 * time.Millisecond
	resetWaitMax = 200 * time.Millisecond
	// fullWait is the time that an edge is asked to wait when the leader's disk is nearly full.
	fullWait = time.Second

	// maxSubscriptions bounds the rooms of one edge's feed.
	maxSubscriptions = 100_000
	// maxTailBytes and maxTailBlocks bound a room's tail. Cursors that are further behind read from the store.
	maxTailBytes  = 256 << 10
	maxTailBlocks = 512
	// maxTailsBytes bounds the tails of all rooms of one shard together, in bytes. Above this limit, a tail keeps
	// only its newest block.
	maxTailsBytes = 16 << 20
	// feedRound is the number of bytes that a feed sends for one room before it continues with the next room.
	feedRound = 256 << 10
	// maxBlock is the size up to which blocks are merged, in bytes.
	maxBlock = 64 << 10
	// updateEvery is the shortest time between two updates of a room on one feed.
	updateEvery = 250 * time.Millisecond
	// stateEvery is the shortest time between two control states that are sent to one edge. When thousands of edges
	// report new filter rules, the state changes thousands of times.
	stateEvery = 50 * time.Millisecond
	// maxDisconnects bounds the disconnected users in one frame to an edge, which then has at most 500 KB.
	maxDisconnects = 1000
	// maxUpdateUsers bounds the user names in one update; above it, the update has only the counts.
	maxUpdateUsers = 256

	// maxHistoryReads bounds concurrent history reads, so that they do not slow down live messages on the disk. Feeds
	// that are behind and readers of events have separate limits of the same size.
	maxHistoryReads = 4
	// maxPageBytes bounds a history page, in bytes, so that it fits into a client frame.
	maxPageBytes = 768 << 10
	// defaultPage is the page size if the request names none.
	defaultPage = 100
	// maxRoomPage bounds the rooms of one list page.
	maxRoomPage = 500

	// maxOpenEvents bounds the messages with events that a reader has not acknowledged. So delivery does not wait for a
	// round trip between regions after every message.
	maxOpenEvents = 4
	// takeOverAfter is how long a reader of events may acknowledge nothing before another one replaces it.
	takeOverAfter = 10 * time.Second
	// cursorsEvery is the shortest time between two log entries with the cursors of webhooks.
	cursorsEvery = time.Second

	// maxPushes bounds the concurrent filter pushes through this node. Each keeps up to control.MaxBundle in memory.
	maxPushes = 2
	// pushTimeout bounds one push: 64 chunks, each committed across regions, over an operator's slow connection.
	pushTimeout = time.Minute
	// maxFetches bounds the edges that fetch a bundle at the same time; further ones wait. Each fetch keeps one chunk
	// in memory (control.MaxChunk).
	maxFetches = 64

	// minTTL and maxTTL bound an edge's lease. defaultTTL is for edges that request none.
	minTTL     = 3 * time.Second
	maxTTL     = time.Minute
	defaultTTL = 15 * time.Second

	// maxReason bounds an operator's reason for a decision, and maxActor an actor in the audit log, in bytes. control
	// has the same limits.
	maxReason = 256
	maxActor  = 256

	// levelNotice is how far in advance a new level is shown to operators as used. A rollback replaces its last
	// node within minutes, so it finishes before the level rises.
	levelNotice = 10 * time.Minute

	// dutyEvery is how often a leader checks its duties when nothing has changed.
	dutyEvery = time.Second
	// clockEvery is how often the nodes compare their clocks. clockSoon is used instead while this node does not know
	// a shard's time.
	clockEvery = 4 * time.Second
	clockSoon  = time.Second
	// If all nodes were down, the shards' time is set from the clocks of a majority. clockAgree is the largest
	// difference between these clocks, and clockSettle is how long they must have agreed. So a time server that is
	// wrong for a moment has no effect.
	clockAgree  = 2 * time.Second
	clockSettle = 5 * time.Minute
	// retryPause is the wait before the next request to control's leader.
	retryPause = 100 * time.Millisecond
	// maxNetworks bounds the known classes of client networks, at about 100 bytes each. maxNetworkShare bounds the
	// classes in one message.
	maxNetworks     = 20_000
	maxNetworkShare = rpc.MaxHeartbeatShare
	// networksEvery is the shortest interval at which the other nodes are informed. The longest one is twice as long.
	networksEvery = 30 * time.Second

	// statusTimeout bounds the wait for another node's status.
	statusTimeout = 2 * time.Second
	// transferPause is the wait between two attempts to transfer a shard's leadership.
	transferPause = 50 * time.Millisecond
	// memberTimeout bounds one change of a shard's members.
	memberTimeout = 10 * time.Second
	// joinTimeout bounds one attempt to join, all shards together.
	joinTimeout = 30 * time.Second
	// maxSeeds bounds the addresses that one attempt to join tries.
	maxSeeds = 16
)

// silence finds dead peers within 15 s. Raft notices a lost leader much earlier.
var silence = alive.Limits{Quiet: 10 * time.Second, Wait: 5 * time.Second}
