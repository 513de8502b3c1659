package lean

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"

	"github.com/barrage-im/barrage/protocol/transport"
)

// A Dialer opens connections.
type Dialer struct {
	// Spread is how many loopback source addresses (127.0.0.2, .3, …) to use in turn, so
	// that a server's limit per address does not apply to all connections together. With
	// 0 the system chooses the address.
	Spread int
	// TLS is used for encrypted connections.
	TLS *tls.Config
	// Subprotocol and Compress are for WebSocket: see Upgrade.
	Subprotocol string
	Compress    bool
}

// Resuming returns a TLS configuration with which connections resume an earlier session,
// as those of a returning browser do.
func Resuming() *tls.Config {
	return &tls.Config{ClientSessionCache: tls.NewLRUClientSessionCache(0)}
}

// Open connects to target, and returns the arguments for Loop.Add. n is the number of the
// connection and selects the source address.
func (d Dialer) Open(ctx context.Context, target *url.URL, n int) (_ io.ReadWriteCloser, received []byte, err error) {
	kind := transport.KindOf(target.String())
	if kind.UDP {
		q, err := d.dialQUIC(ctx, target)
		return q, nil, err
	}

	nc, err := d.dialTCP(ctx, target, n)
	if err != nil {
		return nil, nil, err
	}
	if kind.Class == "ws" {
		received, err = Upgrade(nc, target, d.Subprotocol, d.Compress)
		if err != nil {
			nc.Close()
			return nil, nil, err
		}
	}
	return nc, received, nil
}

func (d Dialer) dialTCP(ctx context.Context, target *url.URL, n int) (net.Conn, error) {
	dialer := net.Dialer{Timeout: handshakeTimeout}
	if d.Spread > 0 {
		k := n%d.Spread + 2
		dialer.LocalAddr = &net.TCPAddr{IP: net.IPv4(127, 0, byte(k>>8), byte(k))}
	}

	host := target.Host
	if target.Port() == "" {
		host = net.JoinHostPort(target.Hostname(), map[string]string{"ws": "80", "wss": "443"}[target.Scheme])
	}
	nc, err := dialer.DialContext(ctx, "tcp", host)
	if err != nil {
		return nil, err
	}
	if target.Scheme != "wss" && target.Scheme != "tcps" {
		return nc, nil
	}

	config := d.TLS.Clone()
	if config == nil {
		config = &tls.Config{}
	}
	if config.ServerName == "" {
		config.ServerName = target.Hostname()
	}
	if target.Scheme == "tcps" {
		config.NextProtos = []string{"barrage/1"}
	}

	secure := tls.Client(nc, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		nc.Close()
		return nil, fmt.Errorf("TLS handshake with %s: %w", target.Host, err)
	}
	return secure, nil
}
