package monitor

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	// shareEvery is the shortest time between two exchanges with core about networks. The
	// longest is twice as much.
	shareEvery = 30 * time.Second
	// shareFirst is the delay of the first exchange: a new edge needs the knowledge of
	// the other edges soon, but it must connect to core first.
	shareFirst = time.Second
)

// sharing is the state of an edge's exchange with core about clients' networks. One
// goroutine owns it.
type sharing struct {
	classes *heartbeat.Classes
	core    func(context.Context, *rpc.HeartbeatShare) (*rpc.HeartbeatShare, error)
	alarm   func() // called if another edge's alarm concerns clients of this edge

	// memory and version come from core's last response. memory identifies the core node's table of totals, so it changes
	// when that table is lost. Core sends only the totals that have changed since version.
	memory, version uint64
	totals          map[idle.Class]*idle.Counts // totals of all edges, from core
}

// share runs in its own goroutine. It exchanges measurements with the other edges through core.
func (m *Monitor) share(ctx context.Context) {
	sh := sharing{classes: m.classes, core: m.core.ShareHeartbeats, alarm: func() { m.alarm(time.Now()) }, totals: map[idle.Class]*idle.Counts{}}
	wait := shareFirst
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
		if !m.core.Connected() {
			continue
		}

		wait = shareEvery + rand.N(shareEvery)
		err := sh.exchange(ctx, time.Now())
		if err != nil && status.Code(err) != codes.Unimplemented && ctx.Err() == nil { // an older core node does not support this
			m.log.Debug("could not share the measurements of clients' networks; retrying", "error", err)
		}
	}
}

// exchange sends new measurements to core, and applies those of the other edges.
func (sh *sharing) exchange(ctx context.Context, now time.Time) error {
	sh.expire(now)
	for more := true; more; {
		fresh := sh.classes.Take(rpc.MaxHeartbeatShare, now)
		response, err := sh.core(ctx, &rpc.HeartbeatShare{Classes: encodeClasses(fresh), Memory: sh.memory, Version: sh.version})
		if err != nil {
			sh.classes.Return(fresh, now)
			return err
		}

		coreReset := response.GetMemory() != sh.memory && len(sh.totals) > 0
		news, err := sh.learn(response, now)
		if err != nil {
			return err
		}
		if sh.classes.Put(news, now) {
			sh.alarm()
		}

		more = response.GetMore() || len(fresh) == rpc.MaxHeartbeatShare
		if coreReset {
			if err := sh.restoreCoreTotals(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// expire deletes classes whose measurements have expired, as core does.
func (sh *sharing) expire(now time.Time) {
	for class, total := range sh.totals {
		if total.Spent(now) {
			delete(sh.totals, class)
		}
	}
}

// learn adds core's totals. A core node that has restarted may have lower totals than
// before. The higher ones are kept here.
func (sh *sharing) learn(response *rpc.HeartbeatShare, now time.Time) ([]heartbeat.Entry, error) {
	news := make([]heartbeat.Entry, 0, len(response.GetClasses()))
	for _, c := range response.GetClasses() {
		class, err := idle.ParseClass(c.GetClass())
		if err != nil {
			return nil, fmt.Errorf("from core: %w", err)
		}
		counts, err := idle.Parse(c.GetCounts())
		if err != nil {
			return nil, fmt.Errorf("from core: %w", err)
		}

		total := sh.totals[class]
		if total == nil {
			total = &idle.Counts{}
			sh.totals[class] = total
		}
		total.Raise(counts, now)
		news = append(news, heartbeat.Entry{Class: class, Counts: total.Clone()})
	}
	sh.memory, sh.version = response.GetMemory(), response.GetVersion()
	return news, nil
}

// restoreCoreTotals sends all known totals to a core node that has lost its own. The node keeps the
// higher value of each.
func (sh *sharing) restoreCoreTotals(ctx context.Context) error {
	all := make([]heartbeat.Entry, 0, len(sh.totals))
	for class, total := range sh.totals {
		all = append(all, heartbeat.Entry{Class: class, Counts: *total})
	}
	for part := range slices.Chunk(all, rpc.MaxHeartbeatShare) {
		if _, err := sh.core(ctx, &rpc.HeartbeatShare{Classes: encodeClasses(part), Known: true, Memory: sh.memory, Version: sh.version}); err != nil {
			return err
		}
	}
	return nil
}

func encodeClasses(entries []heartbeat.Entry) []*rpc.HeartbeatClass {
	out := make([]*rpc.HeartbeatClass, 0, len(entries))
	for _, e := range entries {
		out = append(out, &rpc.HeartbeatClass{Class: e.Class.String(), Counts: e.Counts.Append(nil)})
	}
	return out
}
