package session

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat/monitor"
	"github.com/barrage-im/barrage/edge-node/routing"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

type twoEdges struct{}

func (twoEdges) DrainQuota() *rpc.DrainQuota { return nil }
func (twoEdges) Incarnation() uint64         { return 1 }

func (twoEdges) State() *rpc.ControlState {
	return &rpc.ControlState{Edges: []*rpc.Edge{{Incarnation: 1, Endpoints: []string{"tcp://a"}}, {Incarnation: 2, Endpoints: []string{"tcp://b"}}}}
}

func TestRebalanceSelectsClients(t *testing.T) {
	cfg := Default()
	cfg.Heartbeat = time.Hour
	synctest.Test(t, func(t *testing.T) {
		router, err := routing.New(twoEdges{}, "", nil)
		if err != nil {
			t.Fatal(err)
		}
		s := startServer(t, cfg, monitor.Default(), Options{Core: &upstream.Client{}, Verifier: verifier(anybody), Router: router})
		defer s.Close()
		arrive := func(user, resume string) (*conn, string) {
			c := &conn{}
			s.Accept(c).OnFrame(payloadOf(&wire.ClientFrame{Id: 1, Command: &wire.ClientFrame_Connect{Connect: &wire.Connect{Token: user, Resume: resume}}}))
			return c, c.take(t)[0].GetConnected().GetResume()
		}
		run := func(seconds int, share *rpc.Share) {
			for range seconds {
				time.Sleep(time.Second)
				s.rebalance(share)
			}
		}
		run(1, &rpc.Share{Moving: true})
		fresh, _ := arrive("fresh", "")
		moved, resume := arrive("moved", "of-an-old-edge")
		run(20, &rpc.Share{})
		movedEarlier, _ := arrive("moved", resume)
		reconnected, _ := arrive("reconnected", "x.y.z")
		for i := range 40 {
			arrive(fmt.Sprint("user-", i), "")
		}
		for _, step := range []struct {
			seconds int
			want    string
		}{{570, "[1 1 0 0]"}, {90, "[1 1 1 1]"}} {
			run(step.seconds, &rpc.Share{Fair: 10, Sessions: 44, Moving: true, Targets: []uint64{2}})
			var requested []int
			for _, c := range []*conn{fresh, reconnected, moved, movedEarlier} {
				frames := c.take(t)
				requested = append(requested, len(frames))
				if got := c.closed(); got != 0 {
					t.Errorf("close code: got %v, want 0", got)
				}
				if len(frames) > 0 && fmt.Sprint(frames[0].GetReconnect().GetEndpoints()) != "[tcp://b tcp://a]" {
					t.Errorf("got %v, want a reconnect to [tcp://b tcp://a]", frames[0])
				}
			}
			if fmt.Sprint(requested) != step.want {
				t.Errorf("in %d s the clients were asked %v times, want %s", step.seconds, requested, step.want)
			}
		}
	})
}
