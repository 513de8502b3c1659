package sharedport

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/handshake"
	"github.com/barrage-im/barrage/protocol/transport"
)

const (
	clientIdle, clientHeader = 30 * time.Second, 5 * time.Second // of transport.NewHTTPServer
	apiIdle                  = 2 * time.Minute

	backEndIP, viewerIP = "192.0.2.1", "192.0.2.2"
)

// A fixture is a shared port without a network. Its API takes the tokens "service" and "user".
type fixture struct {
	*Port
	conns chan net.Conn
	full  atomic.Bool
}

func (f *fixture) Accept() (net.Conn, error) {
	if nc, ok := <-f.conns; ok {
		return nc, nil
	}
	return nil, net.ErrClosed
}
func (f *fixture) Close() error { close(f.conns); return nil }
func (*fixture) Addr() net.Addr { return &net.UnixAddr{Name: "pipe"} }

func start(t *testing.T) *fixture {
	f := &fixture{conns: make(chan net.Conn)}
	f.Port = New(Options{BackEnds: []string{backEndIP}, MaxBytes: unidentifiedBytes, Full: f.full.Load})

	server := transport.NewHTTPServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	transport.CountRefused(server, func(string) {})
	f.Configure(server, &http.Server{
		ReadHeaderTimeout: clientHeader, ReadTimeout: 15 * time.Second, WriteTimeout: 45 * time.Second, IdleTimeout: apiIdle, MaxHeaderBytes: 256 << 10,
	})

	mux := http.NewServeMux()
	mux.Handle("/", f.ForClients(server.Handler))
	mux.Handle("/api", f.ForAPI(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if token := r.Header.Get("Authorization"); token != "" {
			Authenticated(w, r, token == "service")
		}
		if _, err := io.ReadAll(r.Body); err != nil {
			w.WriteHeader(http.StatusBadRequest)
		}
		duration, _ := time.ParseDuration(r.FormValue("takes"))
		time.Sleep(duration)
	})))
	server.Handler = mux

	go func() { _ = server.Serve(f.Listener(f)) }()
	t.Cleanup(func() { _ = server.Close() })
	return f
}

type addressedConn struct {
	net.Conn
	ip string
}

func (c addressedConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.ParseIP(c.ip)} }

func (f *fixture) dial(ip string) net.Conn {
	client, server := net.Pipe()
	f.conns <- addressedConn{server, ip}
	return client
}

// get returns the status of the response, or 0 if there is none.
func get(nc net.Conn, path, token string) int {
	go fmt.Fprintf(nc, "GET %s HTTP/1.1\r\nHost: edge\r\nAuthorization: %s\r\n\r\n", path, token)
	return readStatus(nc)
}

func readStatus(nc net.Conn) int {
	res, err := http.ReadResponse(bufio.NewReader(nc), nil)
	if err != nil {
		return 0
	}
	defer res.Body.Close()
	return res.StatusCode
}

func TestIdleTimeouts(t *testing.T) {
	for name, tc := range map[string]struct {
		ip, path, token string
		full            bool
		others          int // unused connections that came before
		want            time.Duration
	}{
		"back end":                {ip: viewerIP, path: "/api", token: "service", want: apiIdle},
		"back end at a full edge": {ip: viewerIP, path: "/api", token: "service", full: true, want: apiIdle},
		"user":                    {ip: viewerIP, path: "/api", token: "user", want: apiIdle},
		"user at a full edge":     {ip: viewerIP, path: "/api", token: "user", full: true},
		"no token":                {ip: viewerIP, path: "/api", want: clientIdle},
		"no token at a full edge": {ip: viewerIP, path: "/api", full: true},
		"viewer":                  {ip: viewerIP, path: "/sdk", want: clientIdle},
		"silent viewer":           {ip: viewerIP, want: clientHeader},
		"spare connection":        {ip: backEndIP, others: handshake.MaxUnused - 1, want: apiIdle},
		"too many spare ones":     {ip: backEndIP, others: handshake.MaxUnused, want: clientHeader},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := start(t)
				f.full.Store(tc.full)
				for range tc.others {
					f.dial(tc.ip)
				}
				time.Sleep(time.Second)

				nc := f.dial(tc.ip)
				began := time.Now()
				if tc.path != "" {
					get(nc, tc.path, tc.token)
				}
				_, _ = io.Copy(io.Discard, nc)

				if got := time.Since(began); got != tc.want {
					t.Errorf("closed after %v, want %v", got, tc.want)
				}
			})
		})
	}
}

