package machine

import "time"

// A renewal may wait for 1/renewalShare of its lease: half a second of the default 15 s.
const renewalShare = 30

// RenewalWait returns how long the renewal of a lease may wait, so that the renewals of all edges share a log entry. It
// is 0 if half of the lease has passed: a wait must never let it expire. The arguments are in milliseconds.
func RenewalWait(ttl, left int64) time.Duration {
	if left <= ttl/2 {
		return 0
	}
	return min(time.Duration(ttl)*time.Millisecond/renewalShare, maxRenewalWait)
}

// maxRenewalWait is far below the time after which an edge gives up a node that does not respond.
const maxRenewalWait = 500 * time.Millisecond
