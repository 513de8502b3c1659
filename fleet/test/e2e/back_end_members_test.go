package e2e

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A visitor is a client that enters and leaves one room. One goroutine uses it at a time.
type visitor struct {
	load             *rig.Load
	name, user, room string
	endpoints        []string
	conn             *client.Client // nil while it is outside
	count            atomic.Uint64  // the last reported number of the room's sessions
}

func (v *visitor) enter(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, rig.Timeout)
	defer cancel()
	conn, err := v.load.Cluster.Dial(ctx, v.user, v.endpoints...)
	if err != nil {
		return err
	}
	v.conn = conn
	v.load.History.Add(history.Event{Kind: history.Enter, Client: v.name, User: v.user, Room: v.room})
	_, err = conn.Join(ctx, v.room, client.JoinOptions{}, client.Events{
		OnPresence: func(p client.Presence) { v.count.Store(p.Members) },
		OnState:    func(s client.RoomState) { v.count.Store(s.Members) },
	})
	if err != nil {
		v.exit()
	}
	return err
}

func (v *visitor) exit() {
	if v.conn != nil {
		_ = v.conn.Close() // its edge may be dead
		v.conn = nil
		v.load.History.Add(history.Event{Kind: history.Exit, Client: v.name, Room: v.room})
	}
}

// visitors has three visitors for each room of a load. Two of the three are the same user.
type visitors struct {
	load *rig.Load
	all  []*visitor
}

func newVisitors(t *testing.T, l *rig.Load) *visitors {
	s, endpoints := &visitors{load: l}, l.Cluster.Endpoints
	for _, room := range l.Rooms {
		for i, user := range []string{"ann", "bob", "ann"} {
			v := &visitor{load: l, name: fmt.Sprint(user, "/", i), user: user + "-" + room, room: room, endpoints: slices.Concat(endpoints[i:], endpoints[:i])}
			t.Cleanup(v.exit)
			s.all = append(s.all, v)
		}
	}
	return s
}

// roam lets the visitors come and go. After rest, each stays where it is.
func (s *visitors) roam(ctx context.Context, seed uint64) (rest func()) {
	ctx, cancel := context.WithCancel(ctx)
	var roaming sync.WaitGroup
	for i, v := range s.all {
		source := rand.New(rand.NewPCG(seed, uint64(i)))
		roaming.Go(func() {
			for ctx.Err() == nil {
				if v.conn == nil {
					_ = v.enter(ctx) // during a fault it may have to stay outside
				} else {
					v.exit()
				}
				select {
				case <-ctx.Done():
				case <-time.After(between(source, 0, 6*time.Second)): // an absence of 3 s is reported to webhooks
				}
			}
		})
	}
	return func() { cancel(); roaming.Wait() }
}

// pin brings a user into every room through one edge.
func (s *visitors) pin(t *testing.T, edge int, user string) (list []*visitor) {
	t.Helper()
	for _, room := range s.load.Rooms {
		v := &visitor{load: s.load, name: user, user: user + "-" + room, room: room, endpoints: []string{s.load.Cluster.Endpoints[2*edge]}}
		t.Cleanup(v.exit)
		if err := v.enter(t.Context()); err != nil {
			t.Fatal(err)
		}
		list = append(list, v)
	}
	return list
}

// views returns who is in the rooms according to the webhook, the members, each core node and
// each edge that runs.
func (p *backEndProof) views(ctx context.Context) (views []history.Event, _ error) {
	if p.hook != nil {
		for _, room := range p.Rooms {
			views = append(views, history.Event{Kind: history.Settled, Client: hookName, Room: room})
		}
	}
	for _, w := range p.sseReaders {
		views = append(views, history.Event{Kind: history.Counted, Client: w.name, Room: w.room, Count: w.count.Load()})
	}
	for _, v := range p.visitors.all {
		if v.conn != nil {
			views = append(views, history.Event{Kind: history.Counted, Client: v.name, Room: v.room, Count: v.count.Load()})
		}
	}
	for i := range p.Cluster.Cores {
		lists, err := p.listsOfCore(ctx, i)
		if err != nil {
			return nil, err
		}
		views = append(views, lists...)
	}
	for i, edge := range p.Cluster.Edges {
		if !edge.Running() {
			continue
		}
		lists, err := p.listsOfEdge(ctx, i)
		if err != nil {
			return nil, err
		}
		views = append(views, lists...)
	}
	return views, nil
}

// listsOfCore reads the members from one node's own replicas.
func (p *backEndProof) listsOfCore(ctx context.Context, i int) (lists []history.Event, _ error) {
	name := p.Cluster.Cores[i].Name
	err := p.Cluster.CallNode(ctx, i, func(ctx context.Context, op rpc.OperatorClient) error {
		for _, room := range p.Rooms {
			page, err := op.RoomMembers(ctx, &rpc.MembersRequest{Room: room})
			if err != nil {
				return err
			}
			for _, u := range page.GetUsers() {
				lists = append(lists, history.Event{Kind: history.Listed, Client: name, Room: room, User: u.GetUser(), Count: uint64(u.GetSessions())})
			}
			lists = append(lists, history.Event{Kind: history.Roster, Client: name, Room: room, Count: page.GetTotal()})
		}
		return nil
	})
	return lists, err
}

func (p *backEndProof) listsOfEdge(ctx context.Context, i int) (lists []history.Event, _ error) {
	name := p.Cluster.Edges[i].Name
	conn, err := p.Cluster.Dial(ctx, "inspector", p.Cluster.Endpoints[2*i])
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	for _, room := range p.Rooms {
		page, err := conn.Members(ctx, room, "", 0)
		if err != nil {
			return nil, err
		}
		for _, m := range page.Members {
			lists = append(lists, history.Event{Kind: history.Listed, Client: name, Room: room, User: m.User, Count: uint64(m.Sessions)})
		}
		lists = append(lists, history.Event{Kind: history.Roster, Client: name, Room: room, Count: page.Total})
	}
	return lists, nil
}
