package dialer_test

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// A place is a fake listener at an address.
type place struct {
	after time.Duration // until it responds; negative: it never does
	conn  *conn         // nil: it refuses the connection
}

type conn struct {
	net.Conn
	closed atomic.Bool
}

func (c *conn) Close() error {
	c.closed.Store(true)
	return nil
}

func dialPlaces(places map[string]place) dialer.Dial {
	return func(ctx context.Context, address string) (net.Conn, error) {
		p, ok := places[address]
		if !ok {
			return nil, errors.New("unknown address: " + address)
		}
		if p.after < 0 {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		time.Sleep(p.after)
		if p.conn == nil {
			return nil, errors.New("refused by " + address)
		}
		return p.conn, nil
	}
}

func TestFirstConnectionWins(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		what   string
		places map[string]place
		from   string        // address of the connection returned; empty: none
		after  time.Duration // since the start
	}{
		{"the first has a head start", map[string]place{"a": {after: 200 * time.Millisecond, conn: new(conn)}, "b": {conn: new(conn)}}, "a", 200 * time.Millisecond},
		{"the head start ends", map[string]place{"a": {after: -1}, "b": {after: time.Millisecond, conn: new(conn)}}, "b", dialer.AttemptDelay + time.Millisecond},
		{"the first may still win after its head start", map[string]place{"a": {after: 300 * time.Millisecond, conn: new(conn)}, "b": {after: time.Second, conn: new(conn)}}, "a", 300 * time.Millisecond},
		{"a refusal ends the head start", map[string]place{"a": {}, "b": {conn: new(conn)}}, "b", 0},
		{"all refuse", map[string]place{"a": {}, "b": {after: time.Second}}, "", time.Second},
		{"none answers", map[string]place{"a": {after: -1}, "b": {after: -1}}, "", 3 * time.Second},
	} {
		t.Run(c.what, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				began := time.Now()
				got, err := dialer.Race(ctx, dialPlaces(c.places), "a", "b")
				if took := time.Since(began); took != c.after {
					t.Errorf("returned after %v, want %v", took, c.after)
				}
				if c.from == "" {
					if got != nil || err == nil {
						t.Errorf("got %v, %v", got, err)
					}
					return
				}
				if err != nil || got != c.places[c.from].conn {
					t.Errorf("got %v, %v", got, err)
				}
				time.Sleep(time.Minute) // until the slower connections are established
				for address, p := range c.places {
					if address != c.from && p.conn != nil && p.after > 0 && !p.conn.closed.Load() {
						t.Errorf("the slower connection to %s was not closed", address)
					}
				}
			})
		})
	}
}

// If DNS is down, or has lost half of its servers, a process can still be
// reached at its last known address.
func TestLastKnownAddressIsUsedWhenNamesDoNotResolve(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		there := new(conn)
		places := map[string]place{"core-1.example.com:7000": {after: -1}, "192.0.2.1:7000": {conn: there}}
		names := map[string]string{"core-1.example.com": "::ffff:192.0.2.1"}
		var requested []string
		resolve := func(_ context.Context, _, host string) ([]netip.Addr, error) {
			requested = append(requested, host)
			ip, err := netip.ParseAddr(names[host])
			return []netip.Addr{ip}, err
		}
		var cache dialer.AddressCache
		dial := func() (net.Conn, error) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return cache.Dial(dialPlaces(places))(ctx, "core-1.example.com:7000")
		}
		if _, err := dial(); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("nothing is cached yet, so the dial should time out: %v", err)
		}
		addresses := []string{"core-1.example.com:7000", "192.0.2.9:7000"}
		cache.Learn(t.Context(), resolve, addresses)
		if len(requested) != 1 {
			t.Errorf("resolved %q, want the one host name", requested)
		}
		clear(names) // from here on no name resolves
		cache.Learn(t.Context(), resolve, addresses)
		if got, err := dial(); got != there || err != nil {
			t.Errorf("got %v, %v", got, err)
		}
	})
}
