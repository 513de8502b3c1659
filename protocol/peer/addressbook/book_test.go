package addressbook_test

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/addressbook"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

// The advertised address of node b, and IP addresses.
const (
	advertised = "b.example.com:7000"
	oldIP      = "192.0.2.2:7000"
	newIP      = "192.0.2.3:7000"
	cdn        = "192.0.2.99:7000"
)

// What can be at an IP address, besides a node. Without anything, connections are refused.
const (
	dropsPackets    = "drops packets"
	acceptsAndHangs = "accepts and hangs"
)

// A world is a network in which node a dials node b.
type world struct {
	t         *testing.T
	ca        *pki.CA
	file      string
	overrides addressbook.Overrides
	lifetime  time.Duration // of the certificate that a gets at its start
	book      *addressbook.Book
	stop      func()

	mu       sync.Mutex        // guards the fields below
	resolved string            // what b's name resolves to
	hosts    map[string]string // by IP address
	copyAt   string            // the IP address of a node of another cluster
	started  int64             // when b has started; 0: it is down
	fixed    *pki.Credentials  // what b presents; nil: a new certificate each time
}

// inWorld runs a test after a has found b at its advertised address.
func inWorld(t *testing.T, test func(*world)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ca, err := pki.NewCA("test", time.Now())
		if err != nil {
			t.Fatal(err)
		}
		w := &world{
			t: t, ca: ca, file: filepath.Join(t.TempDir(), addressbook.FileName), stop: func() {}, lifetime: time.Hour,
			resolved: oldIP, hosts: map[string]string{oldIP: "b"}, started: 1,
		}
		defer func() { w.stop() }()

		w.restart()
		test(w)
	})
}

func (w *world) credentials(name string, lifetime time.Duration) *pki.Credentials {
	certificate, err := w.ca.Issue(pki.Core, name, nil, lifetime)
	if err != nil {
		panic(err)
	}
	credentials, err := certificate.Credentials()
	if err != nil {
		panic(err)
	}
	return credentials
}

// restart starts node a again, and lets it make its first check.
func (w *world) restart() {
	w.stop()

	credentials := w.credentials("a", w.lifetime)
	book := addressbook.Open(addressbook.Config{
		File: w.file, Overrides: w.overrides, Log: slog.New(slog.DiscardHandler),
		Credentials: func() *pki.Credentials { return credentials },
		Peers:       func() []addressbook.Peer { return []addressbook.Peer{{Address: advertised, Name: "b"}} },
		Started: func(context.Context, addressbook.Peer) (int64, bool) {
			w.mu.Lock()
			defer w.mu.Unlock()
			return w.started, w.started != 0
		},
		IsMember: func(_ context.Context, _ addressbook.Peer, address string) bool {
			w.mu.Lock()
			defer w.mu.Unlock()
			return address != w.copyAt
		},
	})
	w.book = book

	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { book.Run(ctx, w.dial) })
	w.stop = func() {
		cancel()
		running.Wait()
	}
	time.Sleep(6 * time.Second)
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

type conn struct {
	net.Conn
	address string
}

func (c conn) RemoteAddr() net.Addr { return tcpAddress(c.address) }

func tcpAddress(address string) net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(address))
}

func (w *world) dial(ctx context.Context, address string) (net.Conn, error) {
	w.mu.Lock()
	if address == advertised {
		address = w.resolved
	}
	host := w.hosts[address]
	fixed := w.fixed
	w.mu.Unlock()

	client, server := net.Pipe()
	switch host {
	case "":
		return nil, errors.New("refused by " + address)
	case dropsPackets:
		<-ctx.Done()
		return nil, ctx.Err()
	case acceptsAndHangs:
	default:
		go func() {
			secure := tls.Server(server, cmp.Or(fixed, w.credentials(host, time.Hour)).ServerConfig("h2"))
			_, _ = io.WriteString(secure, "settings") // fails if the client only connects
		}()
	}
	return conn{client, address}, nil
}

// connect returns the IP address at which a dial of b's advertised address ends, or the error.
func (w *world) connect() string {
	ctx, cancel := context.WithTimeout(w.t.Context(), 5*time.Second)
	defer cancel()
	c, err := w.book.Dial(w.dial)(ctx, advertised)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	return c.RemoteAddr().String()
}

func (w *world) wantConnect(want string) {
	w.t.Helper()
	if got := w.connect(); !strings.HasSuffix(got, want) {
		w.t.Errorf("the dial ends with %q, want %q", got, want)
	}
}

