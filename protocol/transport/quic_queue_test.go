package transport

import (
	"errors"
	"testing"

	"github.com/quic-go/quic-go"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The client allows a gigabyte, and then receives nothing.
func TestWritesThatQUICCannotSendAreBounded(t *testing.T) {
	need.Tier(t, need.Slow)
	r := newRig(t, "quic", Options{WriteStall: safeLimit / 20}, nil)
	n := newNAT(t, r)
	config := quicConfig(waitTimeout)
	config.InitialStreamReceiveWindow, config.InitialConnectionReceiveWindow = 1<<30, 1<<30
	client, err := quic.DialAddr(t.Context(), r.address(), clientTLS(r.opts, ALPN), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.CloseWithError(0, "") })
	s := wait(t, "a session", r.sessions)
	_ = n.inside.Close()
	const limit = 256 << 10 // far above the first congestion window and maxQueued
	accepted := 0
	await.True(t, "the connection is closed", func() bool {
		for ; accepted < limit; accepted += 100 {
			if err := s.conn.Send(make([]byte, 100)); err != nil {
				return !errors.Is(err, ErrBusy)
			}
		}
		t.Fatalf("%d bytes were accepted", accepted)
		return true
	})
	if err := wait(t, "the end", s.closed); !errors.Is(err, &protocol.Error{Code: protocol.CloseSlow}) {
		t.Errorf("closed with %v", err)
	}
}
