package upstream

import "time"

// A Sender is one connection or one request. When core refuses one of its publishes temporarily, its later ones to that
// room must wait, and those of other senders must not. The zero value is ready. Calls of Client.Publish with the same
// Sender must not overlap.
type Sender struct {
	number uint64 // for rpc.SenderInRoom; set by the first publish

	// Guarded by laneSet.mu.
	unanswered int       // its publishes in all lanes
	refusedBy  *throttle // the throttle that has refused it last
	retryAt    time.Time // when it was told to return there
}

// settled notes that a command has left its lane.
func (o *op) settled() {
	if sender := o.publish.Sender; sender != nil {
		sender.unanswered--
	}
}
