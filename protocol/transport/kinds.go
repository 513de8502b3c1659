package transport

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// A Kind describes one transport.
type Kind struct {
	Name      string // as in Info.Transport and in the labels of metrics
	Scheme    string // of its URLs
	Path      string // of its URLs, if they have one
	Encrypted bool
	UDP       bool // many networks block it, and a client's address may change
	JSON      bool // it can carry JSON frames as well as protobuf
	// Class is how NATs and proxies treat its connections: tcp, ws, quic or webtransport. The
	// adaptive heartbeat measures each class separately. Core nodes refuse other names.
	Class string

	dial func(context.Context, *url.URL, DialOptions) (*ClientConn, error)
}

// kinds is the table of transports. A new transport needs a row here, its own file in this
// package, a line in rig_test.go, and a key and a port in the edge.
var kinds = []Kind{
	{Name: "ws", Scheme: "ws", Path: WebSocketPath, JSON: true, Class: "ws", dial: dialWebSocket},
	{Name: "wss", Scheme: "wss", Path: WebSocketPath, Encrypted: true, JSON: true, Class: "ws", dial: dialWebSocket},
	{Name: "tcp", Scheme: "tcp", Class: "tcp", dial: dialStream},
	{Name: "tls", Scheme: "tcps", Encrypted: true, Class: "tcp", dial: dialStream},
	{Name: "quic", Scheme: "quic", Encrypted: true, UDP: true, Class: "quic", dial: dialQUIC},
	{Name: "wt", Scheme: "https", Path: WebTransportPath, Encrypted: true, UDP: true, Class: "webtransport", dial: dialWebTransport},
}

// Kinds returns all transports that Dial supports.
func Kinds() []Kind { return slices.Clone(kinds) }

// KindOf returns the transport of a URL, or the zero Kind if the scheme is unknown.
func KindOf(rawURL string) Kind {
	scheme, _, _ := strings.Cut(rawURL, ":")
	for i := range kinds {
		if strings.EqualFold(kinds[i].Scheme, scheme) {
			return kinds[i]
		}
	}
	return Kind{}
}

// Kind returns the transport of the connection, or the zero Kind if this package did not
// accept the connection.
func (i Info) Kind() Kind {
	for k := range kinds {
		if kinds[k].Name == i.Transport {
			return kinds[k]
		}
	}
	return Kind{}
}

// URL returns the URL of a listener at address, which is host:port.
func (k Kind) URL(address string) string { return k.Scheme + "://" + address + k.Path }

// OverUDP reports whether the transport of a URL uses UDP.
func OverUDP(rawURL string) bool { return KindOf(rawURL).UDP }

// CheckURL returns an error for a URL that Dial cannot use.
func CheckURL(rawURL string) error {
	u, err := url.Parse(rawURL)
	if err != nil {
		return err
	}
	if KindOf(rawURL).dial != nil && u.Host != "" {
		return nil
	}
	var schemes []string
	for _, k := range kinds {
		if k.Scheme != "https" { // its name does not say what it is
			schemes = append(schemes, k.Scheme+"://")
		}
	}
	return fmt.Errorf("%q: begin with %s, or https:// for WebTransport", u.Redacted(), strings.Join(schemes, ", "))
}
