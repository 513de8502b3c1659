package upstream

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// countingAttach counts what is sent to core.
type countingAttach struct {
	rpc.Core_AttachClient
	hellos, proposals atomic.Int32
}

func (a *countingAttach) Send(m *rpc.AttachRequest) error {
	if m.GetHello() != nil {
		a.hellos.Add(1)
	} else {
		a.proposals.Add(1)
	}
	return nil
}

func TestThePauseAfterAHelloDelaysOnlyTheNextHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		met, err := newMetrics(prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		c := &Client{cfg: Config{}.withDefaults(), met: met, lanes: map[uint32]*lane{}, wake: make(chan struct{}, 1)}
		l, stream := &link{hello: make(chan struct{}, 1)}, &countingAttach{}
		c.link.Store(l)
		go func() { _ = c.sendLanes(t.Context(), l, stream) }()
		sent := func(hellos, proposals int32) {
			t.Helper()
			if synctest.Wait(); stream.hellos.Load() != hellos || stream.proposals.Load() != proposals {
				t.Fatalf("%d hellos and %d proposals were sent; want %d and %d", stream.hellos.Load(), stream.proposals.Load(), hellos, proposals)
			}
		}
		c.sendHello()
		sent(1, 0)
		c.mu.Lock()
		c.lane(1, time.Now()) // begins with its lease
		c.mu.Unlock()
		c.signal()
		c.sendHello()
		sent(1, 1)
		time.Sleep(renewPause)
		sent(2, 1)
	})
}
