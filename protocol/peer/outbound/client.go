// Package outbound builds every HTTP client, so that the proxy, private CAs and the check of addresses work the same in all
// of them. It does not cover gRPC between our own processes, which never uses a proxy.
package outbound

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// An AddressCheck returns an error for an IP address that a client must not reach. encrypted is false for http URLs.
type AddressCheck func(ip netip.Addr, encrypted bool) error

// Options has what differs between clients. With the zero value, a client connects directly, trusts the system's roots,
// speaks HTTP/1, follows no redirects and has no timeouts.
type Options struct {
	// Network has the operator's proxy and CAs. It is nil for a client to which they do not apply.
	Network *Network
	// ProxyFromEnvironment obeys HTTPS_PROXY and its relatives, unless CheckAddress is set or Network has a proxy.
	ProxyFromEnvironment bool
	// CheckAddress checks the destination of each connection, after its name was resolved. It never sees the proxy.
	CheckAddress AddressCheck

	// TLS may be nil. The CAs of Network are added to its roots, unless there is a RootsSetting.
	TLS *tls.Config
	// RootsSetting names the setting from which TLS.RootCAs come, if they replace all other roots.
	RootsSetting string

	FollowRedirects bool
	HTTP2           bool
	// PingTimeout is the silence after which an HTTP/2 connection is pinged, and the wait for the response. Without pings,
	// all requests would keep using a connection for minutes after the network has lost it.
	PingTimeout time.Duration

	Timeout     time.Duration // for a request, to the end of its response
	DialTimeout time.Duration // for a connection to one address, or a tunnel through the proxy

	// These are as in http.Transport.
	TLSHandshakeTimeout    time.Duration
	ResponseHeaderTimeout  time.Duration
	IdleConnTimeout        time.Duration
	MaxIdleConns           int
	MaxIdleConnsPerHost    int
	MaxResponseHeaderBytes int64
	DisableKeepAlives      bool
	DisableCompression     bool

	// Lookup and Dial replace DNS and the network in tests. Lookup is only used with CheckAddress.
	Lookup dialer.Lookup
	Dial   func(ctx context.Context, network, address string) (net.Conn, error)
}

// NewClient returns a client with its own pool of connections.
func NewClient(o Options) *http.Client {
	network := cmp.Or(o.Network, &Network{})

	connect := &connector{network: network, checkAddress: o.CheckAddress, timeout: o.DialTimeout, lookup: o.Lookup, dial: o.Dial}
	if o.Lookup == nil {
		connect.lookup = net.DefaultResolver.LookupNetIP
	}
	if o.Dial == nil {
		connect.dial = (&net.Dialer{Timeout: o.DialTimeout}).DialContext
	}

	tlsConfig := cmp.Or(o.TLS.Clone(), &tls.Config{MinVersion: tls.VersionTLS12})
	caSetting := o.RootsSetting
	if caSetting == "" && o.Network != nil {
		tlsConfig.RootCAs = network.roots(tlsConfig.RootCAs)
		caSetting = network.setting("ca")
	}

	pool := &http.Transport{
		Proxy:                  o.forwardingProxy(network),
		DialContext:            connect.open,
		TLSClientConfig:        tlsConfig,
		ForceAttemptHTTP2:      o.HTTP2,
		HTTP2:                  &http.HTTP2Config{SendPingTimeout: o.PingTimeout, PingTimeout: o.PingTimeout},
		TLSHandshakeTimeout:    o.TLSHandshakeTimeout,
		ResponseHeaderTimeout:  o.ResponseHeaderTimeout,
		IdleConnTimeout:        o.IdleConnTimeout,
		MaxIdleConns:           o.MaxIdleConns,
		MaxIdleConnsPerHost:    o.MaxIdleConnsPerHost,
		MaxResponseHeaderBytes: o.MaxResponseHeaderBytes,
		DisableKeepAlives:      o.DisableKeepAlives,
		DisableCompression:     o.DisableCompression,
	}

	client := &http.Client{Transport: &transport{pool, caSetting}, Timeout: o.Timeout}
	if !o.FollowRedirects {
		client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	}
	return client
}

// forwardingProxy returns the choice of a proxy that net/http handles itself. The connector opens all other tunnels.
func (o Options) forwardingProxy(network *Network) func(*http.Request) (*url.URL, error) {
	switch {
	case o.CheckAddress != nil:
		return nil // the address check would see the proxy's address
	case network.proxy != nil:
		// Proxies forward plain HTTP, and most refuse a tunnel to its port.
		return func(r *http.Request) (*url.URL, error) {
			if r.URL.Scheme == "http" && network.usesProxy(r.URL.Hostname()) {
				return network.proxy, nil
			}
			return nil, nil
		}
	case o.ProxyFromEnvironment:
		return http.ProxyFromEnvironment
	}
	return nil
}

// plaintextKey is the context key that tells the connector that a request uses http instead of https.
type plaintextKey struct{}

// A transport passes a request's scheme to the connector, and adds the remedy to the error of an unknown CA.
type transport struct {
	pool      *http.Transport
	caSetting string // empty: the user cannot add a CA, or the caller explains how
}

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Scheme == "http" {
		r = r.WithContext(context.WithValue(r.Context(), plaintextKey{}, true))
	}

	response, err := t.pool.RoundTrip(r)
	if _, unknownCA := errors.AsType[x509.UnknownAuthorityError](err); unknownCA && t.caSetting != "" {
		return nil, fmt.Errorf("%w; if a private CA has issued it, give the CA's certificate in %s", err, t.caSetting)
	}
	return response, err
}

// CloseIdleConnections is called by the method of http.Client with this name.
func (t *transport) CloseIdleConnections() { t.pool.CloseIdleConnections() }
