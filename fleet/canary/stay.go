package canary

import (
	"context"
	"crypto/tls"
	"fmt"
	"net/url"
	"slices"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/transport"
)

// regionDialer refuses connections to other regions. An edge in trouble redirects its clients
// to them, and a client that follows would no longer notice the problem.
type regionDialer struct {
	client.Dialer
	endpoints []string
}

func (s regionDialer) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	if !slices.ContainsFunc(s.endpoints, func(e string) bool { return host(e) == host(endpoint) }) {
		return nil, fmt.Errorf("%s is not in this region", endpoint)
	}
	return s.Dialer.Dial(ctx, endpoint)
}

func host(endpoint string) string {
	u, err := url.Parse(endpoint)
	if err != nil {
		return endpoint
	}
	return u.Hostname()
}

type network struct{ tls *tls.Config }

func (n network) Dial(ctx context.Context, endpoint string) (client.Conn, error) {
	conn, err := transport.Dial(ctx, endpoint, transport.DialOptions{TLS: n.tls})
	if err != nil {
		return nil, err
	}
	return conn, nil
}
