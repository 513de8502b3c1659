package upstream

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A fakeCluster is an edge and the core nodes a, b, c …, in a synctest bubble.
type fakeCluster struct {
	*Client
	t       *testing.T
	core    map[string]*coretest.Core
	servers map[string]*grpc.Server
	dropped sync.Map // ids of the nodes whose packets are dropped
}

// inCluster runs a test. prepare runs before the edge starts.
func inCluster(t *testing.T, nodes string, prepare, test func(*fakeCluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		f := &fakeCluster{t: t, core: map[string]*coretest.Core{}, servers: map[string]*grpc.Server{}}
		ids, listeners := strings.Split(nodes, ""), map[string]*bufconn.Listener{}
		cfg := Config{Edge: "edge", Region: "eu", Dial: func(ctx context.Context, address string) (net.Conn, error) {
			if _, dropped := f.dropped.Load(address[:1]); dropped {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			return listeners[address[:1]].DialContext(ctx)
		}}
		for _, id := range ids {
			core, server, ln := coretest.New(), grpc.NewServer(), bufconn.Listen(1<<16)
			core.Member("ours", id, ids...)
			rpc.RegisterCoreServer(server, core)
			go func() { _ = server.Serve(ln) }()
			defer server.Stop()
			f.core[id], f.servers[id], listeners[id] = core, server, ln
			cfg.Nodes = append(cfg.Nodes, id+":1")
		}
		if prepare != nil {
			prepare(f)
		}
		var err error
		if f.Client, err = Start(cfg, slog.New(slog.DiscardHandler), nil); err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		time.Sleep(time.Second)
		test(f)
	})
}

// isAt checks which node the edge uses after some time.
func (f *fakeCluster) isAt(after time.Duration, want string) {
	f.t.Helper()
	time.Sleep(after)
	got := "no node"
	if l := f.link.Load(); l != nil {
		got = l.welcome.GetNode()
	}
	if got != want {
		f.t.Fatalf("the edge is at %s, want %s", got, want)
	}
}

// publish returns a channel that gets the outcome.
func (f *fakeCluster) publish() outcome {
	f.t.Helper()
	done := make(outcome, 1)
	if err := f.Publish(Publish{Room: "lobby", Owner: done}, &Message{User: "ann", Key: []byte("k"), Text: []byte("hi")}); err != nil {
		f.t.Fatal(err)
	}
	return done
}

type outcome chan *rpc.Result

func (o outcome) OnResult(_ *Publish, r *rpc.Result) { o <- r }
func (outcome) Flush()                               {}

func TestEdgeLeavesUnhealthyNode(t *testing.T) {
	inCluster(t, "abcde", nil, func(f *fakeCluster) {
		f.core["a"].Problems(1, 2)
		time.Sleep(time.Second) // an election
		f.core["a"].Problems()
		f.isAt(10*time.Second, "a")

		f.core["a"].Problems(2)
		f.core["b"].Problems(1)
		f.dropped.Store("c", true)
		f.isAt(3*time.Second, "d")
		if s := f.Service(); s.Problem != nil {
			t.Errorf("after the move: %v", s.Problem)
		}
	})
}

func TestEdgeIsServedDuringRemotePartition(t *testing.T) {
	inCluster(t, "ab", nil, func(f *fakeCluster) {
		shard, _ := rpc.ShardOf(f.state.Load(), "lobby")
		for _, core := range f.core {
			core.LimitedProblems(shard)
			core.Headless(true)
		}
		f.publish()
		for range 10 {
			f.isAt(time.Second, "a")
			if f.Service().Problem != nil {
				t.Fatal(f.Service().Problem)
			}
		}
		f.core["b"].Headless(false)
		f.core["b"].Problems()
		f.isAt(3*time.Second, "b")
	})
}

func TestFirstAttachPrefersHealthyNode(t *testing.T) {
	inCluster(t, "ab", func(f *fakeCluster) { f.core["a"].Problems(1) }, func(f *fakeCluster) { f.isAt(0, "b") })
	inCluster(t, "ab", func(f *fakeCluster) {
		f.core["a"].Problems(1, 2)
		f.core["b"].Problems(1)
	}, func(f *fakeCluster) {
		f.isAt(0, "a") // any node is better than none
		f.isAt(2*time.Second, "b")
		f.isAt(time.Minute, "b")
	})
}

// Nodes of release 0.2.0 report nothing, and reset the lane again and again.
func TestEdgeLeavesNodesThatOnlyResetItsLanes(t *testing.T) {
	inCluster(t, "abc", nil, func(f *fakeCluster) {
		f.core["a"].Headless(true)
		f.core["b"].Headless(true)
		done := f.publish()
		f.isAt(2*responseTimeout+time.Second, "c")
		if len(done) == 0 {
			t.Fatal("the message got no response")
		}
		if got := (<-done).GetCode(); got != 0 {
			t.Fatalf("code: got %v, want 0", got)
		}
		if got := f.Service().Problem; got != nil {
			t.Fatalf("problem: got %v, want nil", got)
		}
		f.isAt(time.Minute, "c")
	})
}