func (w *world) wantFaults(after time.Duration, want int) {
	w.t.Helper()
	time.Sleep(after)
	if got := w.book.Faults(); len(got) != want {
		w.t.Errorf("%s later, the faults are %v, want %d", after, got, want)
	}
}

func TestLastAddressIsUsedAfterARestart(t *testing.T) {
	for _, atCDN := range []string{"", dropsPackets, acceptsAndHangs, "c"} {
		t.Run("the name leads to "+atCDN, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.change(func() {
					w.resolved = cdn
					w.hosts[cdn] = atCDN
				})
				w.restart()

				w.wantConnect(oldIP)
				if got := w.book.Expand([]string{advertised}); !slices.Equal(got, []string{oldIP}) {
					w.t.Errorf("the addresses to try are %q, want the one that works", got)
				}
			})
		})
	}
}

func TestMovedNodeIsFoundWhereItConnectsFrom(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() { w.hosts = map[string]string{oldIP: dropsPackets, newIP: "b"} })
		w.book.NoteSource("b", tcpAddress("192.0.2.3:41234"))
		w.wantConnect(newIP)

		w.restart()
		w.wantConnect(newIP)
	})
}

func TestCopyWithTheSameCertificateIsNotRemembered(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() {
			w.resolved = newIP
			w.hosts[newIP] = "b"
			w.copyAt = newIP
		})
		w.restart()

		w.wantConnect(oldIP)
	})
}

func TestOtherNodeAtTheLastAddressIsNotUsed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() {
			w.resolved = cdn
			w.hosts[oldIP] = "c"
		})
		w.restart()
		w.wantConnect("leads to core node c, not to b")
	})
}

func TestDamagedFileIsReplaced(t *testing.T) {
	for _, text := range []string{"", "null", `{"peers":{"b.exam`, `{"peers":{"` + advertised + `":{"name":"b","resolved":"?"}},"sources":{"b":"?"}}`} {
		inWorld(t, func(w *world) {
			w.stop()
			if err := os.WriteFile(w.file, []byte(text), 0o600); err != nil {
				w.t.Fatal(err)
			}
			w.restart()
			w.wantConnect(oldIP)

			w.change(func() { w.resolved = cdn })
			w.restart()
			w.wantConnect(oldIP)
		})
	}
}

func TestOverrideIsVerified(t *testing.T) {
	inWorld(t, func(w *world) {
		w.overrides = addressbook.Overrides{advertised: newIP}
		w.change(func() { w.hosts[newIP] = "c" })
		w.restart()
		w.wantConnect("leads to core node c, not to b")

		w.change(func() { w.hosts = map[string]string{newIP: "b"} })
		w.wantConnect(newIP)
		w.wantFaults(10*time.Minute, 0)
	})
}

func TestOverridesNeedPorts(t *testing.T) {
	for from, to := range map[string]string{"b.example.com": oldIP, advertised: "192.0.2.2", ":7000": oldIP} {
		if err := (addressbook.Overrides{from: to}).Validate(); err == nil {
			t.Errorf("%s=%s was accepted", from, to)
		}
	}
}

func TestBrokenAddressIsReportedUntilItWorks(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() { w.resolved = cdn })
		w.wantFaults(15*time.Second, 0)
		w.wantFaults(20*time.Second, 1)

		w.change(func() { w.started++ })
		w.restart()
		w.wantFaults(0, 1)

		w.change(func() { w.resolved = oldIP })
		w.wantFaults(11*time.Second, 0)
	})
}

func TestOwnExpiredCertificateIsNoFault(t *testing.T) {
	inWorld(t, func(w *world) {
		w.lifetime = 10 * time.Second
		w.restart()

		w.wantFaults(time.Minute, 0)
	})
}

func TestExpiredCertificateOfPeerIsNoFault(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() { w.fixed = w.credentials("b", 10*time.Second) })

		w.wantFaults(time.Minute, 0)
	})
}

func TestStoppedNodeIsNoFault(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() {
			clear(w.hosts)
			w.started = 0
		})
		w.wantFaults(10*time.Minute, 0)
	})
}

func TestRestartedNodeGetsTimeForDNS(t *testing.T) {
	inWorld(t, func(w *world) {
		w.change(func() {
			w.hosts = map[string]string{newIP: "b"}
			w.started++
		})
		w.wantFaults(4*time.Minute, 0)

		w.change(func() { w.started++ })
		w.wantFaults(4*time.Minute, 0)
		w.wantFaults(2*time.Minute, 1)
	})
}
