package simulate

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// NAT is how a client's network handles packets of a connection whose state it has
// dropped.
type NAT uint8

// The kinds of NAT.
const (
	Silent    NAT = iota // drops the packets
	Reviving             // the client's next packet creates the same mapping again
	Rebinding            // the client's next packet creates another mapping: the server resets TCP, and QUIC continues
	Resetting            // responds with a reset; QUIC continues
	natCount
)

// NATs returns all kinds.
func NATs() []NAT { return []NAT{Silent, Reviving, Rebinding, Resetting} }

func (n NAT) String() string {
	return [natCount]string{"silent", "reviving", "rebinding", "reset"}[n]
}

// Timeouts is a distribution of the time after which networks drop an idle connection:
// shares of clients, each spread evenly on a logarithmic scale.
type Timeouts []Span

// A Span is one part of a distribution.
type Span struct {
	Share    float64 // in percent
	From, To time.Duration
}

// ParseTimeouts reads text such as "30% 60s-300s, 70% 5m-2h".
func ParseTimeouts(text string) (t Timeouts, err error) {
	var sum float64
	for part := range strings.SplitSeq(text, ",") {
		share, span, _ := strings.Cut(strings.TrimSpace(part), "%")
		from, to, isRange := strings.Cut(strings.TrimSpace(span), "-")

		s := Span{}
		var shareErr, fromErr, toErr error
		s.Share, shareErr = strconv.ParseFloat(share, 64)
		s.From, fromErr = time.ParseDuration(from)
		s.To = s.From
		if isRange {
			s.To, toErr = time.ParseDuration(to)
		}

		parsed := shareErr == nil && fromErr == nil && toErr == nil
		inRange := s.Share > 0 && s.From >= time.Second && s.To >= s.From && s.To <= maxTimeout
		if !parsed || !inRange {
			return nil, fmt.Errorf("timeouts %.60q: use a share and a range, such as 30%% 60s-300s, between 1s and %v", part, maxTimeout)
		}

		sum += s.Share
		t = append(t, s)
	}

	if math.Abs(sum-100) > 0.01 {
		return nil, fmt.Errorf("timeouts %.60q: the shares add up to %.4g %%, not to 100 %%", text, sum)
	}
	return t, nil
}

const maxTimeout = 240 * time.Hour

// String returns the distribution in the form that ParseTimeouts reads.
func (t Timeouts) String() string {
	parts := make([]string, len(t))
	for i, s := range t {
		parts[i] = fmt.Sprintf("%g%% %v-%v", s.Share, s.From, s.To)
	}
	return strings.Join(parts, ", ")
}

func (t Timeouts) draw(r *rand.Rand) time.Duration {
	at := r.Float64() * 100
	for _, s := range t {
		at -= s.Share
		if at < 0 {
			return spread(r, s.From, s.To)
		}
	}
	return t[len(t)-1].To
}

// spread returns a random time between two times, evenly distributed on a logarithmic
// scale.
func spread(r *rand.Rand, from, to time.Duration) time.Duration {
	return time.Duration(float64(from) * math.Pow(float64(to)/float64(from), r.Float64()))
}

// Delays of clients.
const (
	pingTimeout    = 8 * time.Second // until an unanswered ping is given up
	reconnectDelay = 2 * time.Second
	roundTrip      = 300 * time.Millisecond // at most; a client sees a disconnect this much later
)

// A network is the path between one client and the server.
type network struct {
	nat        NAT
	quic       bool
	loss       float64 // share of exchanges in which a packet is lost and not retransmitted
	timeout    time.Duration
	proxy      bool          // timeout is that of a proxy, which closes the connection at that moment
	restartsAt time.Duration // when the proxy restarts, which closes all connections; 0: never
	// keepAlive is the interval of the client's own keep-alives; 0: none. A NAT sees them, a proxy
	// ignores them.
	keepAlive  time.Duration
	changesAt  time.Duration // when the timeout changes; 0: never
	newTimeout time.Duration // the timeout after that change
	rand       *rand.Rand
}

// timeoutAt returns for how long the network keeps a connection whose last packet is sent
// now.
func (n *network) timeoutAt(now time.Duration) time.Duration {
	if n.changesAt > 0 && now >= n.changesAt {
		return n.newTimeout
	}
	return n.timeout
}

func (n *network) lost() bool { return n.loss > 0 && n.rand.Float64() < n.loss }

// ping returns what happens when the client sends a packet after the network has dropped
// the connection, and how long it takes until the client is connected again.
func (n *network) ping() (end ending, takes time.Duration) {
	switch {
	case n.quic || n.nat == Reviving:
		return revived, 0
	case n.nat == Silent:
		return expired, pingTimeout + reconnectDelay
	}
	return refused, reconnectDelay
}

// ending is how a silence ended.
type ending uint8

const (
	answered       ending = iota // a heartbeat arrived in time
	missed                       // two heartbeats were lost, and the client's ping was answered
	broken                       // the client's ping was lost too, so it reconnected without need
	revived                      // the network had dropped the connection, and the client's ping restored it
	refused                      // the network had dropped the connection, and the ping got a reset
	expired                      // the network had dropped the connection, and the ping timed out
	idleDisconnect               // a proxy closed the connection
)

// A silence is the time from a connection's last packet until it works again.
type silence struct {
	length      time.Duration // until the heartbeat
	total       time.Duration // until the connection works again
	unreachable time.Duration // the part of total in which the server could not reach the client
	beats       int
	ending      ending
}

// serverBeats simulates a silence that the server ends after length. The server repeats
// an unanswered heartbeat. The client sends a ping if nothing has arrived for watchdog.
func (n *network) serverBeats(now, length, repeat, watchdog time.Duration) silence {
	s := silence{length: length, total: length, beats: 1}
	idleTimeout := n.timeoutAt(now)
	switch {
	case n.proxy:
		if n.restartsAt > now {
			idleTimeout = min(idleTimeout, n.restartsAt-now)
		}
		if length >= idleTimeout {
			measured := idleTimeout + time.Duration(n.rand.Int64N(int64(roundTrip)))
			return silence{length: min(measured, length), total: idleTimeout + reconnectDelay, unreachable: reconnectDelay, beats: 1, ending: idleDisconnect}
		}
	case n.keepAlive > 0 && n.keepAlive < idleTimeout:
		idleTimeout = never
	}

	// While the network has the connection, the heartbeat, its repetition or the client's ping can end the silence.
	if length < idleTimeout {
		if !n.lost() {
			return s
		}

		s.beats++
		if length+repeat < idleTimeout && !n.lost() {
			s.total = length + repeat
			s.unreachable = repeat
			return s
		}
		if watchdog < idleTimeout {
			s.total = watchdog
			s.unreachable = watchdog - length
			s.ending = missed
			return s
		}
	}

	// The network has dropped the connection, and the client's ping finds that out.
	end, takes := n.ping()
	s.beats = 2
	s.ending = end
	s.total = max(watchdog, length) + takes
	s.unreachable = s.total - min(idleTimeout, length)
	return s
}

// clientBeats simulates a silence that the client ends after length.
func (n *network) clientBeats(now, length time.Duration) silence {
	s := silence{length: length, total: length, beats: 1}
	idleTimeout := n.timeoutAt(now)
	switch {
	case length >= idleTimeout:
		end, takes := n.ping()
		s.ending = end
		s.total = length + takes
		s.unreachable = length + takes - idleTimeout
	case n.lost():
		s.ending = broken
		s.unreachable = pingTimeout + reconnectDelay
		s.total += s.unreachable
	}
	return s
}
