package upstream

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// responseGrace is how long a lane waits for core's response after the deadline of a command
// that was sent. Core's response reports whether the deadline was kept. The time covers the
// response's journey from the farthest region.
const responseGrace = 500 * time.Millisecond

// timeoutWait is when a client may retry a command that has timed out, in milliseconds.
const timeoutWait = 500

// A sequence identifies the publishes of one publisher to one room, which must stay in
// order.
type sequence struct {
	orderingKey any
	room        string
}

// giveUp responds to commands that were sent and whose deadline passed more than grace ago.
// Their outcome is unknown, so the response is timeout; a retry of the same command returns
// the outcome. Later publishes of the same sequence are given up too. Otherwise they
// would overtake the retry of the first one.
//
// Commands that have an ordinal stay in the queue, because core's response may still
// arrive. It is ignored then.
func (l *lane) giveUp(now time.Time, grace time.Duration) (responses []response) {
	var timedOut map[sequence]bool
	for _, o := range l.queue {
		if !o.ownerWaits() {
			continue
		}

		key := sequence{o.publish.OrderingKey, o.room}
		code := protocol.Timeout
		switch {
		// This command has timed out. Remember its sequence, so that the later publishes fail too.
		case o.tried && o.expired(now.Add(-grace)):
			if o.publish.OrderingKey != nil {
				if timedOut == nil {
					timedOut = make(map[sequence]bool)
				}
				timedOut[key] = true
			}
		case !timedOut[key]: // neither this command nor an earlier one of its sequence has timed out
			continue
		case !o.tried: // it follows a timed-out publish, and was never sent
			code = protocol.OutOfOrder
		}

		o.ownerNotified = true
		l.dropping = l.dropping || o.kind == opPublish
		responses = append(responses, o.response(&rpc.Result{Code: uint32(code), RetryAfterMs: timeoutWait}))
	}
	return responses
}

// giveUpBlocked responds to the publishes that wait behind a temporarily rejected one. In a new
// generation core would no longer refuse them, so they would overtake the retry of the rejected publish.
func (l *lane) giveUpBlocked() (responses []response) {
	for _, o := range l.queue {
		if !o.ownerWaits() || len(l.blockedBy(o)) == 0 {
			continue
		}

		code := protocol.OutOfOrder
		if o.tried { // an earlier generation may have stored it
			code = protocol.Timeout
		}

		o.ownerNotified = true
		l.dropping = true
		responses = append(responses, o.response(&rpc.Result{Code: uint32(code), RetryAfterMs: timeoutWait}))
	}
	return responses
}
