//go:build linux

package balancer

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// connectLimit is how long a client waits for a node that does not respond. No other node is tried.
const connectLimit = 10 * time.Second

// A route leads from one port of a Service's address to the nodes.
type route struct {
	ip       string
	port     int32
	nodes    []string
	nodePort int32
	announce bool // connections begin with a header of the PROXY protocol
}

// A proxy forwards the TCP connections of one port. Nodes see its address, not the client's.
type proxy struct {
	listener net.Listener
	route    atomic.Pointer[route]
}

// serve returns when the listener is closed, and all connections have ended.
func (p *proxy) serve(ctx context.Context) {
	defer context.AfterFunc(ctx, func() { p.listener.Close() })()
	var running sync.WaitGroup
	defer running.Wait()

	for {
		client, err := p.listener.Accept()
		if err != nil {
			return
		}
		running.Go(func() { p.route.Load().forward(ctx, client) })
	}
}

func (r *route) forward(ctx context.Context, client net.Conn) {
	defer client.Close()

	to := net.JoinHostPort(r.nodes[rand.N(len(r.nodes))], fmt.Sprint(r.nodePort))
	node, err := (&net.Dialer{Timeout: connectLimit}).DialContext(ctx, "tcp", to)
	if err != nil {
		return
	}
	defer node.Close()

	abort := func() { client.Close(); node.Close() }
	defer context.AfterFunc(ctx, abort)()
	if r.announce {
		if _, err := node.Write(header(client.RemoteAddr().(*net.TCPAddr), client.LocalAddr().(*net.TCPAddr))); err != nil {
			return
		}
	}

	// relay copies one direction, and passes a half-close on. An error ends both directions.
	relay := func(to, from net.Conn) {
		if _, err := io.Copy(to, from); err != nil || to.(*net.TCPConn).CloseWrite() != nil {
			abort()
		}
	}
	var responses sync.WaitGroup
	responses.Go(func() { relay(client, node) })
	relay(node, client)
	responses.Wait()
}

// header is that of the PROXY protocol, version 2, for TCP over IPv4.
func header(from, to *net.TCPAddr) []byte {
	// After the signature: version 2 and PROXY (0x21), TCP over IPv4 (0x11), and 12 bytes of addresses and ports.
	b := []byte("\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c")
	b = append(append(b, from.IP.To4()...), to.IP.To4()...)
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint16(b, uint16(from.Port)), uint16(to.Port))
}

// udpRules returns the nftables rules that forward datagrams. These keep their sender's address.
func udpRules(routes []route) string {
	var b strings.Builder
	// Declaring the table first lets the delete succeed even if the table does not exist yet.
	b.WriteString("table ip balancer\ndelete table ip balancer\ntable ip balancer {\n")
	b.WriteString("\tchain arrive {\n\t\ttype nat hook prerouting priority dstnat;\n")

	for _, r := range routes {
		var choice []string
		for i, ip := range r.nodes {
			choice = append(choice, fmt.Sprintf("%d : %s", i, ip))
		}
		fmt.Fprintf(&b, "\t\tip daddr %s udp dport %d dnat to numgen random mod %d map { %s } : %d\n",
			r.ip, r.port, len(r.nodes), strings.Join(choice, ", "), r.nodePort)
	}

	// Masquerade datagrams that go from one node to another. Otherwise, the replies would bypass the router.
	b.WriteString("\t}\n\tchain leave {\n\t\ttype nat hook postrouting priority srcnat;\n\t\tiifname br0 oifname br0 ct status dnat masquerade\n\t}\n}\n")
	return b.String()
}
