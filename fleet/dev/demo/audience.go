package demo

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
)

const (
	// turnover is how many viewers who are away from home are replaced each second.
	turnover    = 3
	joinTimeout = 5 * time.Second
)

// An audience contains the sample viewers. Their SDK moves them in an outage. They do not move back:
// they leave, and new ones connect to their home region.
type audience struct {
	cfg   Config
	users atomic.Int64 // the number in the user id of the newest viewer

	// mu guards viewers. A region's list changes only during that region's call of adjust, which can
	// therefore work on a copy without holding mu.
	mu      sync.Mutex
	viewers [][]*viewer // by the index of their home region in cfg.Regions
}

// run keeps the audience of a region at the sample's size until ctx ends.
func (a *audience) run(ctx context.Context, home int) {
	every(ctx, time.Second, func() { a.adjust(ctx, home) })
	var closing sync.WaitGroup
	for _, v := range a.viewersFrom(home) {
		closing.Go(v.leave)
	}
	closing.Wait()
}

func (a *audience) viewersFrom(home int) []*viewer {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.viewers[home])
}

// adjust brings a region's audience to its current sample size. It also replaces a few viewers
// who have moved to another region or were removed from the room.
func (a *audience) adjust(ctx context.Context, home int) {
	region := a.cfg.Regions[home]
	if !region.accepts() {
		return
	}

	want := sampleViewers(home, time.Now())
	departures := 0
	var staying []*viewer
	for _, v := range a.viewersFrom(home) {
		away := v.client.Session().Region != region.Name
		removed := v.client.State().Phase == client.Closed || v.room.State().Err != nil // as by a ban
		surplus := len(staying) == want
		dueForReplacement := (away || removed) && departures < turnover
		if surplus || dueForReplacement {
			departures++
			v.leave()
		} else {
			staying = append(staying, v)
		}
	}

	a.mu.Lock()
	a.viewers[home] = staying
	a.mu.Unlock()

	var joining sync.WaitGroup
	for range want - len(staying) {
		joining.Go(func() { a.add(ctx, home) })
	}
	joining.Wait()
}

// add brings a new viewer into the sample room.
func (a *audience) add(ctx context.Context, home int) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()

	v, err := joinViewer(ctx, a.cfg, home, a.users.Add(1), a.cfg.Samples.Room)
	if err != nil {
		a.cfg.Log.Warn("a sample viewer could not join; retrying", "error", err)
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()
	a.viewers[home] = append(a.viewers[home], v)
}

// connectedTo returns the viewers who have a session in a region, by their home region.
func (a *audience) connectedTo(region string) [][]*viewer {
	connected := make([][]*viewer, len(a.cfg.Regions))
	for home := range connected {
		connected[home] = slices.DeleteFunc(a.viewersFrom(home), func(v *viewer) bool { return !v.connectedTo(region) })
	}
	return connected
}

func every(ctx context.Context, interval time.Duration, do func()) {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			do()
		}
	}
}