func TestEdgeStaysAndReportsIfAllNodesAreUnhealthy(t *testing.T) {
	for name, everywhere := range map[string]bool{"the others are partitioned": false, "no node has a leader": true} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, "abc", nil, func(f *fakeCluster) {
				f.core["a"].Problems(1)
				for _, id := range []string{"b", "c"} {
					if everywhere {
						f.core[id].Problems(1)
					} else {
						f.dropped.Store(id, true)
					}
				}
				for _, wait := range []time.Duration{4 * time.Second, time.Minute} {
					f.isAt(wait, "a")
					service := f.Service()
					if !service.NodeUnhealthy {
						t.Fatalf("got %+v, want an unhealthy node", service)
					}
					if got, want := service.Everywhere, everywhere; got != want {
						t.Fatalf("everywhere: got %v, want %v", got, want)
					}
					if !strings.Contains(service.Problem.Error(), "shard 1") {
						t.Fatalf("got %q, want a problem with shard 1", service.Problem)
					}
					if testutil.ToFloat64(f.met.unhealthy) != 1 {
						t.Error("the metric does not show it")
					}
				}
				f.core["a"].Problems(controlShard)
				f.isAt(10*time.Second, "a")
				if f.Service().Problem != nil || testutil.ToFloat64(f.met.unhealthy) != 0 {
					t.Errorf("all rooms are served, but: %v", f.Service().Problem)
				}
			})
		})
	}
}

// The edge would keep its clients, although other edges can serve them.
func TestResolvedProblemIsNotCountedAgain(t *testing.T) {
	inCluster(t, "abc", func(f *fakeCluster) { f.core["a"].Problems(1) }, func(f *fakeCluster) {
		f.dropped.Store("c", true)
		f.isAt(0, "b")
		f.core["a"].Problems()
		f.isAt(3*time.Second, "b")
		f.dropped.Store("a", true)
		f.core["b"].Problems(1)
		f.isAt(4*time.Second, "b")
		if s := f.Service(); !s.NodeUnhealthy || s.Everywhere {
			t.Errorf("got %+v", s)
		}
	})
}

func TestEdgeRefusesAnotherCluster(t *testing.T) {
	inCluster(t, "ab", func(f *fakeCluster) { f.core["b"].Member("theirs", "b", "b") }, func(f *fakeCluster) {
		if got := f.core["a"].Edge(f.Incarnation()).GetLevel(); got != rpc.Level {
			t.Errorf("the edge has reported level %d", got)
		}
		f.servers["a"].Stop()
		f.isAt(10*time.Second, "no node")
		if err := f.Service().Problem; !strings.Contains(err.Error(), "restart the edge") || f.State().GetCluster() != "ours" {
			t.Errorf("the edge has the state of %s, and says: %v", f.State().GetCluster(), err)
		}
	})
}

// Clients are asked to move when core has been lost for a while. They have waited since the node fell silent.
func TestSilenceCountsAsLost(t *testing.T) {
	inCluster(t, "a", func(f *fakeCluster) { f.core["a"].Beat(time.Second) }, func(f *fakeCluster) {
		f.dropped.Store("a", true)
		f.core["a"].Vanish(true)
		time.Sleep(5 * time.Second)
		if s := f.Service(); s.Lost < 4*time.Second || s.Lost > 6*time.Second {
			t.Errorf("5 s after the node fell silent: %+v", s)
		}
	})
}

// The edge would take clients from other edges, and send them away again seconds later.
func TestOutageContinuesAcrossLinks(t *testing.T) {
	inCluster(t, "abc", func(f *fakeCluster) {
		f.core["b"].Problems(1)
		f.dropped.Store("b", true)
		f.dropped.Store("c", true)
	}, func(f *fakeCluster) {
		expectOutage := func(step string) {
			for range 200 {
				time.Sleep(100 * time.Millisecond)
				if s := f.Service(); !s.Lasting() {
					f.t.Errorf("%s: got %+v, want a lasting outage", step, s)
					return
				}
			}
		}

		f.servers["a"].Stop()
		f.isAt(LostAfter, "no node")

		f.dropped.Delete("b")
		expectOutage("the edge finds a node without a leader")
		f.isAt(LostAfter, "b")

		f.servers["b"].Stop()
		expectOutage("the edge loses that node")

		f.dropped.Delete("c")
		f.isAt(20*time.Second, "c")
		if problem := f.Service().Problem; problem != nil {
			f.t.Errorf("at a healthy node: %v", problem)
		}
	})
}