func TestLateFirstRequestMayHaveBody(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nc := start(t).dial(backEndIP)
		time.Sleep(time.Minute)

		fmt.Fprint(nc, "POST /api HTTP/1.1\r\nHost: edge\r\nContent-Length: 2\r\n\r\n")
		time.Sleep(time.Second)
		go fmt.Fprint(nc, "{}")

		if got := readStatus(nc); got != http.StatusOK {
			t.Errorf("status %d, want 200", got)
		}
	})
}

func TestRequestLimits(t *testing.T) {
	long := "?names=" + strings.Repeat("a", 100<<10)
	for name, tc := range map[string]struct {
		path, token string
		want        int
	}{
		"slow call":                 {"/api?takes=40s", "service", http.StatusOK},
		"slow call without a token": {"/api?takes=40s", "", 0},
		"long call":                 {"/api" + long, "service", http.StatusOK},
		"too long call":             {"/api" + long + long + long, "service", http.StatusRequestHeaderFieldsTooLarge},
		"long request of a viewer":  {"/sdk" + long, "", http.StatusRequestHeaderFieldsTooLarge},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				nc := start(t).dial(viewerIP)
				defer time.Sleep(time.Second) // net/http waits before it closes a connection with unread bytes
				defer nc.Close()

				if got := get(nc, tc.path, tc.token); got != tc.want {
					t.Errorf("status %d, want %d", got, tc.want)
				}
			})
		})
	}
}

func TestLargeHeadersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t)
		long := "/api?names=" + strings.Repeat("a", 100<<10)

		var buffered atomic.Int32
		for range 3 * maxLargeHeaders {
			nc := f.dial(viewerIP)
			go func() {
				if _, err := io.WriteString(nc, "GET "+long); err == nil {
					buffered.Add(1)
				}
			}()
		}
		synctest.Wait()
		if got := buffered.Load(); got != maxLargeHeaders {
			t.Errorf("%d unfinished large requests were read, want %d", got, maxLargeHeaders)
		}

		began := time.Now()
		if got := get(f.dial(backEndIP), long, "service"); got != http.StatusOK || time.Since(began) > 0 {
			t.Errorf("the back end got status %d after %v, want 200 at once", got, time.Since(began))
		}
		time.Sleep(time.Minute)
	})
}

func TestUnidentifiedConnectionsAreCounted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t)
		nc := f.dial(viewerIP)
		synctest.Wait()
		if f.CanIdentify() {
			t.Error("there is capacity beside a silent connection, want none")
		}

		get(nc, "/sdk", "")
		if !f.CanIdentify() {
			t.Error("there is no capacity after the first request")
		}
	})
}

func TestViewersAtBackEndAddressUseUpPriority(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t)
		peer := &net.TCPAddr{IP: net.ParseIP(viewerIP)}
		countPriorities := func() (n int) {
			for f.HasPriority(peer) {
				n++
			}
			return n
		}

		get(f.dial(viewerIP), "/api", "user")
		if got := countPriorities(); got != 0 {
			t.Errorf("after a user's call, %d handshakes have priority, want 0", got)
		}

		get(f.dial(viewerIP), "/api", "service")
		if got := countPriorities(); got != maxCredit {
			t.Errorf("after a back end's call, %d handshakes have priority, want %d", got, maxCredit)
		}

		get(f.dial(viewerIP), "/api", "service")
		if got := countPriorities(); got != 1 {
			t.Errorf("its next connection has earned %d, want 1", got)
		}
	})
}
