package core_test

import (
	"context"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/core"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// stallable is a connection whose writes wait while the network stalls. The peer receives nothing, and neither side
// gets an error.
type stallable struct {
	net.Conn
	address string
	stalled *atomic.Value // the address to which the network stalls
	over    <-chan struct{}
}

func (s *stallable) Write(b []byte) (int, error) {
	if s.stalled.Load() == s.address {
		<-s.over
		return 0, net.ErrClosed
	}
	return s.Conn.Write(b)
}

// A leader that is partitioned keeps its connections. The edges of its followers must not wait until these connections
// break.
func TestLeaderThatHangsIsNotWaitedFor(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	follower := c.follows(1)
	var stalled atomic.Value
	over := make(chan struct{})
	defer close(over)
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		if err != nil {
			return nil, err
		}
		return &stallable{Conn: conn, address: address, stalled: &stalled, over: over}, nil
	}
	leader := follower
	for leader == follower { // again if the restarted node is elected
		follower.kill(t)
		c.leads(1)
		var err error
		follower.Core, err = core.Start(t.Context(), follower.cfg, core.Options{Credentials: c.credentials(pki.Core, follower.cfg.Node), Dial: dial})
		if err != nil {
			t.Fatal(err)
		}
		c.ready(follower)
		leader = c.leads(1)
	}
	e := c.attach(follower, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	f := c.feed(follower, 7)
	f.subscribe(room, 0, 0, 10) // the feed may read it only after the publish
	e.publish(room, "ann", "k0", "m0")
	_ = e.published()
	stalled.Store(leader.cfg.Advertise)
	for i := 1; i < 50; i++ {
		e.publish(room, fmt.Sprint("user", i), fmt.Sprint("k", i), fmt.Sprint("m", i))
	}
	leader.kill(t) // only the leader itself closes its connections from the follower
	last := uint64(0)
	for _, r := range e.published() {
		if r.GetCode() != 0 || r.GetSeq() != last+1 {
			t.Fatalf("after seq %d: %v", last, r)
		}
		last = r.GetSeq()
	}
	texts := f.texts(room, 1, 50)
	if i := slices.IndexFunc(texts, func(s string) bool { return s == "m49" }); i != 49 {
		t.Fatalf("the feed sent %v", texts)
	}
}
