package feed

import "time"

const (
	// maxSubscriptions bounds the rooms of one edge's feed.
	maxSubscriptions = 100_000
	// maxMirrored bounds the rooms of one shard that another node mirrors, for all of its edges.
	maxMirrored = 20 * maxSubscriptions
	// maxRemoteReads bounds one feed's concurrent reads from other nodes. Each takes a round trip, perhaps between regions.
	maxRemoteReads = 32
	// maxTailBytes and maxTailBlocks bound a room's tail. Cursors that are further behind read from the store.
	maxTailBytes  = 256 << 10
	maxTailBlocks = 512
	// maxTailsBytes bounds the tails of all rooms of one shard together, in bytes. Above this limit, a tail keeps
	// only its newest block.
	maxTailsBytes = 16 << 20
	// feedRound is the number of bytes that a feed sends for one room before it continues with the next room.
	feedRound = 256 << 10
	// bulkRound is the number of new subscriptions that a feed responds to before it serves the live rooms again: about a
	// millisecond of work. A page of sanctions counts as sanctionsCost more.
	bulkRound     = 64
	sanctionsCost = 16
	// If at least minPacedFeeds edges of this node subscribe to a room, its messages are sent in batches: after paceBurst
	// immediate sends, there is one per paceEvery. In such a busy room, an edge waits longer than that before it flushes
	// anyway. With fewer edges, batching would save little.
	minPacedFeeds = 4
	paceEvery     = 25 * time.Millisecond
	paceBurst     = 4
	// maxBlock is the size up to which blocks are merged, in bytes.
	maxBlock = 64 << 10
	// updateEvery is the shortest time between two updates of a room on one feed.
	updateEvery = 250 * time.Millisecond
	// maxUpdateUsers bounds the user names in one update; above it, the update has only the counts.
	maxUpdateUsers = 256
	// maxPageSanctions bounds the sanctions in one frame, to about 15 KB, and 130 KB with the longest reasons.
	maxPageSanctions = 256
	// maxStoreReads bounds the concurrent reads of cursors that are behind, so that they do not slow down live messages
	// on the disk.
	maxStoreReads = 4
	// strayFeedLasts is how long a node with problems serves a feed whose edge is attached to another node.
	strayFeedLasts = 3 * time.Second
)
