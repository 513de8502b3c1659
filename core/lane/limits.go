package lane

import "time"

const (
	// maxEdges bounds the edges attached to one node.
	maxEdges = 1024
	// maxEdgeBytes bounds an edge's commands without a sent response, in bytes. At the limit the stream is not read, so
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
	// maxLanes is the number of lanes per stream above which idle ones expire. The state machine still
	// remembers them.
	maxLanes = 16 << 10
	// idleLaneTTL is how long a relay remembers a lane without proposals. An edge that still runs renews its lease sooner.
	idleLaneTTL = 10 * time.Minute
	// resetWaitMin and resetWaitMax bound the time that an edge is asked to wait after a lane has lost its leader.
	resetWaitMin = 50 * time.Millisecond
	resetWaitMax = 200 * time.Millisecond
	// fullWait is the time that an edge is asked to wait when the leader's disk is nearly full.
	fullWait = time.Second
)
