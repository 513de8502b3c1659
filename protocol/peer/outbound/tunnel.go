package outbound

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

const (
	// defaultTunnelTimeout bounds the opening of a tunnel for a client without a DialTimeout.
	defaultTunnelTimeout = 30 * time.Second
	maxProxyResponse     = 64 << 10 // bytes of headers
)

// errDenied means that the proxy's rules forbid a destination.
var errDenied = errors.New("it answered 403 Forbidden")

// tunnel opens a connection to address through the proxy, with CONNECT (RFC 9110, 9.3.6).
func (c *connector) tunnel(ctx context.Context, address string) (_ net.Conn, err error) {
	proxy := c.network.proxy
	defer func() {
		if err != nil {
			err = fmt.Errorf("connect to %s through the proxy %s: %w", address, proxy.Host, err)
		}
	}()

	timeout := cmp.Or(c.timeout, defaultTunnelTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	socket, err := c.dial(ctx, "tcp", proxy.Host)
	if err != nil {
		return nil, fmt.Errorf("%w; check %s", err, c.network.setting("proxy"))
	}

	conn := socket
	if proxy.Scheme == "https" {
		conn = tls.Client(socket, &tls.Config{MinVersion: tls.VersionTLS12, ServerName: proxy.Hostname(), RootCAs: c.network.roots(nil)})
	}

	// Closing the socket is what interrupts the exchange.
	keepOpen := context.AfterFunc(ctx, func() { _ = socket.Close() })
	err = c.requestTunnel(conn, address)
	if !keepOpen() {
		return nil, fmt.Errorf("no answer within %s: %w", timeout, ctx.Err())
	}
	if err != nil {
		_ = socket.Close()
		return nil, err
	}
	return conn, nil
}

func (c *connector) requestTunnel(conn net.Conn, address string) error {
	request := &http.Request{Method: http.MethodConnect, URL: &url.URL{Opaque: address}, Host: address, Header: http.Header{}}
	if user := c.network.proxy.User; user != nil {
		password, _ := user.Password()
		request.Header.Set("Proxy-Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password)))
	}
	if err := request.Write(conn); err != nil {
		return err
	}

	// In HTTP and TLS the client speaks first, so the buffer cannot take any bytes of the destination.
	response, err := http.ReadResponse(bufio.NewReader(io.LimitReader(conn, maxProxyResponse)), request) //nolint:bodyclose // the body is the tunnel
	if err != nil {
		return fmt.Errorf("%w; check that %s is an HTTP proxy", err, c.network.setting("proxy"))
	}

	switch status := response.StatusCode; {
	case status/100 == 2:
		return nil
	case status == http.StatusProxyAuthRequired:
		return fmt.Errorf("it answered 407 and wants a login; check USER:PASSWORD@ in %s", c.network.setting("proxy"))
	case status == http.StatusForbidden:
		return fmt.Errorf("%w; allow the destination there, or add it to %s", errDenied, c.network.setting("no_proxy"))
	default:
		return fmt.Errorf("it answered %d %s; if it cannot reach the destination, add that to %s", status, http.StatusText(status), c.network.setting("no_proxy"))
	}
}
