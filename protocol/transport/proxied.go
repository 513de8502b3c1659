package transport

import (
	"net"
	"net/http"
	"net/netip"
)

// Proxied is a TCP connection from a listener that knows about proxies. It buffers nothing, so the
// server may use its socket directly.
type Proxied interface {
	Socket() *net.TCPConn
	// Inspect is given the first bytes that were read from the socket directly.
	Inspect(first []byte)
}

// socketOf returns the socket that carries the bytes of nc unchanged, or nil if there is none.
func socketOf(nc net.Conn) *net.TCPConn {
	if p, ok := nc.(Proxied); ok {
		return p.Socket()
	}
	tcp, _ := nc.(*net.TCPConn)
	return tcp
}

// ClientOf returns the address of the client that sent a request over TCP.
func (o *Options) ClientOf(r *http.Request) net.Addr {
	if o.Client != nil {
		return net.TCPAddrFromAddrPort(o.Client(r))
	}
	at, _ := netip.ParseAddrPort(r.RemoteAddr)
	return net.TCPAddrFromAddrPort(at)
}
