package rooms

import (
	"log/slog"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// A tracedUser publishes to one room.
type tracedUser struct {
	*tracer
	claims *auth.Claims
	room   string
}

// newTracedUser returns a user of an edge that traces this share of the messages.
func newTracedUser(t testing.TB, share float64) *tracedUser {
	t.Helper()
	spans, err := trace.Start(trace.Options{
		Config: trace.Config{Share: share, Rate: 1e9}, Getenv: func(string) string { return "" },
	}, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(spans.Close)
	s := &tracedUser{tracer: &tracer{spans: spans, log: slog.New(slog.DiscardHandler)}, room: "lobby"}
	s.claims = &auth.Claims{User: "ann", Rooms: []token.Grant{{Pattern: "*", Role: protocol.RoleOwner}}}
	return s
}

// untraced does the tracing work for a message that is not traced.
func (s *tracedUser) untraced(p *protocol.Publish, out *upstream.Publish, r *rpc.Result, now time.Time) (traced bool) {
	if parent, chosen := s.choose(s.claims, s.room, p.Traceparent, now); chosen {
		out.Trace = beginTrace(parent, out, nil)
	}
	return s.end(out, r, protocol.OK, time.Millisecond) != ""
}

func TestUntracedMessageDoesNotAllocate(t *testing.T) {
	for _, share := range []float64{0, 1e-12} {
		s, now := newTracedUser(t, share), time.Now()
		p, out, r := &protocol.Publish{}, &upstream.Publish{Room: "lobby"}, &rpc.Result{Seq: 1}
		if n := testing.AllocsPerRun(1000, func() {
			if s.untraced(p, out, r, now) {
				t.Error("the message was traced")
			}
		}); n != 0 {
			t.Errorf("share %v: %v allocations", share, n)
		}
	}
	s := newTracedUser(t, 1)
	if !s.untraced(&protocol.Publish{}, &upstream.Publish{Room: "lobby"}, &rpc.Result{Seq: 1}, time.Now()) {
		t.Error("with share 1 a message is not traced")
	}
}

// Clients may have messages traced only if their token allows it. Otherwise anyone could
// fill the collector.
func TestClientTraceNeedsTokenPermission(t *testing.T) {
	const theirs = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01"
	s, now := newTracedUser(t, 1e-12), time.Now()
	p := &protocol.Publish{Traceparent: []byte(theirs)}
	if _, chosen := s.choose(s.claims, s.room, p.Traceparent, now); chosen {
		t.Error("a message was traced for an owner without the grant")
	}
	s.claims.Rooms = append(s.claims.Rooms, token.Grant{Pattern: "lobby", Verbs: []string{token.Trace}})
	if parent, chosen := s.choose(s.claims, s.room, p.Traceparent, now); !chosen || parent.ID() != theirs[3:35] {
		t.Errorf("with the grant: %v, %v", parent.ID(), chosen)
	}
	s.room = "elsewhere"
	if _, chosen := s.choose(s.claims, s.room, p.Traceparent, now); chosen {
		t.Error("a message was traced in a room without the grant")
	}
}

func BenchmarkUntracedMessage(b *testing.B) {
	for name, share := range map[string]float64{"off": 0, "on": 1e-12} {
		b.Run(name, func(b *testing.B) {
			s, now := newTracedUser(b, share), time.Now()
			p, out, r := &protocol.Publish{}, &upstream.Publish{Room: "lobby"}, &rpc.Result{Seq: 1}
			b.ReportAllocs()
			for b.Loop() {
				s.untraced(p, out, r, now)
			}
		})
	}
}
