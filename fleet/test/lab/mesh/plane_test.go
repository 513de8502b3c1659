//go:build linux

package mesh

import (
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// An edge of the production binary follows a control plane through all documented mesh
// features, and its clients notice nothing.
func TestControlPlaneSteersEdge(t *testing.T) {
	w := newWorld(t)
	p, err := startPlane(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.stop)
	at := func(i int) string { return w.cores[i].address }
	steer := func(pools ...pool) {
		t.Helper()
		if err := p.steer(pools...); err != nil {
			t.Fatal(err)
		}
	}
	one := func(name string, weight uint32, addresses ...string) pool {
		return pool{name: name, weight: weight, places: []place{{region: "eu", addresses: addresses}}}
	}
	steer(one("stable", 100, at(0)))
	w.serve("xds:///"+service, func(tls string) string { return bootstrap(p.address, node, "eu", tls, nil) })
	w.settles(3, 0)

	t.Run("weights", func(t *testing.T) {
		steer(one("stable", 80, at(0)), one("canary", 20, at(1)))
		// Of 100 connections, 20 ± 4 go to the canary, so 5 and 45 are very unlikely.
		n := w.throws(100)
		if sum := n[0] + n[1]; n[2] != 0 || n[1]*100 < 5*sum || n[1]*100 > 45*sum {
			t.Errorf("connections went %v; want 80 to 20", n)
		}
		t.Logf("80 to 20: %v", n)
	})

	t.Run("locality", func(t *testing.T) {
		steer(pool{name: "stable", weight: 100, places: []place{
			{region: "eu", priority: 0, addresses: []string{at(0)}}, {region: "us", priority: 1, addresses: []string{at(1), at(2)}},
		}})
		t.Logf("only the own region after %v", w.settles(10, 0))
		w.cores[0].end(syscall.SIGKILL)
		t.Logf("the other region after %v", w.settles(3, 1, 2))
		w.run(w.cores[0])
		t.Logf("home again %v after the node was ready", w.settles(5, 0))
	})

	t.Run("outlier", func(t *testing.T) {
		sick := startSick(t, w)
		// An edge picks a node twice each time, for its feed and for its lanes. With an
		// even number of healthy nodes, half of them would never get the lanes.
		sure := one("stable", 100, at(0), at(1), at(2), sick.address)
		steer(sure)
		w.eventually("calls reach the sick node", func() bool { return sick.calls.Load() >= 3 })
		sure.outliers = true
		steer(sure)
		// Once it is ejected, it gets no calls, however often the others are chosen.
		for calls := sick.calls.Load(); ; calls = sick.calls.Load() {
			w.throws(20)
			if sick.calls.Load() == calls {
				break
			}
			if t.Context().Err() != nil || calls > 1000 {
				t.Fatalf("the sick node was called %d times and is still in", calls)
			}
		}
		if n := w.throws(20); slices.Contains(n[:], 0) {
			t.Errorf("healthy nodes were ejected: connections went %v", n)
		}
	})

	t.Run("the mesh's own TLS", func(t *testing.T) {
		secure := one("secure", 100, at(2))
		secure.peer = "spiffe://barrage/mesh/core/"
		steer(secure)
		w.settles(5, 2)
		secure = one("wrong", 100, at(1))
		secure.peer = "spiffe://barrage/mesh/hook/"
		steer(secure)
		w.refuses()
	})

	t.Run("control plane gone", func(t *testing.T) {
		steer(one("stable", 100, at(0)))
		w.settles(3, 0)
		p.stop()
		if n := w.throws(20); n[1]+n[2] != 0 {
			t.Errorf("without a control plane connections went %v; it had said c1", n)
		}
	})
}

// A sick core node has a good certificate and fails every call.
type sick struct {
	address string
	calls   atomic.Int64
}

func startSick(t *testing.T, w *world) *sick {
	t.Helper()
	creds, err := pki.Load(w.issue(pki.Core, "sick"), nil)
	if err != nil {
		t.Fatal(err)
	}
	ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &sick{address: ln.Addr().String()}
	server := grpc.NewServer(grpc.Creds(credentials.NewTLS(creds.ServerConfig("h2"))), grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		s.calls.Add(1)
		return status.Error(codes.Unavailable, "sick")
	}))
	go server.Serve(ln) //nolint:errcheck // ends with Stop
	t.Cleanup(server.Stop)
	return s
}
