package transport

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"time"

	"github.com/quic-go/quic-go"
	"github.com/quic-go/quic-go/http3"
	"github.com/quic-go/webtransport-go"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// quicHandshake is how long a client waits for an edge to respond over UDP. Many networks
// drop UDP packets without any error.
const quicHandshake = 5 * time.Second

// IsRefused reports whether Dial has failed because an edge refused the QUIC handshake, as it does while it is overloaded or full.
func IsRefused(err error) bool {
	closed, ok := errors.AsType[*quic.TransportError](err)
	return ok && closed.Remote && closed.ErrorCode == quic.ConnectionRefused
}

func dialQUIC(ctx context.Context, u *url.URL, o DialOptions) (*ClientConn, error) {
	conn, err := dialUDP(ctx, net.DefaultResolver.LookupNetIP, u.Host, clientTLS(o, ALPN))
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", u.Redacted(), err)
	}
	return newQUICClient(quicCarrier{conn}, u)
}

func dialWebTransport(ctx context.Context, u *url.URL, o DialOptions) (*ClientConn, error) {
	if u.Path == "" || u.Path == "/" {
		u.Path = WebTransportPath
	}
	if u.Port() == "" {
		u.Host = net.JoinHostPort(u.Hostname(), "443")
	}

	// webtransport-go ignores ctx while it waits for the response, so only closing the connection can interrupt that.
	keepOpen := func() bool { return true }
	d := webtransport.Transport{
		TLSClientConfig: clientTLS(o, http3.NextProtoH3), QUICConfig: quicConfig(quicHandshake),
		DialAddr: func(ctx context.Context, address string, config *tls.Config, _ *quic.Config) (*quic.Conn, error) {
			conn, err := dialUDP(ctx, net.DefaultResolver.LookupNetIP, address, config)
			if err == nil {
				keepOpen = context.AfterFunc(ctx, quicCarrier{conn}.shut)
			}
			return conn, err
		},
	}

	res, session, err := d.Dial(ctx, u.String(), o.Header)
	if !keepOpen() {
		err = ctx.Err()
	}
	if err != nil {
		return nil, dialError(u, res, err)
	}
	return newQUICClient(webCarrier{session, func() {}}, u)
}

// dialUDP opens a QUIC connection to the first address of a host that responds.
// quic.DialAddr would try only one address, and could wait for the name lookup without a
// limit.
func dialUDP(ctx context.Context, resolve dialer.Lookup, address string, config *tls.Config) (*quic.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName = host
	}

	addresses := []string{address}
	if _, err := netip.ParseAddr(host); err != nil {
		ips, err := resolve(ctx, "ip", host)
		if err != nil {
			return nil, err
		}
		addresses = addresses[:0]
		for _, ip := range interleaveFamilies(ips) {
			addresses = append(addresses, net.JoinHostPort(ip.Unmap().String(), port))
		}
	}

	first, err := dialer.Race(ctx, func(ctx context.Context, address string) (quicCarrier, error) {
		conn, err := quic.DialAddr(ctx, address, config, quicConfig(quicHandshake))
		return quicCarrier{conn}, err
	}, addresses...)
	return first.Conn, err
}

// interleaveFamilies alternates between IPv4 and IPv6 addresses, beginning with the family of the
// first one. So a network that blocks one family costs only one attempt (RFC 8305,
// section 4).
func interleaveFamilies(ips []netip.Addr) []netip.Addr {
	var sameFamily, otherFamily []netip.Addr
	for _, ip := range ips {
		if ip.Unmap().Is4() == ips[0].Unmap().Is4() {
			sameFamily = append(sameFamily, ip)
		} else {
			otherFamily = append(otherFamily, ip)
		}
	}

	out := make([]netip.Addr, 0, len(ips))
	for len(sameFamily) > 0 && len(otherFamily) > 0 {
		out = append(out, sameFamily[0], otherFamily[0])
		sameFamily, otherFamily = sameFamily[1:], otherFamily[1:]
	}
	return append(append(out, sameFamily...), otherFamily...)
}

func newQUICClient(c carrier, u *url.URL) (*ClientConn, error) {
	nc, err := newDuplex(c, closeGrace)
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", u.Redacted(), err)
	}
	return &ClientConn{nc: nc, br: bufio.NewReaderSize(nc, 4<<10)}, nil
}
