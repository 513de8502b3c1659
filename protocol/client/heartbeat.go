package client

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

// heartbeatState is the state of a connection's adaptive heartbeat (docs/reference/protocol.md, section 8).
// The server sends a heartbeat before the network would drop the idle connection. If the heartbeat does not
// arrive, the client sends a ping.
type heartbeatState struct {
	watchdog             time.Duration // silence after which the client sends a ping; 0: fixed heartbeat interval
	minDisconnectSilence time.Duration // shortest silence after which a broken connection is reported; 0: the server has not said
	server               string        // opaque server id, included when a loss is reported
	missed               time.Time     // when the client last sent a ping because of a missed heartbeat
	lastSent             time.Time     // when the client last sent something
}

// How a silent connection ended: HeartbeatLoss.how.
const (
	lossSilent = "silent"
	lossReset  = "reset"
	lossClosed = "closed"
)

// A loss describes how the previous connection ended. The client reports it, so that the
// server learns how long the network keeps silent connections.
type loss struct {
	how          string
	interval     time.Duration
	server       string
	lastReceived time.Time // when the server was last heard
}

// applyPolicyLocked applies the server's heartbeat policy.
func (c *Client) applyPolicyLocked(l *connection, p *wire.HeartbeatPolicy) {
	c.applyTermsLocked(l, p)
	if p.GetWatchdogMs() == 0 {
		return
	}
	l.heartbeat.server, l.info.HeartbeatTimeout = p.GetServer(), pingTimeout
	l.heartbeat.minDisconnectSilence = milliseconds(p.GetCutMs())
	if p.GetTimeoutMs() > 0 {
		l.info.HeartbeatTimeout = milliseconds(p.GetTimeoutMs())
	}
}

// terms are the fields that a policy and every heartbeat have in common.
type terms interface {
	GetIntervalMs() uint32
	GetWatchdogMs() uint32
	GetMemory() *wire.HeartbeatMemory
	GetTrialMs() uint32
}

// applyTermsLocked applies the interval, watchdog and idle limits that the server sent,
// and starts a probe if it requests one.
func (c *Client) applyTermsLocked(l *connection, t terms) {
	if t.GetIntervalMs() > 0 {
		l.interval = milliseconds(t.GetIntervalMs())
	}
	if t.GetWatchdogMs() > 0 {
		l.heartbeat.watchdog = milliseconds(t.GetWatchdogMs())
		m := t.GetMemory()
		c.known = IdleLimits{Proven: milliseconds(m.GetProvenMs()), Dead: milliseconds(m.GetDeadMs()), State: m.GetState()}
	}
	c.startProbeLocked(l, milliseconds(t.GetTrialMs()))
	c.wake() // manage's timer may have to fire earlier now
}

func milliseconds(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

func toMS(d time.Duration) uint32 {
	return uint32(min(max(d.Milliseconds(), 0), math.MaxUint32))
}

// quietSince returns when something was last sent or received.
func (l *connection) quietSince() time.Time {
	if l.heartbeat.lastSent.After(l.lastReceived) {
		return l.heartbeat.lastSent
	}
	return l.lastReceived
}

// missedAt returns when to send a ping because a heartbeat is missing, or zero if no ping
// is due or one was sent already.
func (l *connection) missedAt() time.Time {
	if l.heartbeat.watchdog <= 0 || l.unresponsive() {
		return time.Time{}
	}
	return l.quietSince().Add(l.heartbeat.watchdog)
}

// pingedAfterMiss reports whether the ping after a missed heartbeat has not been acknowledged yet.
func (l *connection) pingedAfterMiss() bool {
	return l.unresponsive() && l.heartbeat.missed.Equal(l.pingedAt)
}

// missedBeatLocked sends a ping because a heartbeat is missing.
func (c *Client) missedBeatLocked(l *connection, now time.Time) {
	if c.queue.full() {
		l.lastReceived = now // the client itself is not reading
		return
	}
	c.log.Debug("no heartbeat; sending a ping", "endpoint", l.endpoint, "after", now.Sub(l.quietSince()))
	l.pingedAt, l.heartbeat.missed = now, now
	c.sendLocked(l, pingFrame(), response{})
}

// beatLocked responds to a heartbeat that arrived after a silence of length quiet.
func (c *Client) beatLocked(l *connection, b *wire.Heartbeat, quiet time.Duration) {
	ack := &wire.HeartbeatAck{Seq: b.GetSeq()}
	if ack.Seq != 0 {
		ack.LateMs = toMS(quiet - l.interval)
	}
	c.applyTermsLocked(l, b)
	c.sendLocked(l, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: ack}}, response{})
}

// recordLossLocked records how l ended, if that says something about the network.
func (c *Client) recordLossLocked(l *connection, err error) {
	var closed *closedError
	if l.heartbeat.watchdog <= 0 || errors.As(err, &closed) || errors.Is(err, errOurs) || errors.Is(err, ErrClosed) {
		return
	}
	quiet := time.Since(l.quietSince())
	end := &loss{server: l.heartbeat.server, interval: l.interval, lastReceived: l.lastReceived}
	switch {
	case l.pingedAfterMiss() && errors.Is(err, errSilent):
		end.how = lossSilent
	case l.pingedAfterMiss():
		end.how = lossReset
	case quiet >= cmp.Or(l.heartbeat.minDisconnectSilence, l.interval/2):
		end.how, end.interval = lossClosed, min(quiet, l.interval)
	default:
		return
	}
	c.lost = end
}

// errOurs is wrapped by the error of every connection that the client itself ended.
var errOurs = errors.New("by this client")

var (
	errMoved   = fmt.Errorf("moved to another connection %w", errOurs)
	errDropped = fmt.Errorf("dropped by Reconnect, %w", errOurs)
)

// helloLocked returns the heartbeat part of the connect command.
func (c *Client) helloLocked(now time.Time) *wire.HeartbeatHello {
	hello := &wire.HeartbeatHello{Background: c.background, Trials: !c.cfg.SingleConnection}
	if c.known != (IdleLimits{}) {
		hello.Memory = &wire.HeartbeatMemory{ProvenMs: toMS(c.known.Proven), DeadMs: toMS(c.known.Dead), State: c.known.State}
	}
	lost := c.lost
	if l := c.current; lost == nil && l != nil && l.pingedAfterMiss() {
		lost = &loss{how: lossSilent, interval: l.interval, server: l.heartbeat.server, lastReceived: l.lastReceived}
	}
	if lost != nil {
		hello.Lost = &wire.HeartbeatLoss{
			How: lost.how, IntervalMs: toMS(lost.interval), AwayMs: toMS(now.Sub(c.tryingSince)), Moved: c.networkChanged.After(lost.lastReceived), Server: lost.server,
		}
	}
	return hello
}

// startHeartbeatLocked starts the adaptive heartbeat of an accepted connection.
func (c *Client) startHeartbeatLocked(l *connection) {
	c.lost, c.tryingSince = nil, time.Time{} // the connect command has reported it
	if l.policy.GetWatchdogMs() == 0 {
		return
	}
	c.applyPolicyLocked(l, l.policy)
	if p, ok := l.conn.(transport.Path); ok {
		p.LetIdle()
	}
	if l.sentBackground != c.background { // it has changed since the connect command
		c.sendModeLocked(l)
	}
}
