package alive_test

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/alive"
)

var limits = alive.Limits{Quiet: 10 * time.Second, Wait: 5 * time.Second}

// A wire is a connection whose far end can hang: it then discards everything and sends
// nothing.
type wire struct {
	net.Conn
	hangs *atomic.Bool
}

func (w wire) Write(p []byte) (int, error) {
	if w.hangs.Load() {
		return len(p), nil
	}
	return w.Conn.Write(p)
}

// wires is a listener without a network.
type wires chan net.Conn

func (w wires) Accept() (net.Conn, error) {
	if c, ok := <-w; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}
func (w wires) Close() error   { return nil }
func (w wires) Addr() net.Addr { return &net.UnixAddr{Name: "wires"} }

// A rig is a server and a client with an open stream.
type rig struct {
	dialled atomic.Int32
	hangs   atomic.Bool
	stream  grpc.ServerStreamingClient[grpc_health_v1.HealthCheckResponse]
	left    chan struct{} // closed when the server has seen the stream end
	end     func()
}

func start(t *testing.T, client, server alive.Limits) *rig {
	t.Helper()
	r := &rig{left: make(chan struct{})}
	in := make(wires)
	s := grpc.NewServer(
		grpc.Creds(alive.Credentials(insecure.NewCredentials(), server)),
		grpc.KeepaliveParams(keepalive.ServerParameters{Time: alive.Never}),
		// As in core nodes of all releases: they disconnect clients that ping more often.
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: 5 * time.Second, PermitWithoutStream: true}),
		grpc.StreamInterceptor(func(srv any, ss grpc.ServerStream, _ *grpc.StreamServerInfo, handle grpc.StreamHandler) error {
			defer close(r.left)
			return handle(srv, ss)
		}))
	grpc_health_v1.RegisterHealthServer(s, health.NewServer())
	go func() { _ = s.Serve(in) }()
	conn, err := grpc.NewClient("passthrough:///there", grpc.WithTransportCredentials(alive.Credentials(insecure.NewCredentials(), client)),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			r.dialled.Add(1)
			near, far := net.Pipe()
			in <- wire{far, &r.hangs}
			return wire{near, &r.hangs}, nil
		}))
	if err != nil {
		t.Fatal(err)
	}
	if r.stream, err = grpc_health_v1.NewHealthClient(conn).Watch(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil {
		t.Fatal(err)
	}
	if _, err := r.stream.Recv(); err != nil {
		t.Fatal(err)
	}
	r.end = func() {
		_ = conn.Close()
		close(in) // gRPC waits for Accept
		s.Stop()
	}
	return r
}

func TestQuietConnectionStays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := start(t, limits, limits)
		defer r.end()
		ended := make(chan error, 1)
		go func() {
			_, err := r.stream.Recv()
			ended <- err
		}()
		select {
		case err := <-ended:
			t.Fatalf("the stream ended: %v", err)
		case <-time.After(time.Hour):
		}
		if n := r.dialled.Load(); n != 1 {
			t.Errorf("%d connections were made", n)
		}
	})
}

func TestHangingPeerIsDisconnected(t *testing.T) {
	never := alive.Limits{Quiet: alive.Never, Wait: alive.Never}
	for _, c := range []struct {
		what           string
		client, server alive.Limits
	}{
		{"by the client", limits, never},
		{"by the server", never, limits},
	} {
		t.Run(c.what, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				r := start(t, c.client, c.server)
				defer r.end()
				time.Sleep(time.Minute)
				r.hangs.Store(true)
				began := time.Now()
				if c.client == limits {
					_, err := r.stream.Recv()
					if status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "hangs or is down") {
						t.Errorf("the client got the error %v", err)
					}
				} else {
					<-r.left
				}
				if took := time.Since(began); took < limits.Wait || took > limits.Quiet+limits.Wait {
					t.Errorf("the connection was closed after %v, want %v to %v", took, limits.Wait, limits.Quiet+limits.Wait)
				}
			})
		})
	}
}

// If the peer stops reading, pending writes and PINGs block. They must be released when
// the connection is closed.
func TestBlockedWriterIsFreed(t *testing.T) {
	near, far := net.Pipe() // the far end is never read
	defer far.Close()
	creds := alive.Credentials(insecure.NewCredentials(), alive.Limits{Quiet: 20 * time.Millisecond, Wait: 20 * time.Millisecond})
	conn, _, err := creds.ServerHandshake(near)
	if err != nil {
		t.Fatal(err)
	}
	freed := make(chan error, 1)
	go func() {
		_, err := conn.Write(make([]byte, 9))
		freed <- err
	}()
	select {
	case err := <-freed:
		if err == nil {
			t.Error("the write succeeded although nothing was read")
		}
	case <-time.After(10 * time.Second):
		t.Fatal("the write is still blocked")
	}
}
