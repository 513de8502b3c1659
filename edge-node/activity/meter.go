package activity

import (
	"errors"
	"net"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// A Meter counts the outcomes for an edge's users. Any goroutine may use it. A nil Meter counts nothing.
type Meter struct {
	users atomic.Int64

	connects atomic.Uint64
	refused  [experience.NumReasons]atomic.Uint64
	shed     atomic.Uint64

	failed  atomic.Uint64
	acks    [experience.NumBuckets]atomic.Uint64
	ackTime atomic.Int64 // the sum of acks, as a time.Duration
	ages    [experience.NumBuckets]atomic.Uint64

	requests sampler
	volume   volume

	connecting, joining, speaking step

	// period is the number of reports so far. It spares the hot path a look at the clock.
	period atomic.Uint32
}

// Users returns the number of connected users.
func (m *Meter) Users() int { return int(m.users.Load()) }

// Connected counts a user whose new connection was accepted. Disconnected must follow.
func (m *Meter) Connected(user Person, address net.Addr) {
	if m == nil || user.isNobody() {
		return
	}

	m.users.Add(1)
	m.connects.Add(1)
	m.connecting.succeeded(user)
	m.connecting.succeeded(PersonAt(address))
}

// Disconnected counts the end of a connection. closed is nil if the edge did not end it.
func (m *Meter) Disconnected(user Person, closed *protocol.Error) {
	if m == nil || user.isNobody() {
		return
	}
	m.users.Add(-1)

	// The edge has not accepted what the client has sent, and the client will not come back.
	if closed != nil && !closed.Code.Reconnect() && closed.Code != protocol.CloseReplaced {
		m.speaking.refused(user, closed)
	}
}

// ConnectRefused counts a connection that has ended before its user was connected.
func (m *Meter) ConnectRefused(person Person, refusal *protocol.Error) {
	if m != nil && !person.isNobody() {
		m.EntryFailed(refusal.Code)
		m.connecting.refused(person, refusal)
	}
}

// AdmissionRefused is ConnectRefused for the admission check. If the check gives no decision, clients are told that the edge is
// overloaded, so that they retry. Operators need the real cause.
func (m *Meter) AdmissionRefused(user Person, refusal *protocol.Error) {
	if !experience.IsShed(refusal.Code) {
		m.ConnectRefused(user, refusal)
		return
	}

	if m != nil && !user.isNobody() {
		m.EntryFailed(refusal.Code)
		m.connecting.observe(user, experience.Attempt{Outcome: experience.Failed, Refusal: "admission"})
	}
}

// TokenRefused is ConnectRefused for a verifier's error. fromBackEnds says that the address is one from which back ends call.
func (m *Meter) TokenRefused(address net.Addr, fromBackEnds bool, err error) {
	if m == nil {
		return
	}

	if refusal, hasCode := errors.AsType[*protocol.Error](err); hasCode {
		m.EntryFailed(refusal.Code)
	}
	m.connecting.tokenRefused(address, fromBackEnds, err)
}

// TokenRevoked counts a connect with a token that a moderator or the application has revoked.
func (m *Meter) TokenRevoked(user Person) {
	if m != nil {
		m.EntryFailed(protocol.CloseTokenExpired)
		m.connecting.observe(user, experience.Attempt{Outcome: experience.Moderated})
	}
}

// Banned forgets the refused messages of a user whom a moderator has removed from a room.
func (m *Meter) Banned(user Person) {
	if m != nil {
		m.speaking.observe(user, experience.Attempt{Outcome: experience.Moderated})
	}
}

// RequestAuthenticated counts a request to the server API whose token was accepted.
func (m *Meter) RequestAuthenticated(caller Person) {
	if m != nil {
		m.connecting.succeeded(caller)
	}
}

// Joined counts a join that has succeeded.
func (m *Meter) Joined(user Person, room string) {
	if m != nil {
		m.joining.ended(user, room, nil)
	}
}

// JoinRefused counts a join that has not.
func (m *Meter) JoinRefused(user Person, room string, refusal *protocol.Error) {
	if m != nil && !user.isNobody() {
		m.EntryFailed(refusal.Code)
		m.joining.ended(user, room, refusal)
	}
}

// EntryFailed counts an attempt to connect or to join that has ended with a code, but not who has made it.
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

// HandshakeRefused counts a client whose origin, upgrade or TLS has failed, which cause names as transport.Options.Refused does.
func (m *Meter) HandshakeRefused(address net.Addr, cause string) {
	reason := experience.Handshake
	if cause == "origin" {
		reason = experience.Origin
	}

	m.refused[reason].Add(1)
	m.connecting.observe(PersonAt(address), experience.Attempt{Outcome: experience.Refused, Refusal: cause})
}

// Delivered counts a batch of a room's chat that was written to viewers.
func (m *Meter) Delivered(room string, age time.Duration, viewers int) {
	if m != nil && !experience.IsCanaryRoom(room) {
		m.ages[experience.Bucket(age)].Add(uint64(viewers))
	}
}

// forgetDeparted forgets the failures of clients that have been sent to other regions.
func (m *Meter) forgetDeparted() {
	m.connecting.forgetDeparted()
	m.joining.forgetDeparted()
	m.speaking.forgetDeparted()
}

// endPeriod returns all that has been counted so far.
func (m *Meter) endPeriod() experience.Sample {
	m.period.Add(1)

	users := m.Users()
	return experience.Sample{
		At:         time.Now(),
		Counts:     m.counts(),
		Users:      users,
		Connecting: m.connecting.count(users),
		Joining:    m.joining.count(users),
		Speaking:   m.speaking.count(users),
	}
}

func (m *Meter) counts() experience.Counts {
	counts := experience.Counts{
		Connects: m.connects.Load(),
		Shed:     m.shed.Load(),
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
