package client_test

import (
	"context"
	"crypto/tls"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/transport"
)

type overloadedScreen struct{}

func (overloadedScreen) RefusesAll() bool            { return true }
func (overloadedScreen) WantsProof() bool            { return false }
func (overloadedScreen) Refuses(netip.AddrPort) bool { return true }

// quicRefusal returns the error with which a real listener refuses a client.
func quicRefusal(t *testing.T) error {
	listener, err := transport.ListenQUIC("127.0.0.1:0", new(tls.Config), transport.Options{Screen: overloadedScreen{}})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()

	_, err = transport.Dial(t.Context(), "quic://"+listener.Addr().String(), transport.DialOptions{})
	return err
}

// A refusingDialer fails its first attempts, and records when each attempt began.
type refusingDialer struct {
	*clienttest.Server
	refusal  error
	refusals int
	attempts []time.Time
}

func (d *refusingDialer) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	d.attempts = append(d.attempts, time.Now())
	if len(d.attempts) <= d.refusals {
		return nil, d.refusal
	}
	return d.Server.Dial(ctx, endpoint)
}

func TestClientPausesAfterQUICRefusal(t *testing.T) {
	refusal := quicRefusal(t)
	for name, tc := range map[string]struct {
		endpoints []string
		wantWaits []int64 // in milliseconds
	}{
		"one endpoint":              {[]string{edgeA}, []int64{1550, 3100, 6200, 6400}},
		"the next is tried at once": {[]string{edgeA, edgeB}, []int64{0, 1550, 0}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				dialer := &refusingDialer{Server: clienttest.New(), refusal: refusal, refusals: len(tc.wantWaits)}
				dial(t, dialer.Server, func(c *client.Config) {
					c.Endpoints = tc.endpoints
					c.Dialer = dialer
					c.Rand = func() float64 { return 0.5 }
				})

				var waits []int64
				for i, began := range dialer.attempts[1:] {
					waits = append(waits, began.Sub(dialer.attempts[i]).Milliseconds())
				}
				if !slices.Equal(waits, tc.wantWaits) {
					t.Errorf("waited %d ms, want %d", waits, tc.wantWaits)
				}
			})
		})
	}
}
