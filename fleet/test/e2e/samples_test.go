package e2e

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const (
	audienceSize   = 500
	audienceRate   = 50 // deliver_rate
	showSeconds    = 6
	showPublishers = 10
)

// A show is a room with its audience on the first edge, and publishers on the second.
type show struct {
	*rig.Cluster
	publishers []*client.Room // several, because a connection may send 1,000 frames a second
	published  uint64
	accounted  [audienceSize]atomic.Uint64 // messages that a member received, or that were reported as omitted
}

func (s *show) attend(t *testing.T, ctx context.Context, edge int, user string, events client.Events) (*client.Room, error) {
	conn, err := client.Dial(ctx, client.Config{
		Endpoints: []string{s.Endpoints[2*edge]}, MaxPending: 100_000, // each edge has WebSocket, then TCP
		Token: func(context.Context) (string, error) { return s.Token(user) },
	})
	if err != nil {
		return nil, err
	}
	t.Cleanup(func() { _ = conn.Close() })
	return conn.Join(ctx, stadium, client.JoinOptions{Samples: true}, events)
}

// showCost is what the audience costs in a second: for a member, and for its edge.
type showCost struct{ messages, bytes, writes, edgeMS float64 }

func (s *show) spent(t *testing.T) showCost {
	usage, err := proc.Read([]int{s.Edges[0].PID()})
	if err != nil {
		t.Fatal(err)
	}
	each := func(name string) float64 { return metric(t, s.Edges[0], "barrage_edge_"+name+"_total") / audienceSize }
	return showCost{each("deliveries"), each("sent_bytes"), each("writes"), usage.CPU.Seconds() * 1000}
}

// perform publishes at a rate. It measures from the end of the first second, in which samples
// may have a burst, until every member has reached the head.
func (s *show) perform(t *testing.T, ctx context.Context, rate int) showCost {
	var before showCost
	var from time.Time
	began := time.Now()
	for i := range rate * (1 + showSeconds) {
		time.Sleep(time.Until(began.Add(time.Duration(i) * time.Second / time.Duration(rate)))) // paces the load
		if i == rate {
			from = time.Now()
			before = s.spent(t) //nolint:contextcheck // metrics are read with the context of the test
		}
		s.published++
		if err := s.publishers[i%len(s.publishers)].PublishAsync(client.Message{Text: fmt.Sprintf("%060d", i)}, nil); err != nil {
			t.Fatal(err)
		}
	}
	rig.Eventually(t, ctx, "every message is accounted for", func() error {
		for i := range s.accounted {
			if got := s.accounted[i].Load(); got != s.published {
				return fmt.Errorf("member %d knows of %d of %d", i, got, s.published)
			}
		}
		return nil
	})
	after := s.spent(t) //nolint:contextcheck // metrics are read with the context of the test
	took := time.Since(from).Seconds()
	c := showCost{
		(after.messages - before.messages) / took, (after.bytes - before.bytes) / took,
		(after.writes - before.writes) / took, (after.edgeMS - before.edgeMS) / took,
	}
	t.Logf("%d offered, %.0f reached; in a second a member gets %.0f messages, %.0f bytes, %.1f writes; the edge takes %.0f ms",
		rate, float64(rate*showSeconds)/took, c.messages, c.bytes, c.writes, c.edgeMS)
	return c
}

// The bounds compare with the rate of the policy, so a busy machine cannot break them.
func TestFullSamplesCostWhatAQuietRoomCosts(t *testing.T) {
	need.Tier(t, need.Full)
	s := &show{Cluster: rig.StartCluster(t, rig.ClusterOptions{EdgeFlags: pinned})}
	s.SetPolicies(t, &rpc.Policy{
		Pattern: "*", DeliverRate: audienceRate, RetainMessages: 100_000, RetainBytes: 1 << 30,
		PublishRate: 100_000, PublishBurst: 100_000, UserRate: 100_000, UserBurst: 100_000,
	})
	ctx, cancel := context.WithTimeout(t.Context(), 3*rig.Timeout)
	defer cancel()
	for i := range 1 + showPublishers {
		edge := min(i, 1)
		room, err := s.attend(t, ctx, edge, fmt.Sprint("host", i), client.Events{})
		if err != nil {
			t.Fatal(err)
		}
		rig.Eventually(t, ctx, "the edge knows the cluster's level", func() error { return room.React(ctx, "heart", 1) })
		if err := room.Leave(ctx); err != nil {
			t.Fatal(err)
		}
		if edge == 1 {
			s.publishers = append(s.publishers, room)
		}
	}
	var entering errgroup.Group
	entering.SetLimit(16)
	for i := range audienceSize {
		entering.Go(func() error {
			_, err := s.attend(t, ctx, 0, fmt.Sprint("fan", i), client.Events{
				OnMessages: func(ms []client.Message) { s.accounted[i].Add(uint64(len(ms))) },
				OnGap:      func(g client.Gap) { s.accounted[i].Add(g.Count()) },
			})
			return err
		})
	}
	if err := entering.Wait(); err != nil {
		t.Fatal(err)
	}
	quiet, busy := s.perform(t, ctx, audienceRate), s.perform(t, ctx, 5000)
	limit := audienceRate * (1 + 2.0/showSeconds) // a late burst, and larger numbers in records
	if busy.messages > limit || busy.writes > limit || busy.bytes > limit*quiet.bytes/quiet.messages {
		t.Errorf("the busy room costs a member more than %.0f messages a second do", limit)
	}
	page, err := s.publishers[0].History(ctx, client.HistoryOptions{Reverse: true, Limit: 1000})
	if err != nil || page.First != 1 || page.Head != s.published || len(page.Messages) != 1000 {
		t.Errorf("the log has %d to %d of %d messages: %v", page.First, page.Head, s.published, err)
	}
}
