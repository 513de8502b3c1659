package bench

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/ledger"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// idleSettle is how long idle servers get to release the memory of handshakes before they
// are measured.
const idleSettle = 10 * time.Second

// fanout sends at a steady rate to each room.
func (r *run) fanout(ctx context.Context) error {
	if err := r.open(ctx); err != nil {
		return err
	}
	return r.load(ctx, func(ctx context.Context) { pace(ctx, r.publishers, r.opt.Rate*float64(r.opt.Rooms)) })
}

// publish sends as fast as the limit of outstanding messages allows.
func (r *run) publish(ctx context.Context) error {
	if err := r.open(ctx); err != nil {
		return err
	}

	byClient := map[*client.Client][]*publisher{}
	for _, p := range r.publishers {
		byClient[p.client] = append(byClient[p.client], p)
	}

	return r.load(ctx, func(ctx context.Context) {
		var all sync.WaitGroup
		for i, c := range r.clients {
			outstanding := max(1, (r.opt.Outstanding+i)/len(r.clients)) // these add up to --outstanding
			all.Go(func() { saturate(ctx, byClient[c], outstanding) })
		}
		all.Wait()
	})
}

// idle measures the servers' memory with the members, minus their memory without them.
func (r *run) idle(ctx context.Context) error {
	empty, err := proc.Read(r.opt.pids)
	if err != nil {
		return err
	}
	if err := r.measureJoins(ctx); err != nil {
		return err
	}

	if r.before, err = r.measure(); err != nil {
		return err
	}
	fmt.Fprintf(r.stderr, "%6.1fs  %d connected, waiting\n", time.Since(r.began).Seconds(), len(r.members))
	if err := ledger.Wait(ctx, r.opt.Settle+r.opt.Duration); err != nil {
		return err
	}
	if r.after, err = r.measure(); err != nil {
		return err
	}

	if full := r.after.usage.RSS; full > empty.RSS {
		r.idleRSS = full - empty.RSS
	}
	return nil
}

// measureJoins connects the members and records what that costs each server process. It
// includes the warm-up, because servers finish a part of the work after their response.
func (r *run) measureJoins(ctx context.Context) error {
	before := make([]time.Duration, len(r.opt.pids))
	for i, pid := range r.opt.pids {
		used, err := proc.Read([]int{pid})
		if err != nil {
			return err
		}
		before[i] = used.CPU
	}

	if err := r.open(ctx); err != nil {
		return err
	}
	if err := ledger.Wait(ctx, r.opt.Warmup); err != nil {
		return err
	}

	for i, pid := range r.opt.pids {
		used, err := proc.Read([]int{pid})
		if err != nil {
			return err
		}
		r.joinCPU = append(r.joinCPU, (used.CPU-before[i]).Seconds()*1e6/float64(max(1, len(r.members))))
	}
	return nil
}

// storm disconnects all members during the load. They reconnect and resume where they
// were.
func (r *run) storm(ctx context.Context) error {
	if err := r.open(ctx); err != nil {
		return err
	}

	var resumeErr error
	err := r.load(ctx, func(loadCtx context.Context) {
		var all sync.WaitGroup
		all.Go(func() { pace(loadCtx, r.publishers, r.opt.Rate*float64(r.opt.Rooms)) })
		if ledger.Wait(loadCtx, r.opt.Warmup+r.opt.Duration/4) == nil {
			resumeErr = r.disconnectAndResume(ctx) // may take longer than the load
		}
		all.Wait()
	})
	if resumeErr != nil {
		return resumeErr
	}
	return err
}

// Recovery is the result of a storm.
type Recovery struct {
	Members      int     `json:"members"`
	DisconnectMS float64 `json:"cut_ms"`      // until all members had noticed the disconnect
	LiveMS       float64 `json:"all_live_ms"` // from then until all had received what they missed
}

func (r *run) disconnectAndResume(ctx context.Context) error {
	began := time.Now()
	var cutting sync.WaitGroup
	for _, m := range r.members {
		cutting.Go(m.disconnect)
	}
	cutting.Wait()
	disconnectedAt := time.Now()

	fmt.Fprintf(r.stderr, "%6.1fs  %d members disconnected\n", time.Since(r.began).Seconds(), len(r.members))
	if err := r.connectMembers(ctx, "resumed"); err != nil {
		return fmt.Errorf("resume: %w", err)
	}

	r.recovery = &Recovery{
		Members:      len(r.members),
		DisconnectMS: float64(disconnectedAt.Sub(began).Microseconds()) / 1e3, LiveMS: float64(time.Since(disconnectedAt).Microseconds()) / 1e3,
	}
	fmt.Fprintf(r.stderr, "%6.1fs  all members caught up after %.0f ms\n", time.Since(r.began).Seconds(), r.recovery.LiveMS)
	return nil
}
