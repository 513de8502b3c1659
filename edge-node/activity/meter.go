package activity

import (
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// A Meter counts the outcomes for an edge's users. Any goroutine may use it. A nil Meter counts nothing.
type Meter struct {
	users atomic.Int64

	connects atomic.Uint64
	joins    atomic.Uint64
	refused  [experience.NumReasons]atomic.Uint64
	shed     atomic.Uint64
	expired  atomic.Uint64

	failed  atomic.Uint64
	acks    [experience.NumBuckets]atomic.Uint64
	ackTime atomic.Int64 // the sum of acks, as a time.Duration
	ages    [experience.NumBuckets]atomic.Uint64

	// period is the number of reports so far. It spares the hot path a look at the clock.
	period atomic.Uint32
}

// For returns the meter for a user, which is nil for a canary.
func (m *Meter) For(user string) *Meter {
	if experience.IsCanaryUser(user) {
		return nil
	}
	return m
}

// Users returns the number of connected users.
func (m *Meter) Users() int { return int(m.users.Load()) }

// Connected counts a user whose new connection was accepted. Disconnected must follow.
func (m *Meter) Connected() {
	if m != nil {
		m.users.Add(1)
		m.connects.Add(1)
	}
}

// Disconnected counts the end of a connection. closed is nil if the edge did not end it.
func (m *Meter) Disconnected(closed *protocol.Error) {
	if m == nil {
		return
	}

	m.users.Add(-1)
	if closed != nil && closed.Code == protocol.CloseTokenExpired {
		m.expired.Add(1)
	}
}

// Joined counts a join that has succeeded.
func (m *Meter) Joined() {
	if m != nil {
		m.joins.Add(1)
	}
}

// EntryFailed counts a connect or a join that has ended with a code.
func (m *Meter) EntryFailed(code protocol.Code) {
	if m == nil {
		return
	}

	if reason, isRefusal := experience.RefusalOf(code); isRefusal {
		m.refused[reason].Add(1)
	} else if experience.IsShed(code) {
		m.shed.Add(1)
	}
}

// HandshakeRefused counts a reason of transport.Options.Refused.
func (m *Meter) HandshakeRefused(cause string) {
	if reason, isRefusal := experience.RefusalOfHandshake(cause); isRefusal {
		m.refused[reason].Add(1)
	}
}

// Delivered counts a batch of a room's chat that was written to viewers.
func (m *Meter) Delivered(room string, age time.Duration, viewers int) {
	if m != nil && !experience.IsCanaryRoom(room) {
		m.ages[experience.Bucket(age)].Add(uint64(viewers))
	}
}

// endPeriod returns all counts so far.
func (m *Meter) endPeriod() experience.Counts {
	m.period.Add(1)
	return m.counts()
}

func (m *Meter) counts() experience.Counts {
	counts := experience.Counts{
		Connects: m.connects.Load(),
		Joins:    m.joins.Load(),
		Shed:     m.shed.Load(),
		Expired:  m.expired.Load(),
		Failed:   m.failed.Load(),
	}
	for reason := range m.refused {
		counts.Refused[reason] = m.refused[reason].Load()
	}
	for bucket := range experience.NumBuckets {
		counts.Acks[bucket] = m.acks[bucket].Load()
		counts.Ages[bucket] = m.ages[bucket].Load()
	}
	return counts
}
