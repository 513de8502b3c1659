package transport

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A nat forwards one client's datagrams to a server. Its port changes when it expires the
// mapping.
type nat struct {
	inside *net.UDPConn
	server *net.UDPAddr

	mu      sync.Mutex // guards the fields below
	client  *net.UDPAddr
	outside *net.UDPConn
	largest int // datagram, in bytes
	relays  sync.WaitGroup
}

// newNAT puts a nat in front of the rig's server, and changes the rig's URL to it.
func newNAT(t *testing.T, r *rig) *nat {
	t.Helper()
	to, err := net.ResolveUDPAddr("udp", r.address())
	if err != nil {
		t.Fatal(err)
	}
	inside, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	r.url = strings.Replace(r.url, r.address(), inside.LocalAddr().String(), 1)
	n := &nat{inside: inside, server: to}
	n.remove(t)
	n.relays.Go(func() {
		b := make([]byte, 1<<16)
		for {
			size, from, err := inside.ReadFromUDP(b)
			if err != nil {
				return
			}
			n.mu.Lock()
			n.client, n.largest = from, max(n.largest, size)
			_, _ = n.outside.Write(b[:size])
			n.mu.Unlock()
		}
	})
	t.Cleanup(func() {
		_ = inside.Close()
		n.mu.Lock()
		_ = n.outside.Close()
		n.mu.Unlock()
		n.relays.Wait()
	})
	return n
}

// remove replaces the mapping. Packets to the old one are lost.
func (n *nat) remove(t *testing.T) {
	t.Helper()
	outside, err := net.DialUDP("udp", nil, n.server)
	if err != nil {
		t.Fatal(err)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.outside != nil {
		_ = n.outside.Close()
	}
	n.outside = outside
	n.relays.Go(func() {
		b := make([]byte, 1<<16)
		for {
			size, err := outside.Read(b)
			if errors.Is(err, net.ErrClosed) {
				return
			}
			n.mu.Lock()
			n.largest = max(n.largest, size)
			if err == nil && n.client != nil {
				_, _ = n.inside.WriteToUDP(b[:size], n.client)
			}
			n.mu.Unlock()
		}
	})
}

// send waits until the session's connection accepts an image. It can still be busy after
// the client has received the image before.
func send(t *testing.T, s *recorder, image []byte) {
	t.Helper()
	err := s.conn.Send(image)
	for errors.Is(err, ErrBusy) {
		wait(t, "the write before", s.writable)
		err = s.conn.Send(image)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// roundTrip sends a ping to the session and its response to the client.
func roundTrip(t *testing.T, c *ClientConn, s *recorder, id uint64) {
	t.Helper()
	sendPing(t, c, id)
	expectFrame(t, s, id)
	send(t, s, pong(Stream, id))
	_ = c.SetReadDeadline(time.Now().Add(waitTimeout))
	if _, err := c.ReadFrame(); err != nil {
		t.Fatalf("answer %d: %v", id, err)
	}
}

// dialHTTP3 opens a connection without a WebTransport session, which ends with the test.
func (r *rig) dialHTTP3(t *testing.T) *quic.Conn {
	t.Helper()
	conn, err := quic.DialAddr(t.Context(), r.address(), clientTLS(r.opts, http3.NextProtoH3), quicConfig(waitTimeout))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.CloseWithError(0, "") })
	return conn
}

// A NAT may expire a phone's mapping while the phone is silent. That would end a TCP
// connection; a QUIC connection must continue without interruption.
func TestConnectionSurvivesNewAddress(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, name := range []string{"quic", "wt"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newRig(t, name, Options{}, nil)
			n := newNAT(t, r)
			c, s := r.connect(t)
			for i := range uint64(10) {
				roundTrip(t, c, s, i+1)
				n.remove(t)
			}
		})
	}
}

