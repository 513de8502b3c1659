package client_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
)

// slowDialer delays connections to some endpoints.
type slowDialer struct {
	*clienttest.Server
	delays map[string]time.Duration
}

func (d slowDialer) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	select {
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-time.After(d.delays[endpoint]):
		return d.Server.Dial(ctx, endpoint)
	}
}

func TestSilentEndpointsDoNotBlockOthers(t *testing.T) {
	const edgeC, never = "ws://c", time.Hour
	for name, tt := range map[string]struct {
		delays map[string]time.Duration
		token  time.Duration
		want   string
		after  time.Duration
	}{
		"two are silent":     {delays: map[string]time.Duration{edgeA: never, edgeB: never}, want: edgeC, after: 3 * time.Second},
		"a slow network":     {delays: map[string]time.Duration{edgeA: 4 * time.Second, edgeB: 4 * time.Second, edgeC: 4 * time.Second}, want: edgeA, after: 4 * time.Second},
		"a slow application": {token: 4 * time.Second, want: edgeA, after: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, start := clienttest.New(), time.Now()
				dial(t, s, func(c *client.Config) {
					c.Endpoints, c.Dialer = []string{edgeA, edgeB, edgeC}, slowDialer{s, tt.delays}
					c.Token = func(context.Context) (string, error) { time.Sleep(tt.token); return "", nil }
				})
				if took := time.Since(start); took != tt.after {
					t.Errorf("connected after %v, want %v", took, tt.after)
				}
				settle(time.Minute)
				wantConnected(t, s, tt.want)
				if !slices.Equal(s.Dials(), []string{tt.want}) {
					t.Errorf("the other attempts went on: %v", s.Dials())
				}
			})
		})
	}
}
