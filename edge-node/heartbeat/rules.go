package heartbeat

import (
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Rules are the limits from the transport and the operator.
type Rules struct {
	Floor time.Duration // the interval that every network is assumed to survive
	Cap   time.Duration // the longest interval
	// Search is false for a client that keeps its connection alive itself, as many browsers
	// do. It is never silent for long, so it does not probe, and what it survives is no evidence.
	Search bool
}

// Default rules. Operators can set both times.
const (
	// DefaultFloor is less than 30 s, after which haproxy closes idle connections, and
	// some NATs drop UDP state.
	DefaultFloor = 25 * time.Second
	DefaultCap   = 1500 * time.Second // TCP and WebSocket: at most half of the timeout of most NATs
	QUICCap      = 300 * time.Second  // few NATs keep UDP state for longer
)

// Limits of the rules.
const (
	MinFloor = time.Second
	MaxCap   = idle.Longest
)

// RulesFor returns the rules of a transport. A floor or cap of 0 means the default. For
// QUIC the cap is at most QUICCap. The cap is never below the floor.
func RulesFor(t idle.Transport, keepsAlive bool, floor, longest time.Duration) Rules {
	r := Rules{Floor: floor, Cap: longest, Search: !keepsAlive}
	if r.Floor <= 0 {
		r.Floor = DefaultFloor
	}
	if r.Cap <= 0 {
		r.Cap = DefaultCap
	}
	if t == idle.QUIC || t == idle.WebTransport {
		r.Cap = min(r.Cap, QUICCap)
	}
	r.Floor = min(max(r.Floor, MinFloor), MaxCap)
	r.Cap = min(max(r.Cap, r.Floor), MaxCap)
	return r
}

// Mode has the additional requirements of a session.
type Mode uint8

// The modes are flags.
const (
	Foreground Mode = 1 << iota // the application is in the foreground: at most a minute, no probing
	Presence                    // a room shows its members: at most a minute
	SideFlow                    // silences are tested on a separate connection
)

// maxVisibleInterval is the longest interval while users can see its effect: in an application in the
// foreground, or in a list of members, which shows a disconnected phone until its next
// heartbeat is due.
const maxVisibleInterval = time.Minute

// Limit returns the longest interval in a mode.
func (r Rules) Limit(m Mode) time.Duration {
	if m&(Foreground|Presence) != 0 {
		return min(r.Cap, max(maxVisibleInterval, r.Floor))
	}
	return r.Cap
}

// CanProbe reports whether a client in this mode can test longer intervals.
func (r Rules) CanProbe(m Mode) bool { return r.probes(m &^ SideFlow) }

// probes reports whether longer intervals may be tested on the connection itself.
func (r Rules) probes(m Mode) bool { return r.Search && m == 0 }
