package rooms

import (
	"math/rand/v2"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
)

const (
	minPageRetryWait = 500 * time.Millisecond
	// maxPageRetryWait leaves a call of the SDKs time for a few attempts.
	maxPageRetryWait = 10 * time.Second
	// pageRetrySpacing is the time between two retries. It is a few times pageCost.
	pageRetrySpacing = time.Millisecond
)

// pageRetries spreads the retries of refused requests for pages. A refusal costs a third as much as a page, so a crowd
// that came back after a fixed wait would leave no CPU time for the pages.
type pageRetries struct {
	mu        sync.Mutex // guards the field below
	lastRetry time.Time
}

// refuse returns the refusal of a request, with a wait that grows with the number of refused ones.
func (r *pageRetries) refuse(now time.Time) *protocol.Error {
	r.mu.Lock()
	defer r.mu.Unlock()

	wait := max(r.lastRetry.Sub(now), 0) + pageRetrySpacing
	if wait <= maxPageRetryWait {
		r.lastRetry = now.Add(wait)
	} else {
		wait = maxPageRetryWait/2 + rand.N(maxPageRetryWait/2)
	}

	err := tooManyRequests()
	err.RetryAfter = ceilMS(max(wait, minPageRetryWait))
	return err
}
