package heartbeat

import "time"

// Ping is the result of the client's ping on a connection on which it missed a heartbeat.
type Ping uint8

// The results of a ping.
const (
	NoPing Ping = iota // no ping was sent: the connection ended before a heartbeat was due
	Acked              // acknowledged on the old connection, whatever the client's port
	Reset
	Silent
)

// A Failure describes a heartbeat that did not reach the client, or a connection that
// ended during a silence.
type Failure struct {
	Silence      time.Duration // before the missed heartbeat, or before the connection ended
	Ping         Ping
	Reconnect    time.Duration // from the client's first attempt to reconnect until it succeeded; 0: still on the old connection
	OtherNetwork bool          // the client's network has changed, or was unavailable
	OtherServer  bool          // the edge restarted, drained or closed the connection
	Suspended    bool          // the application was not running, so it does not know when or why the connection ended
	Unseen       bool          // this edge has only the client's word for it
	Doubtful     bool          // the application may not have been running, so the class must not learn from it
}

// Verdict is the cause of a failure.
type Verdict uint8

// The verdicts.
const (
	Alive        Verdict = iota // the connection did not fail
	Revived                     // the NAT had dropped the connection's state, and created it again for the client's ping
	Refused                     // the state was dropped, and the ping got a reset
	Expired                     // the state was dropped, and the ping got no ack
	Disconnected                // a proxy or another device closed the connection during the silence
	Outage                      // the network was unavailable, which says nothing about its timeout
	Moved                       // the client has changed its network, which says nothing about the timeout either
	Closed                      // the server ended the connection
	Suspended                   // the system had stopped the application, for example because the screen was locked
	verdicts
)

var verdictNames = [verdicts]string{"alive", "revived", "refused", "expired", "cut", "outage", "moved", "closed", "suspended"}

// String returns the verdict as a metric label.
func (v Verdict) String() string {
	if v < verdicts {
		return verdictNames[v]
	}
	return "unknown"
}

// Dead reports whether the network had dropped or closed the connection.
func (v Verdict) Dead() bool {
	return v == Revived || v == Refused || v == Expired || v == Disconnected
}

// atOnce is the longest time that a new connection takes in a working network. If it
// takes longer, the network was unavailable, and that ended the old connection.
const atOnce = 5 * time.Second

// Classify determines the cause of a failure.
func (f Failure) Classify() Verdict {
	switch {
	case f.OtherServer:
		return Closed
	case f.OtherNetwork:
		return Moved
	case f.Suspended:
		return Suspended
	case f.Silence <= 0:
		return Alive
	case f.Ping == Acked:
		return Revived
	case f.Reconnect > atOnce:
		return Outage
	case f.Ping == Reset:
		return Refused
	case f.Ping == Silent:
		return Expired
	}
	return Disconnected
}
