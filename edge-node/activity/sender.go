package activity

import (
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// attributeBytes is how many bytes of a connection are gathered before they are put down to its user, which needs a lock.
const attributeBytes = 4 << 10

// A SenderMeter counts at most one accepted and one failed message of a sender for each report. So a spammer or a back
// end weighs no more than a person. Any goroutine may use it. A nil SenderMeter counts nothing.
type SenderMeter struct {
	meter  *Meter
	user   string
	person Person

	sample       *sampler // own, unless the sender is a request
	own          sampler
	nextHeard    atomic.Uint32 // as in sampler
	nextRefused  atomic.Uint32
	unattributed atomic.Uint64
}

// A sampler has the first periods in which a sender's outcomes count again; 0: there was none yet.
type sampler struct {
	nextAccepted atomic.Uint32
	nextFailed   atomic.Uint32
}

// NewSender returns the meter of a connection's messages, or nil for a canary.
func (m *Meter) NewSender(claims *auth.Claims) *SenderMeter {
	person := PersonOf(claims)
	if m == nil || person.isNobody() {
		return nil
	}

	s := &SenderMeter{meter: m, user: claims.User, person: person}
	s.sample = &s.own
	return s
}

// NewRequest returns the meter of an HTTP request's messages. Nothing outlives a request, so all share one sample.
func (m *Meter) NewRequest(claims *auth.Claims) *SenderMeter {
	s := m.NewSender(claims)
	if s != nil {
		s.sample = &m.requests
	}
	return s
}

// Sent counts the bytes of a message that goes to core.
func (s *SenderMeter) Sent(bytes int) {
	if s == nil {
		return
	}

	s.meter.volume.total.Add(uint64(bytes))
	isRequest := s.sample != &s.own
	if s.unattributed.Add(uint64(bytes)) >= attributeBytes || isRequest {
		s.meter.volume.attribute(s.user, s.unattributed.Swap(0))
	}
}

// Accepted counts a message that was acknowledged after a wait.
func (s *SenderMeter) Accepted(wait time.Duration) {
	if s == nil {
		return
	}

	if s.isFirstOfPeriod(&s.nextHeard) {
		s.meter.speaking.succeeded(s.person)
	}
	if s.isFirstOfPeriod(&s.sample.nextAccepted) {
		s.meter.acks[experience.Bucket(wait)].Add(1)
		s.meter.ackTime.Add(int64(wait))
	}
}

// Refused counts a refused message.
func (s *SenderMeter) Refused(refusal *protocol.Error) {
	if s == nil {
		return
	}

	// A sender that floods is told "overloaded" for its excess. It is served as long as some of its messages are accepted.
	acceptedLately := s.sample.nextAccepted.Load() >= max(s.meter.period.Load(), 1)
	if refusal.Code == protocol.Overloaded && acceptedLately {
		return
	}

	if _, isTry := experience.OutcomeOf(refusal); isTry && s.isFirstOfPeriod(&s.nextRefused) {
		s.meter.speaking.refused(s.person, refusal)
	}
	if experience.IsFailure(refusal.Code) && s.isFirstOfPeriod(&s.sample.nextFailed) {
		s.meter.failed.Add(1)
	}
}

// SpokeFor counts the outcome for a user in whose name a back end has published. refusal is nil if the message was accepted.
func (s *SenderMeter) SpokeFor(user string, refusal *protocol.Error) {
	if s != nil {
		s.meter.speaking.ended(personNamed(user, false), "", refusal)
	}
}

func (s *SenderMeter) isFirstOfPeriod(next *atomic.Uint32) bool {
	period := s.meter.period.Load()
	if period < next.Load() {
		return false
	}

	next.Store(period + 1)
	return true
}
