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

func TestHelloIntervalDelaysOnlyNextHello(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		met, err := newMetrics(prometheus.NewRegistry())
		if err != nil {
			t.Fatal(err)
		}
		c := newClient(Config{}.withDefaults(), nil, met)
		l, stream := &link{hello: make(chan struct{}, 1)}, &countingAttach{}
		c.link.Store(l)
		go func() { _ = c.sendLanes(t.Context(), l, stream) }()
		sent := func(hellos, proposals int32) {
			t.Helper()
			synctest.Wait()
			if stream.hellos.Load() != hellos || stream.proposals.Load() != proposals {
				t.Fatalf("%d hellos and %d proposals were sent; want %d and %d", stream.hellos.Load(), stream.proposals.Load(), hellos, proposals)
			}
		}
		c.sendHello()
		sent(1, 0)
		c.lanes.mu.Lock()
		c.lanes.lane(1, time.Now()) // begins with its lease
		c.lanes.mu.Unlock()
		c.lanes.signal()
		c.sendHello()
		sent(1, 1)
		time.Sleep(helloInterval)
		sent(2, 1)
	})
}

// A draining edge closes its connections when nothing is unanswered. So a command must count
// until its owner has the response, or the client would lose the reply.
func TestCommandIsPendingUntilOwnerIsNotified(t *testing.T) {
	met, err := newMetrics(nil)
	if err != nil {
		t.Fatal(err)
	}
	l := opened(t)
	c := newClient(Config{}.withDefaults(), nil, met)
	c.lanes.byShard[1] = l
	for name, response := range map[string]func(){
		"by core": func() {
			p, _ := l.take(t0)
			c.lanes.results(&rpc.ProposalResults{Shard: 1, Generation: 1, First: p.GetFirst(), Results: make([]*rpc.Result, len(unpack(p)))})
		},
		"by its deadline": c.lanes.expire,
	} {
		during := 0
		_ = l.push(&op{kind: opModerate, deadline: t0, done: func(*rpc.Result) { during = c.Pending() }})
		response()
		if during != 1 || c.Pending() != 0 {
			t.Errorf("answered %s: %d unanswered during the delivery and %d after it, want 1 and 0", name, during, c.Pending())
		}
	}
}
