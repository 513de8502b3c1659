package experience

import (
	"slices"
	"time"
)

// A Reason says why an attempt to get in was refused. All of them look like the client's fault.
type Reason uint8

// The reasons.
const (
	Token     Reason = iota // the token, or the application's admission check
	Origin                  // the page's origin
	Handshake               // TLS, or the upgrade to WebSocket
	Limit                   // the connections of one address or user
	Join                    // the rights in a room
	NumReasons
)

func (r Reason) String() string {
	return [NumReasons]string{"token", "origin", "handshake", "limit", "join"}[r]
}

// Counts are the outcomes of the attempts and messages on one edge. Anybody can cause refusals, so those are only reported.
type Counts struct {
	Connects uint64
	Refused  [NumReasons]uint64
	Shed     uint64 // handshakes, connects and joins that the service could not handle

	Failed uint64    // messages
	Acks   Histogram // of the accepted messages
	Ages   Histogram // of chat, for each viewer that it was written to
}

// Since returns what was added after an earlier reading.
func (c Counts) Since(earlier Counts) Counts {
	c.Connects -= earlier.Connects
	c.Shed -= earlier.Shed
	c.Failed -= earlier.Failed

	for reason := range c.Refused {
		c.Refused[reason] -= earlier.Refused[reason]
	}
	for bucket := range NumBuckets {
		c.Acks[bucket] -= earlier.Acks[bucket]
		c.Ages[bucket] -= earlier.Ages[bucket]
	}
	return c
}

// boundsMS are the upper bounds of a Histogram's buckets. The last bucket also takes all longer durations.
var boundsMS = [...]int64{10, 25, 50, 100, 200, 300, 500, 750, 1000, 1500, 2000, 3000, 5000, 10_000, 30_000}

// NumBuckets is the length of a Histogram.
const NumBuckets = len(boundsMS)

// A Histogram counts durations by their Bucket.
type Histogram [NumBuckets]uint64

// Bucket returns the index of a duration in a Histogram.
func Bucket(duration time.Duration) int {
	index, _ := slices.BinarySearch(boundsMS[:NumBuckets-1], duration.Milliseconds())
	return index
}

// Cumulative returns how many durations are within each bound, by the bound in seconds, and how many there are in all.
func (h Histogram) Cumulative() (within map[float64]uint64, all uint64) {
	within = map[float64]uint64{}
	for bucket, count := range h[:NumBuckets-1] {
		all += count
		within[float64(boundsMS[bucket])/1000] = all
	}
	return within, h.total()
}

func (h Histogram) total() uint64 { return sum(h[:]) }

// p90MS returns the bound within which nine in ten durations are, or 0 if there are none.
func (h Histogram) p90MS() uint32 {
	total := h.total()
	var within uint64
	for bucket, count := range h {
		within += count
		if count > 0 && 10*within >= 9*total {
			return uint32(boundsMS[bucket])
		}
	}
	return 0
}

// above returns the number of durations that exceed a bound.
func (h Histogram) above(bound time.Duration) uint64 { return sum(h[Bucket(bound)+1:]) }

func sum(counts []uint64) (total uint64) {
	for _, count := range counts {
		total += count
	}
	return total
}
