package canary

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/client/clienttest"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

const eu, us = "tcp://eu:1", "tcp://us:1"

// changed replaces the text of every message that the server delivers.
func changed(s *clienttest.Server, text func(string) string) {
	s.Deliver = func(f *wire.ServerFrame) *wire.ServerFrame {
		other, ok := proto.Clone(f).(*wire.ServerFrame)
		if !ok || f.GetBatch() == nil {
			return f
		}
		for _, m := range other.GetBatch().GetMessages() {
			m.Text = text(m.GetText())
		}
		return other
	}
}

func TestAccount(t *testing.T) {
	for name, c := range map[string]struct {
		service  func(s *clienttest.Server)
		during   func(s *clienttest.Server) // called after one minute
		region   string
		known    bool
		wantText string // part of the expected problem; empty: there is none
	}{
		"well":                      {region: "eu", known: true},
		"no endpoints":              {region: "ap"},
		"never connected":           {service: func(s *clienttest.Server) { s.Down(eu) }, region: "eu"},
		"the other region is away":  {during: func(s *clienttest.Server) { s.Down(us) }, region: "eu", known: true},
		"its edges are away":        {during: func(s *clienttest.Server) { s.Down(eu) }, region: "eu", known: true, wantText: "canary messages were refused"},
		"the other region is late":  {service: func(s *clienttest.Server) { s.Down(us) }, during: func(s *clienttest.Server) { s.Up(us) }, region: "eu", known: true},
		"a restart of an edge":      {during: func(s *clienttest.Server) { s.Down(eu); time.Sleep(time.Second); s.Up(eu) }, region: "eu", known: true},
		"away for longer than late": {during: func(s *clienttest.Server) { s.Down(eu); time.Sleep(2 * lateAfter); s.Up(eu) }, region: "eu", known: true, wantText: "took more than 10s"},
		"one is lost in each region": {service: func(s *clienttest.Server) {
			changed(s, func(x string) string { return strings.Replace(x, "eu 7", "x", 1) })
		}, region: "eu", known: true, wantText: "canary messages were lost"},
		"one comes twice": {service: func(s *clienttest.Server) {
			changed(s, func(x string) string { return strings.Replace(x, "eu 8", "eu 7", 1) })
		}, region: "eu", known: true, wantText: "arrived twice"},
		"refused": {service: func(s *clienttest.Server) {
			s.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
				if f.GetPublish() == nil {
					return nil
				}
				return clienttest.Refusal(protocol.Errorf(protocol.Forbidden, "not here"))
			}
		}, region: "eu", wantText: "were refused: "},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := clienttest.New()
				if c.service != nil {
					c.service(s)
				}
				began := time.Now()
				all := Start(t.Context(), Config{Regions: map[string][]string{"eu": {eu}, "us": {us}}, Dialer: s})
				defer all.Close()
				time.Sleep(time.Minute)
				if c.during != nil {
					c.during(s)
				}
				time.Sleep(2 * lossTimeout)
				result := all.Account(c.region, began)
				text := strings.Join(slices.Concat(result.Faults, result.Delays), "; ")
				if result.Known != c.known || (text == "") != (c.wantText == "") || !strings.Contains(text, c.wantText) || result.Figures == "" {
					t.Errorf("got %+v, want known %t and the problem %q", result, c.known, c.wantText)
				}
			})
		})
	}
}

func TestAccountCountsRetries(t *testing.T) {
	for code, want := range map[protocol.Code]int{protocol.Overloaded: 1, protocol.RateLimited: 0} {
		synctest.Test(t, func(t *testing.T) {
			server := clienttest.New()
			hasRefused := false
			server.Command = func(_ string, f *wire.ClientFrame) *wire.ServerFrame {
				if f.GetPublish() == nil || hasRefused {
					return nil
				}
				hasRefused = true
				return clienttest.Refusal(protocol.Errorf(code, "not now"))
			}

			began := time.Now()
			all := Start(t.Context(), Config{Regions: map[string][]string{"eu": {eu}}, Dialer: server})
			defer all.Close()
			time.Sleep(time.Minute)

			if got := all.Account("eu", began); got.Retries != want || len(got.Delays) > 0 {
				t.Errorf("%s: got %+v, want %d retries and no delay", code.Name(), got, want)
			}
		})
	}
}

// An edge in trouble redirects its clients to other regions. A canary stays, so that
// it notices the problem.
func TestCanaryStaysInItsRegion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := clienttest.New()
		s.Endpoints = []string{us}
		all := Start(t.Context(), Config{Regions: map[string][]string{"eu": {eu}}, Dialer: s})
		defer all.Close()
		time.Sleep(time.Second)
		s.Down(eu)
		time.Sleep(time.Minute)
		for _, d := range s.Dials() {
			if d != eu {
				t.Errorf("it connected to %s", d)
			}
		}
	})
}

func TestLoad(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key.pem")
	private, _, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(key, private, 0o600); err != nil {
		t.Fatal(err)
	}
	cfg, err := Load(Options{Key: key, Issuer: "fleet"})
	if err != nil {
		t.Fatal(err)
	}
	if signed, err := cfg.Token("canary-eu", "canary-x"); err != nil || strings.Count(signed, ".") != 2 {
		t.Errorf("%q %v", signed, err)
	}
	for _, o := range []Options{{Key: key + "x"}, {CA: key}, {CA: key + "x"}} {
		if _, err := Load(o); err == nil {
			t.Errorf("%+v was accepted", o)
		}
	}
}

// Two processes may continue the same rollout, one after the other or at the same time.
func TestRolloutHasOneRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		cfg := Config{Regions: map[string][]string{"eu": {eu}}, Dialer: clienttest.New(), Rollout: "a"}
		first := Start(t.Context(), cfg)
		defer first.Close()
		second := Start(t.Context(), cfg)
		defer second.Close()
		cfg.Rollout = "b"
		other := Start(t.Context(), cfg)
		defer other.Close()
		time.Sleep(time.Minute)

		if first.room != second.room || first.room == other.room || !experience.IsCanaryRoom(first.room) {
			t.Errorf("got the rooms %s and %s for one rollout, and %s for another", first.room, second.room, other.room)
		}
		if result := first.Account("eu", began); !result.Known || len(result.Faults) > 0 {
			t.Errorf("the other process's messages have disturbed the result: %+v", result)
		}
	})
}

// splitDialer sends the first connection, which is the viewer's, to another server.
type splitDialer struct {
	first, rest client.Dialer
	used        atomic.Bool
}

func (d *splitDialer) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	used := d.used.Swap(true)
	if used {
		return d.rest.Dial(ctx, endpoint)
	}
	return d.first.Dial(ctx, endpoint)
}

func TestAccountReportsFrozenViewer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		all := Start(t.Context(), Config{Regions: map[string][]string{"eu": {eu}}, Dialer: &splitDialer{first: clienttest.New(), rest: clienttest.New()}})
		defer all.Close()
		time.Sleep(lateAfter + time.Second)
		broken := all.Account("eu", began).Delays
		if len(broken) != 1 || !strings.Contains(broken[0], "viewer waited") {
			t.Errorf("broken: %q; want only the viewer's wait", broken)
		}
	})
}
