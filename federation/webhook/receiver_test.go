package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"

	"github.com/barrage-im/barrage/protocol/httpapi/signature"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const testSecret = "0123456789abcdefghijklmnopqrstuvwxyz"

// A network connects processes and receivers in memory, so that tests run in virtual
// time. Its names are those of private addresses.
type network struct {
	mu        sync.Mutex // guards the fields below
	listeners map[string]*listener
}

type listener struct {
	conns  chan net.Conn
	closed chan struct{}
	once   sync.Once
}

func (l *listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *listener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (l *listener) Addr() net.Addr { return &net.TCPAddr{} }

func (n *network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.mu.Unlock()
	if l == nil {
		return nil, errors.New("connection refused")
	}
	ours, theirs := net.Pipe()
	select {
	case l.conns <- theirs:
		return ours, nil
	case <-l.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// resolve knows the names 10-0-0-1, 10-0-0-2 …
func (n *network) resolve(_ context.Context, _, host string) ([]netip.Addr, error) {
	ip, err := netip.ParseAddr(strings.ReplaceAll(host, "-", "."))
	return []netip.Addr{ip}, err
}

// A delivery is a request that a receiver has received.
type delivery struct {
	at      time.Time
	header  http.Header
	raw     string
	payload Payload
}

// A receiver is the back end of an application.
type receiver struct {
	url      string
	response func(w http.ResponseWriter, r *http.Request, n int) // n: how many requests came before

	mu  sync.Mutex // guards the field below
	got []delivery
}

// serve starts a receiver at an IP address.
func (n *network) serve(t *testing.T, ip string, response func(w http.ResponseWriter, r *http.Request, n int)) *receiver {
	t.Helper()
	r := &receiver{url: "http://" + strings.ReplaceAll(ip, ".", "-") + "/events", response: response}
	l := &listener{conns: make(chan net.Conn), closed: make(chan struct{})}
	n.mu.Lock()
	if n.listeners == nil {
		n.listeners = map[string]*listener{}
	}
	n.listeners[ip+":80"] = l
	n.mu.Unlock()
	server := &http.Server{Handler: r, ErrorLog: log.New(io.Discard, "", 0)}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	t.Cleanup(func() {
		if err := errors.Join(server.Shutdown(context.Background()), <-ended); !errors.Is(err, http.ErrServerClosed) {
			t.Error(err)
		}
	})
	return r
}

func (r *receiver) ServeHTTP(w http.ResponseWriter, q *http.Request) {
	raw, err := io.ReadAll(q.Body)
	if err != nil {
		return // the sender has given up
	}
	d := delivery{at: time.Now(), header: q.Header, raw: string(raw)}
	if err := json.Unmarshal(raw, &d.payload); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	r.mu.Lock()
	n := len(r.got)
	r.got = append(r.got, d)
	r.mu.Unlock()
	if r.response != nil {
		r.response(w, q, n)
	}
}

func (r *receiver) deliveries() []delivery {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.got)
}

// process runs a federation process's service, and returns the function that stops it.
func process(t *testing.T, core *fakeCore, n *network) (s *Service, stop func()) {
	t.Helper()
	return processWith(t, Config{Private: true}, core, n)
}

func processWith(t *testing.T, cfg Config, core *fakeCore, n *network) (s *Service, stop func()) {
	t.Helper()
	cfg.Secret = tempfile.Write(t, "webhooks.secret", testSecret)
	s, err := newService(t, cfg, core)
	if err != nil {
		t.Fatal(err)
	}
	options := clientOptions(cfg)
	options.Lookup = n.resolve
	options.Dial = n.dial
	s.poster = newPoster(options)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- s.Run(ctx) }()
	stop = sync.OnceFunc(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(stop)
	return s, stop
}

// bubble runs a test in virtual time.
func bubble(t *testing.T, test func(t *testing.T, n *network)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, &network{}) })
}

// until lets virtual time pass until a condition is true.
func until(t *testing.T, what string, so func() bool) {
	t.Helper()
	for began := time.Now(); !so(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > 24*time.Hour {
			t.Fatalf("%s: not within a day", what)
		}
	}
}

// verify checks a delivery with a key.
func (d delivery) verify(t *testing.T, key string) error {
	t.Helper()
	k, err := signature.ParseKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return k.Verify(d.header, []byte(d.raw), d.at)
}

func hook(name string, r *receiver) *rpc.Webhook { return &rpc.Webhook{Name: name, Url: r.url} }
