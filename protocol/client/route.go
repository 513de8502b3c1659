package client

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/transport"
)

// maxRoutes bounds the endpoints that a client remembers: more than a federation sends in
// one hint.
const maxRoutes = 32

// routes are the endpoints in the order in which they are tried.
type routes struct {
	urls   []string
	at     int  // index of the next one to try
	secure bool // the configured endpoints are encrypted, so learnt ones must be too
	udp    bool // a configured endpoint uses UDP, so learnt ones may too: many networks block UDP
	// unstable endpoints accept clients but soon lose them. They are always tried last.
	unstable []string
}

func newRoutes(configured []string) routes {
	r := routes{urls: slices.Clone(configured), secure: true}
	for _, u := range configured {
		r.secure = r.secure && transport.KindOf(u).Encrypted
		r.udp = r.udp || transport.OverUDP(u)
	}
	return r
}

// usable reports whether a learnt endpoint may be tried.
func (r *routes) usable(endpoint string) bool {
	secureEnough := !r.secure || transport.KindOf(endpoint).Encrypted
	transportAllowed := r.udp || !transport.OverUDP(endpoint)
	return endpoint != "" && secureEnough && transportAllowed
}

// next returns the endpoint to try. roundOver reports that all of them have been tried since
// the last success.
func (r *routes) next() (endpoint string, roundOver bool) {
	endpoint = r.urls[r.at]
	r.at = (r.at + 1) % len(r.urls)
	return endpoint, r.at == 0
}

// prefer moves endpoints to the front, in their order.
func (r *routes) prefer(endpoints ...string) {
	var ordered []string
	for _, e := range endpoints {
		if r.usable(e) && !slices.Contains(ordered, e) {
			ordered = append(ordered, e)
		}
	}
	for _, e := range r.urls {
		if !slices.Contains(ordered, e) {
			ordered = append(ordered, e)
		}
	}

	r.urls = ordered[:min(len(ordered), maxRoutes)]
	r.at = 0
	r.sort()
}

// markUnstable moves endpoint behind all stable ones and keeps it there.
func (r *routes) markUnstable(endpoint string) {
	if !slices.Contains(r.unstable, endpoint) {
		r.unstable = append(r.unstable, endpoint)
		r.unstable = r.unstable[max(0, len(r.unstable)-maxRoutes):]
	}
	r.at = 0
	r.sort()
}

// sort moves the unstable endpoints to the end.
func (r *routes) sort() {
	slices.SortStableFunc(r.urls, func(a, b string) int {
		return slices.Index(r.unstable, a) - slices.Index(r.unstable, b) // -1: stable
	})
}

// avoid moves endpoint to the end.
func (r *routes) avoid(endpoint string) {
	i := slices.Index(r.urls, endpoint)
	if i < 0 || len(r.urls) == 1 {
		return
	}
	r.urls = append(slices.Delete(r.urls, i, i+1), endpoint)
	r.at = 0
}

const (
	backoffMin    = 100 * time.Millisecond
	backoffMax    = 30 * time.Second
	stableAfter   = 10 * time.Second // a connection that lasts this long resets the back-off
	minRetryAfter = 50 * time.Millisecond
	// maxLimitJitter is how much longer than slow mode or a rate limit demands a publish may wait.
	maxLimitJitter = 500 * time.Millisecond
	// shortLived is how many connections in a row may end before they are stable. After
	// that their endpoints count as unstable.
	shortLived = 2
)

// backoff is full-jitter exponential back-off.
type backoff struct {
	rounds   int
	refusals int // attempts that an edge has answered with a close frame
}

// refusalEndsRound counts a refusal. A round has as many of them as there are endpoints.
func (b *backoff) refusalEndsRound(endpoints int) bool {
	b.refusals++
	return b.refusals%endpoints == 0
}

func (b *backoff) next(rand func() float64) time.Duration {
	ceiling := backoffMax
	if b.rounds < 9 { // 100 ms << 9 is beyond backoffMax
		ceiling = min(backoffMax, backoffMin<<b.rounds)
	}
	b.rounds++
	return time.Duration(rand() * float64(ceiling))
}

// A refusal over QUIC arrives at once, whereas an overloaded edge lets an attempt over TCP wait for seconds. Without a
// pause in its place, clients would use the edge's CPU time for refusals, and reach backoffMax while the wave is still
// being served.
const (
	refusalPauseMin       = time.Second
	refusalPauseDoublings = 2
)

// afterRefusal is next for an attempt that an edge has refused in the QUIC handshake.
func (b *backoff) afterRefusal(rand func() float64) time.Duration {
	pause := refusalPauseMin << min(b.rounds, refusalPauseDoublings)
	return within(pause, 2*pause, rand) + b.next(rand)
}

// within returns a random time in [low, high].
func within(low, high time.Duration, rand func() float64) time.Duration {
	if high <= low {
		return low
	}
	return low + time.Duration(rand()*float64(high-low))
}
