package transport

import (
	"net"
	"net/url"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Clients of other libraries use connection ids. The server then needs a new id for each
// address that the client moves to (RFC 9000, section 9.5). It has only a few at a time
// and must retire those that it has used.
func TestQUICClientMigratesRepeatedly(t *testing.T) {
	need.Tier(t, need.Slow)
	r := newRig(t, "quic", Options{}, nil)
	u, err := url.Parse(r.url)
	if err != nil {
		t.Fatal(err)
	}
	n := newNAT(t, r)
	socket, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	from := &quic.Transport{Conn: socket, ConnectionIDLength: 8}
	defer func() {
		_ = from.Close()
		_ = socket.Close()
	}()
	conn, err := from.Dial(t.Context(), n.inside.LocalAddr(), clientTLS(r.opts, ALPN), quicConfig(waitTimeout))
	if err != nil {
		t.Fatal(err)
	}
	c, err := newQUICClient(quicCarrier{conn}, u)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	s := wait(t, "a session", r.sessions)
	for moves := range uint64(10) {
		roundTrip(t, c, s, moves+1)
		n.remove(t)
	}
}
