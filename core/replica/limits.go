package replica

import (
	"time"

	"github.com/barrage-im/barrage/core/replica/raftnet"
	"github.com/barrage-im/barrage/core/replica/store"
)

// Limits, each with its unit and the reason for the number.
const (
	// entryBytes is the size at which a log entry is closed; its last batch may exceed it. With 256 messages of 128
	// bytes in one entry, a message costs 1/24 of what it costs alone. Above 64 KiB, fsync time grows with the size.
	entryBytes = 64 << 10
	// MaxCommandBatch bounds one batch, in bytes. The largest one is a policy table.
	MaxCommandBatch = 1 << 20
	// maxPending bounds the queued batches of one shard, in bytes. It is one second of full entries on a disk with
	// 256 syncs per second.
	maxPending = 16 << 20
	// maxInFlight bounds the proposed entries that are not applied yet. With 64 KiB entries and 80 ms between
	// regions, it allows 26 MB/s per shard.
	maxInFlight = 32
	// farInFlight bounds the requests in flight to a follower in another region: one for every entry in flight, one
	// of Raft's own, and one that waits for a response.
	farInFlight = maxInFlight + 2
	// batchDelayFar is how long an entry that is not full waits after the previous one, while that is still in flight. It
	// applies between regions, where waiting for the previous commit would double the latency of a publish.
	batchDelayFar = 5 * time.Millisecond
	// batchDelayNear is the same delay within a region. There it is better to wait for the previous entry, because
	// the next one gets fuller. Only a commit that takes unusually long is not waited for.
	batchDelayNear = 25 * time.Millisecond
	// farCommit is the duration of a commit from which a shard's voters are assumed to be in different regions.
	farCommit = 10 * time.Millisecond
	// After the responses of an entry were sent, a busy shard waits for the next publishes, which need some time to
	// arrive. It waits for half of a commit's duration, within these bounds. Without the wait, every other entry
	// would contain only the first publish.
	gatherMin = time.Millisecond
	gatherMax = 5 * time.Millisecond
	// contentionMax bounds the additional wait while other shards are busy. With 256 publishes outstanding on eight shards,
	// an entry then collects 26 of its shard's 32 publishes, and a longer wait saves nothing.
	contentionMax = 15 * time.Millisecond
	// contentionLasts is the idle time after which a shard forgets that others were busy. So one long message in a quiet
	// shard does not wait for a load that has ended.
	contentionLasts = 4 * (gatherMax + contentionMax)
	// paceEvery is the time between two entries of less than paceBytes, while the pacer is on. So a shard with a
	// thousand messages a second writes 200 entries, and a message waits 2.5 ms on average.
	paceEvery = 5 * time.Millisecond
	paceBytes = 8 << 10
	// paceSlack delays a paced entry's timer, so that an arriving batch usually wakes the proposer first, which is cheaper.
	paceSlack = time.Millisecond
	// The pacer counts a wait as useful if the entry has collected at least paceBatches batches. That takes about 500
	// batches a second.
	paceBatches = 3
	// After at most paceCredit wasted waits in a row, the pacer is off for at least paceRest entries, so
	// that its attempts delay less than one entry in a hundred.
	paceCredit = 6
	paceRest   = 128
	// busyBytes is the size of an entry from which a shard counts as busy: about six chat messages.
	busyBytes = 1 << 10
	// quietFor is how long nothing must have been proposed before the followers of a busy shard are notified of the
	// last commit. While other shards are busy too, it is up to contentionMax longer.
	quietFor = 2 * time.Millisecond

	// notifyBackoff is the first wait before a follower that did not have the entry yet is notified again.
	notifyBackoff = 2 * time.Millisecond
	// commitTimeout is how often Raft sends the commit index to idle followers. The proposer notifies them itself
	// (quietFor), so this is only for entries that the proposer does not write, such as membership changes. Every
	// shard sends these messages to every follower, even when it is idle.
	commitTimeout = time.Second

	// appendEntries bounds the entries of one Raft message: 8 MiB with 64 KiB each.
	appendEntries = 128
	// minRequest is the size of the first requests to a follower that catches up, in bytes. It is enough for a link of
	// 26 KB/s, as Raft allows for snapshots. Requests grow while their responses come soon.
	minRequest = 256 << 10
	// logCache is the number of recent entries that a shard keeps in memory for followers.
	logCache = 64
	// maxRequest bounds one Raft request, in bytes: appendEntries entries, each of entryBytes plus one MaxCommandBatch.
	// Snapshots are not included.
	maxRequest = appendEntries * (entryBytes + MaxCommandBatch)
	// rpcTimeout bounds the wait for a peer's response.
	rpcTimeout = raftnet.RPCTimeout

	// unstoredBytes bounds the writes of all room shards together that are not in the store yet. A shard applies no
	// entry while they are being stored, which takes about 2 ms for each MiB.
	unstoredBytes = 4 << 20

	// spaceCheckEvery is the number of received bytes between two checks of the free disk space.
	spaceCheckEvery = 4 << 20

	// maxShard is one above the highest shard number.
	maxShard = store.MaxShard

	minHeartbeat            = 100 * time.Millisecond
	defaultHeartbeat        = time.Second
	defaultWriteTimeout     = 10 * time.Second
	defaultSnapshotEntries  = 2048
	defaultTrailingEntries  = 512
	defaultSnapshotInterval = 30 * time.Second
	defaultSegmentBytes     = 8 << 20
	defaultSegmentAge       = time.Hour
	defaultSilentFor        = 20 * time.Second
	defaultLogBytes         = 1 << 30
	defaultLogAge           = time.Hour
	defaultCacheBytes       = 64 << 20

	// maxLogAge bounds how long the log is kept for a follower that needs it. The next truncation of a quiet shard
	// may be another 12 h away, and erased text must be gone after 48 h.
	maxLogAge = 12 * time.Hour
	// behindAfter is the lag from which a replica is behind. A follower may hear of a commit only after two
	// commitTimeouts. A longer heartbeat does not change it: viewers wait just as long.
	behindAfter = 3 * time.Second
	// maxVoterLag is how far a voter's log may lag, in units of Node.unit, before its leader no longer counts on it. It is well
	// above behindAfter, so that a burst of load does not change what the cluster is said to survive.
	maxVoterLag = 10
	// writeTimesLast is for how long slow writes count, if no other write follows.
	writeTimesLast = 10 * time.Second

	// scrubEvery is how often deleted records are removed from the store's files, which rewrites most of them.
	// scrubFirst is the wait after a start, and after a failure.
	scrubEvery = 23 * time.Hour
	scrubFirst = time.Hour

	// tickEvery is how often the leader checks whether the machine is due.
	tickEvery = 250 * time.Millisecond
	// timeEntries is how many entries at the end of the log are searched for the last time. Entries of elections and
	// of membership changes have no time.
	timeEntries = 64
	// clockEvery is how often a node checks whether its file of clocks is accurate. clockOff is the largest accepted
	// error.
	clockEvery = time.Second
	clockOff   = 100 * time.Millisecond
	// settleBeats is the number of heartbeats between two checks whether another node should lead.
	settleBeats = 5
	// settleWaits bounds the number of these checks that are skipped after failed transfers. With the default
	// heartbeat, that is 80 s.
	settleWaits = 15
	// takeOverBeats is the number of heartbeats that the healthy voters get to replace a slow leader. It covers a lost
	// election and the next one.
	takeOverBeats = 5
	// missedProbeBeats bounds the probes that a process makes up for after a pause, in heartbeats. Older ones would not count.
	missedProbeBeats = 10
	// diskEvery is how often the free disk space is checked.
	diskEvery = time.Second
	// outcomeTimeout bounds the wait for the outcome of proposals when a shard closes. A leader without a quorum
	// steps down, and responds, after one heartbeat.
	outcomeTimeout = 5 * time.Second
	// stuckAlone is how long a leader that is stuck in a transfer waits if the other voters could not elect a leader
	// without it. It covers two requests to the transfer's target.
	stuckAlone = 2 * rpcTimeout
	// closeTimeout bounds the wait for a shard that was stopped by a fatal error.
	closeTimeout = 2 * time.Second
)

// maxBatchBytes is the size of a write batch while a snapshot or a backup is loaded.
const maxBatchBytes = 1 << 20
