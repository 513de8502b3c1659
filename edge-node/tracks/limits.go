package tracks

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// DefaultCacheBytes holds about 2,000 segments of 1,000 comments.
const DefaultCacheBytes = 64 << 20

// How long a retracted comment may still be served. maxStale and sharedAge together are below a minute, and leave
// some seconds for a replica that is behind.
const (
	// A response is used for minFresh without querying core, and longer the more comments core has to visit for it.
	minFresh, maxFresh = time.Second, 20 * time.Second
	freshPerComment    = 20 * time.Microsecond
	// maxStale is the age up to which a response is used if core cannot be queried.
	maxStale = 25 * time.Second
	// sharedAge is how long a CDN may use a response, in seconds. Browsers always ask, so a reload shows a new comment.
	sharedAge = "30"
)

// Limits of the cache.
const (
	// keepFor is how long an unused response stays, because confirming it costs core less than reading it again.
	keepFor = 5 * time.Minute
	// entryBytes is the memory of an entry besides its body, with the longest room name.
	entryBytes = 512
	// maxReads bounds the reads from core at the same time, and maxCallerReads those of one address or user.
	maxReads, maxCallerReads = 64, 8
	// spareReads are for tracks without a running read, so that a busy track does not lock them out.
	spareReads = 64
	// commentsPerToken makes large reads count more: one token of the caller's rate for so many comments visited.
	commentsPerToken = 25_000
	// maxCallers bounds the addresses and users whose rate is remembered.
	maxCallers = 100_000
)

// Defaults and limits of requests.
const (
	defaultMax    = 1000
	defaultStepMS = 10_000
	// endMS is after the last position that a comment can have.
	endMS = rpc.TrackEndMS
	// maxBody bounds what DPlayer sends, in bytes: a token, a text of which JSON escapes every byte, and the rest.
	maxBody = protocol.MaxToken + 6*protocol.MaxComment + 2048
)
