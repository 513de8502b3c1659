package link_test

import (
	"io"
	"net"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig/link"
)

func TestLinkDelaysAndCountsResponses(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	for _, roundTrip := range []time.Duration{0, 50 * time.Millisecond} {
		l := link.New(roundTrip)
		client, err := l.Dial(t.Context(), listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		server, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		_, _ = io.WriteString(server, "hello")
		server.Close()
		got, err := io.ReadAll(client)
		took := time.Since(start)
		if err != nil || string(got) != "hello" || l.Received() != 5 || took < roundTrip {
			t.Errorf("round trip %v: read %q, %v after %v, and counted %d bytes", roundTrip, got, err, took, l.Received())
		}
		if client.RemoteAddr().String() != listener.Addr().String() {
			t.Errorf("remote address %v, want %v", client.RemoteAddr(), listener.Addr())
		}
	}
}
