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
func (c *Client) applyPolicyLocked(conn *connection, p *wire.HeartbeatPolicy) {
	c.applyTermsLocked(conn, p)
	if p.GetWatchdogMs() == 0 {
		return // the server uses a fixed interval
	}

	conn.heartbeat.server = p.GetServer()
	conn.info.HeartbeatTimeout = pingTimeout // the default, unless the policy has a timeout
	conn.heartbeat.minDisconnectSilence = milliseconds(p.GetCutMs())
	if p.GetTimeoutMs() > 0 {
		conn.info.HeartbeatTimeout = milliseconds(p.GetTimeoutMs())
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
func (c *Client) applyTermsLocked(conn *connection, t terms) {
	if t.GetIntervalMs() > 0 {
		conn.interval = milliseconds(t.GetIntervalMs())
	}
	if t.GetWatchdogMs() > 0 {
		conn.heartbeat.watchdog = milliseconds(t.GetWatchdogMs())
		memory := t.GetMemory()
		c.idleLimits = IdleLimits{Proven: milliseconds(memory.GetProvenMs()), Dead: milliseconds(memory.GetDeadMs()), State: memory.GetState()}
	}

	c.startProbeLocked(conn, milliseconds(t.GetTrialMs()))
	c.wake() // manage's timer may have to fire earlier now
}

func milliseconds(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }

func toMS(d time.Duration) uint32 {
	return uint32(min(max(d.Milliseconds(), 0), math.MaxUint32))
}

// quietSince returns when something was last sent or received.
func (conn *connection) quietSince() time.Time {
	if conn.heartbeat.lastSent.After(conn.lastReceived) {
		return conn.heartbeat.lastSent
	}
	return conn.lastReceived
}

// missedAt returns when to send a ping because a heartbeat is missing, or zero if no ping
// is due or one was sent already.
func (conn *connection) missedAt() time.Time {
	if conn.heartbeat.watchdog <= 0 || conn.unresponsive() {
		return time.Time{}
	}
	return conn.quietSince().Add(conn.heartbeat.watchdog)
}

// pingedAfterMiss reports whether the ping after a missed heartbeat has not been acknowledged yet.
func (conn *connection) pingedAfterMiss() bool {
	return conn.unresponsive() && conn.heartbeat.missed.Equal(conn.pingedAt)
}

// missedBeatLocked sends a ping because a heartbeat is missing.
func (c *Client) missedBeatLocked(conn *connection, now time.Time) {
	if c.queue.full() {
		conn.lastReceived = now // the client itself is not reading
		return
	}

	c.log.Debug("no heartbeat; sending a ping", "endpoint", conn.endpoint, "after", now.Sub(conn.quietSince()))
	conn.pingedAt = now
	conn.heartbeat.missed = now
	c.sendLocked(conn, pingFrame(), response{})
}

// beatLocked responds to a heartbeat that arrived after a silence of length quiet.
func (c *Client) beatLocked(conn *connection, b *wire.Heartbeat, quiet time.Duration) {
	ack := &wire.HeartbeatAck{Seq: b.GetSeq()}
	if ack.Seq != 0 {
		ack.LateMs = toMS(quiet - conn.interval)
	}

	c.applyTermsLocked(conn, b)
	c.sendLocked(conn, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatAck{HeartbeatAck: ack}}, response{})
}

// recordLossLocked records how conn ended, if that says something about the network.
func (c *Client) recordLossLocked(conn *connection, err error) {
	_, closedByServer := errors.AsType[*closedError](err)
	closedByClient := errors.Is(err, errOurs) || errors.Is(err, ErrClosed)
	if conn.heartbeat.watchdog <= 0 || closedByServer || closedByClient {
		return
	}

	quiet := time.Since(conn.quietSince())
	lost := &loss{server: conn.heartbeat.server, interval: conn.interval, lastReceived: conn.lastReceived}
	switch {
	case conn.pingedAfterMiss() && errors.Is(err, errSilent): // the ping timed out
		lost.how = lossSilent
	case conn.pingedAfterMiss(): // the connection broke after the ping was sent
		lost.how = lossReset
	case quiet >= cmp.Or(conn.heartbeat.minDisconnectSilence, conn.interval/2): // it broke during a long silence
		lost.how = lossClosed
		lost.interval = min(quiet, conn.interval)
	default: // it was in use a moment ago, so this says nothing about idle connections
		return
	}
	c.unreportedLoss = lost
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
	if c.idleLimits != (IdleLimits{}) {
		hello.Memory = &wire.HeartbeatMemory{ProvenMs: toMS(c.idleLimits.Proven), DeadMs: toMS(c.idleLimits.Dead), State: c.idleLimits.State}
	}

	// A connection that is still open counts as lost if it has missed a heartbeat and does not answer the ping.
	lost := c.unreportedLoss
	if conn := c.current; lost == nil && conn != nil && conn.pingedAfterMiss() {
		lost = &loss{how: lossSilent, interval: conn.interval, server: conn.heartbeat.server, lastReceived: conn.lastReceived}
	}
	if lost != nil {
		hello.Lost = &wire.HeartbeatLoss{
			How:        lost.how,
			IntervalMs: toMS(lost.interval),
			AwayMs:     toMS(now.Sub(c.tryingSince)),
			Moved:      c.networkChanged.After(lost.lastReceived),
			Server:     lost.server,
		}
	}
	return hello
}

// startHeartbeatLocked starts the adaptive heartbeat of an accepted connection.
func (c *Client) startHeartbeatLocked(conn *connection) {
	c.unreportedLoss = nil // the connect command has reported it
	c.tryingSince = time.Time{}
	if conn.policy.GetWatchdogMs() == 0 {
		return
	}

	c.applyPolicyLocked(conn, conn.policy)
	if p, ok := conn.socket.(transport.Path); ok {
		// Switch off the kernel's keep-alive, which would keep a phone's radio awake.
		p.LetIdle()
	}
	if conn.sentBackground != c.background { // it has changed since the connect command
		c.sendModeLocked(conn)
	}
}
