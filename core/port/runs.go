package port

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
)

// RunsAt reports whether a member of one of some clusters is running at an address. Without any clusters, it accepts all of them.
// A node that has no data, or has not opened it yet, is not running. A nil dial means TCP.
//
// It needs no certificate, which a restore does not have: a node names its cluster by ALPN before it checks its caller.
func RunsAt(ctx context.Context, dial dialer.Dial, address string, clusters []string) bool {
	ctx, cancel := context.WithTimeout(ctx, call.HandshakeTimeout)
	defer cancel()

	if dial == nil {
		dial = dialer.TCP
	}
	raw, err := dial(ctx, address)
	if err != nil {
		return false
	}
	defer func() { _ = raw.Close() }()

	// The peer is not verified. Nothing is sent to it, and a false response can only stop a restore.
	secure := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true}
	secure.ServerName, _, _ = net.SplitHostPort(address) // proxies may route by it
	for _, cluster := range clusters {
		secure.NextProtos = append(secure.NextProtos, alpnRaftOf+cluster)
	}
	if len(clusters) == 0 {
		secure.NextProtos = []string{ALPNRaft} // it names no cluster
	}

	conn := tls.Client(raw, secure)
	return conn.HandshakeContext(ctx) == nil && conn.ConnectionState().NegotiatedProtocol != ""
}
