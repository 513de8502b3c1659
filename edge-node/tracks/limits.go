package tracks

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// DefaultCacheBytes is the default size of the response cache: about 2,000 responses of 1,000 comments each.
const DefaultCacheBytes = 64 << 20

// Lifetimes of cached responses. A retracted comment must disappear within a minute. It can stay for maxStale in the
// edge's cache and then for cdnMaxAge in a CDN, which leaves 5 seconds for a core replica that is behind.
const (
	// A response is served without querying core for minFresh, plus freshPerComment for each comment that core scanned
	// to build it, up to maxFresh. Expensive responses are thus refreshed less often.
	minFresh, maxFresh = time.Second, 20 * time.Second
	freshPerComment    = 20 * time.Microsecond
	// maxStale is the age up to which a response is used if core cannot be queried.
	maxStale = 25 * time.Second
	// cdnMaxAge is how long a CDN may use a response, in seconds. Browsers always ask, so a reload shows a new comment.
	cdnMaxAge = "30"
)

// Limits of the cache.
const (
	// keepFor is how long an unused response stays, because confirming it costs core less than reading it again.
	keepFor = 5 * time.Minute
	// entryBytes is the memory of an entry besides its body, with the longest room name.
	entryBytes = 512
	// maxReads bounds the reads from core at the same time, and maxCallerReads those of one address or user.
	maxReads, maxCallerReads = 64, 8
	// spareReads is how many more reads may run once maxReads is reached. Only tracks without a running read may use
	// them, so that one busy track cannot lock the others out.
	spareReads = 64
	// commentsPerToken is how many scanned comments cost one token of the caller's rate limit.
	commentsPerToken = 25_000
	// maxCallers bounds the addresses and users whose rate is remembered.
	maxCallers = 100_000
)

// Defaults and limits of requests.
const (
	// These apply if a request omits max (the number of comments) or step_ms (the interval in which comments are counted).
	defaultMaxComments = 1000
	defaultStepMS      = 10_000
	// endMS is after the last position that a comment can have.
	endMS = rpc.TrackEndMS
	// maxBody limits the request with which DPlayer, a web video player, posts a comment. It allows for an access token,
	// a text in which every byte is a 6-byte JSON escape, and 2048 bytes of other fields.
	maxBody = protocol.MaxToken + 6*protocol.MaxComment + 2048
)