// HTTP/3 serves only WebTransport sessions, and only pages from allowed origins may open
// one.
func TestHTTP3IsForWebTransportOnly(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	var refused counts
	r := newRig(t, "wt", Options{HandshakeTimeout: safeLimit, Refused: refused.add}, nil)
	for origin, want := range map[string]bool{"https://elsewhere.example": false, "null": false, "http://127.0.0.1:8080": true, "": true} {
		o := r.opts
		o.Header = http.Header{}
		if origin != "" {
			o.Header.Set("Origin", origin)
		}
		c, err := Dial(t.Context(), r.url, o)
		if (err == nil) != want {
			t.Errorf("from %q: %v", origin, err)
		}
		if err == nil {
			_ = c.Close()
		}
	}
	refused.expect(t, "origin", 2)

	conn := r.dialHTTP3(t)
	get, err := http.NewRequestWithContext(t.Context(), http.MethodGet, r.url+"/", nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := new(http3.Transport).NewClientConn(conn).RoundTrip(get)
	if err != nil {
		t.Fatal(err)
	}
	_, _ = io.Copy(io.Discard, res.Body)
	_ = res.Body.Close()
	if res.StatusCode != http.StatusNotFound {
		t.Errorf("a page: %s", res.Status)
	}
	select {
	case <-conn.Context().Done():
	case <-time.After(waitTimeout):
		t.Error("a connection without a session is not closed")
	}
}

// Safari opens no session if the server does not send all of these settings.
func TestBrowsersGetEverySettingOfWebTransport(t *testing.T) {
	r := newRig(t, "wt", Options{}, nil)
	conn := r.dialHTTP3(t)
	web := new(http3.Transport).NewClientConn(conn)
	wait(t, "the settings", web.ReceivedSettings())
	settings := web.Settings()
	if !settings.EnableDatagrams || !settings.EnableExtendedConnect {
		t.Errorf("datagrams %v, extended CONNECT %v; want both", settings.EnableDatagrams, settings.EnableExtendedConnect)
	}
	for name, id := range map[string]uint64{
		"ENABLE_WEBTRANSPORT (draft 6)": 0x2b603742, "WT_ENABLED": 0x2c7cf000, "WT_MAX_SESSIONS": 0x14e9cd29,
		"WT_INITIAL_MAX_DATA": 0x2b61, "WT_INITIAL_MAX_STREAMS_UNI": 0x2b64, "WT_INITIAL_MAX_STREAMS_BIDI": 0x2b65,
	} {
		if settings.Other[id] == 0 {
			t.Errorf("%s (%#x) is not sent, or 0", name, id)
		}
	}
}

// Some browsers send their own flow control limits. The limits of both sides must be
// raised as data is read.
func TestWebTransportSessionOutlivesItsFirstLimits(t *testing.T) {
	r := newRig(t, "wt", Options{}, nil)
	const theirs = 1 << 10
	d := webtransport.Transport{
		Config:          &webtransport.Config{MaxIncomingStreams: 1, MaxIncomingUniStreams: 1, MaxIncomingData: theirs},
		TLSClientConfig: clientTLS(r.opts, http3.NextProtoH3), QUICConfig: quicConfig(waitTimeout),
	}
	_, session, err := d.Dial(t.Context(), r.url+WebTransportPath, nil) //nolint:bodyclose // the session uses the body
	if err != nil {
		t.Fatal(err)
	}
	u, err := url.Parse(r.url)
	if err != nil {
		t.Fatal(err)
	}
	c, err := newQUICClient(webCarrier{session, func() {}}, u)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_ = c.SetReadDeadline(time.Now().Add(waitTimeout))
	s := wait(t, "a session", r.sessions)
	frame := protocol.AppendClient(nil, Proto, &wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: "r", Text: strings.Repeat("x", protocol.MaxClientFrame/2)}}})
	for sent := 0; sent < 2*quicMaxWindow; sent += len(frame) {
		if err := c.WriteFrames(frame); err != nil {
			t.Fatalf("after %d bytes to the server: %v", sent, err)
		}
		wait(t, "a frame", s.frames)
	}
	response := pong(Stream, 1)
	for sent := 0; sent < 2*theirs; sent += len(response) {
		send(t, s, response)
		if _, err := c.ReadFrame(); err != nil {
			t.Fatalf("after %d bytes to the client: %v", sent, err)
		}
	}
}

// A crashed process cannot announce the end of its connections. Another one with the same
// certificate, at the same address or behind the same load balancer, must tell the
// clients when their first datagram arrives.
func TestClientsOfACrashedListenerAreReset(t *testing.T) {
	server, client := certificates(t)
	renewed := &tls.Config{GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &server.Certificates[0], nil }}
	for name, scheme := range map[string]string{"quic": "quic://", "wt": "https://"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sessions := make(chan Conn, 1)
			listen := func(address string, config *tls.Config) *QUIC {
				l, err := ListenQUIC(address, config, Options{})
				if err != nil {
					t.Fatal(err)
				}
				served := make(chan struct{})
				go func() {
					defer close(served)
					_ = l.Serve(t.Context(), func(c Conn) Handler {
						sessions <- c
						return make(frameSignal, 8)
					})
				}()
				t.Cleanup(func() { _ = l.Close(); <-served })
				return l
			}
			crashed := listen("127.0.0.1:0", server)
			address := crashed.Addr().String()
			c, err := Dial(t.Context(), scheme+address, DialOptions{TLS: client})
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = c.Close() }()
			wait(t, "a session", sessions)
			if err := crashed.socket.Close(); err != nil {
				t.Fatal(err)
			}
			listen(address, renewed)

			_ = c.SetReadDeadline(time.Now().Add(10 * time.Second))
			began := time.Now()
			// Ignore the error of WriteFrames: it fails if the client has noticed
			// already. WebTransport hides the type of the error.
			_ = c.WriteFrames(ping(Proto, 1))
			if _, err := c.ReadFrame(); err == nil || !strings.Contains(err.Error(), "stateless reset") {
				t.Errorf("the client got the error %v, want a stateless reset", err)
			}
			t.Logf("the client was notified after %s", time.Since(began))
		})
	}
}

func TestAnotherProtocolOverQUICIsRefused(t *testing.T) {
	r := newRig(t, "quic", Options{}, nil)
	ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
	defer cancel()
	_, err := quic.DialAddr(ctx, r.address(), clientTLS(r.opts, "smtp"), quicConfig(waitTimeout))
	var alert *quic.TransportError
	if !errors.As(err, &alert) || !strings.Contains(alert.Error(), tls.AlertError(120).Error()) {
		t.Errorf("%v; want no application protocol", err)
	}
}
