// Package idle counts how long networks keep an idle connection. Counts are kept by class
// of network; they lose weight with age and can be added up. Edges gather them, core
// keeps the totals, and operators read them.
package idle

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A Class is a group of connections to which one NAT or firewall policy probably applies.
type Class struct {
	Transport Transport
	IPv6      bool
	Access    Access
	// Network is a label from the operator's configuration, such as an ASN. Without a
	// label it is the address prefix, or "" if the client's address is hidden.
	Network string
}

// Transport is how NATs and proxies treat a connection: see transport.Kind.Class.
type Transport uint8

// The transports. A WebSocket is TCP to a NAT, but proxies treat it differently.
const (
	TCP Transport = iota
	WebSocket
	QUIC
	WebTransport

	// NumTransports is the number of transports.
	NumTransports = iota
)

// TransportNamed returns the transport whose String is name, or TCP if there is none.
func TransportNamed(name string) Transport { return Transport(max(slices.Index(transports, name), 0)) }

// Access is the kind of network that the client reports, if it does.
type Access uint8

// The kinds of access.
const (
	UnknownAccess Access = iota
	WiFi
	Cellular
	Wired
)

var (
	transports = []string{"tcp", "ws", "quic", "webtransport"}
	accesses   = []string{"any", "wifi", "cellular", "wired"}
	families   = []string{"v4", "v6"}
)

func (t Transport) String() string { return nameOf(transports, int(t)) }
func (a Access) String() string    { return nameOf(accesses, int(a)) }

func nameOf(names []string, i int) string {
	if i < len(names) {
		return names[i]
	}
	return fmt.Sprint(i)
}

// Limits of the text form of a class.
const (
	MaxNetwork = 64                                                      // bytes of a network's name
	MaxClass   = len("webtransport") + len("/v4/cellular/") + MaxNetwork // bytes of String
)

// String returns the text form of the class, such as "tcp/v4/wifi/AS3320" or
// "quic/v6/any/2001:db8::/32". ParseClass reads it.
func (c Class) String() string {
	family := families[0]
	if c.IPv6 {
		family = families[1]
	}
	return c.Transport.String() + "/" + family + "/" + c.Access.String() + "/" + c.Network
}

// ParseClass reads the output of String.
func ParseClass(text string) (Class, error) {
	const fields = 4
	f := strings.SplitN(text, "/", fields)
	if len(f) < fields {
		return Class{}, fmt.Errorf("class %.100q: use transport/v4 or v6/access/network, such as tcp/v4/wifi/AS3320", text)
	}

	transport := slices.Index(transports, f[0])
	family := slices.Index(families, f[1])
	access := slices.Index(accesses, f[2])
	switch {
	case transport < 0:
		return Class{}, fmt.Errorf("class %.100q: the transport is one of %s", text, strings.Join(transports, ", "))
	case family < 0:
		return Class{}, fmt.Errorf("class %.100q: the address family is v4 or v6", text)
	case access < 0:
		return Class{}, fmt.Errorf("class %.100q: the access is one of %s", text, strings.Join(accesses, ", "))
	}

	if err := CheckNetwork(f[3]); err != nil {
		return Class{}, err
	}
	return Class{Transport(transport), family == 1, Access(access), f[3]}, nil
}

// CheckNetwork returns an error if name cannot be the network of a class.
func CheckNetwork(name string) error {
	switch {
	case len(name) > MaxNetwork:
		return fmt.Errorf("network %.20q…: %d bytes, use at most %d", name, len(name), MaxNetwork)
	case !utf8.ValidString(name) || strings.ContainsFunc(name, func(r rune) bool { return !unicode.IsPrint(r) }):
		return fmt.Errorf("network %q: use printable characters", name)
	}
	return nil
}
