package activity

import (
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// A SenderMeter counts at most one accepted and one failed message of a sender for each report. So a spammer or a back
// end weighs no more than a person. Any goroutine may use it.
type SenderMeter struct {
	Meter *Meter // nil: nothing is counted

	// The first periods in which the outcomes count again; 0: there was none yet.
	nextAccepted atomic.Uint32
	nextFailed   atomic.Uint32
}

// Accepted counts a message that was acknowledged after a wait.
func (s *SenderMeter) Accepted(wait time.Duration) {
	if s.Meter != nil && s.isFirstOfPeriod(&s.nextAccepted) {
		s.Meter.acks[experience.Bucket(wait)].Add(1)
		s.Meter.ackTime.Add(int64(wait))
	}
}

// Refused counts a refused message, if that was the service's fault.
func (s *SenderMeter) Refused(code protocol.Code) {
	if s.Meter == nil || !experience.IsFailure(code) {
		return
	}

	// A sender that floods is told "overloaded" for its excess. It is served as long as some of its messages are accepted.
	acceptedLately := s.nextAccepted.Load() >= max(s.Meter.period.Load(), 1)
	if code == protocol.Overloaded && acceptedLately {
		return
	}

	if s.isFirstOfPeriod(&s.nextFailed) {
		s.Meter.failed.Add(1)
	}
}

func (s *SenderMeter) isFirstOfPeriod(next *atomic.Uint32) bool {
	period := s.Meter.period.Load()
	if period < next.Load() {
		return false
	}

	next.Store(period + 1)
	return true
}
