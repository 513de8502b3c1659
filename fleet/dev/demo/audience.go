package demo

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

const (
	// clockRoom gets a message every second. A viewer notices a silent edge within seconds only if
	// it is in such a busy room (ADR 67).
	clockRoom = "demo-clock"
	// turnover is how many viewers who are away from home are replaced each second.
	turnover    = 3
	joinTimeout = 5 * time.Second
)

// An audience are the sample viewers. Their SDK moves them in an outage. They do not move back:
// they leave, and new ones connect to their home region.
type audience struct {
	cfg   Config
	users atomic.Int64

	mu      sync.Mutex         // guards viewers; only the goroutine of a region changes its list
	viewers [][]*client.Client // by home region
}

// run keeps the audience of a region at the sample's size until ctx ends.
func (a *audience) run(ctx context.Context, home int) {
	everySecond(ctx, func() { a.adjust(ctx, home) })
	var closing sync.WaitGroup
	for _, c := range a.of(home) {
		closing.Go(func() { _ = c.Close() })
	}
	closing.Wait()
}

func (a *audience) of(home int) []*client.Client {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.viewers[home])
}

func (a *audience) adjust(ctx context.Context, home int) {
	region := a.cfg.Regions[home]
	if !region.accepts() {
		return
	}
	want, replaced := sampleViewers(home, time.Now()), 0
	var staying []*client.Client
	for _, c := range a.of(home) {
		away := c.Session().Region != region.Name || c.State().Phase == client.Closed
		if len(staying) == want || away && replaced < turnover {
			replaced++
			_ = c.Close()
		} else {
			staying = append(staying, c)
		}
	}
	arriving := make([]*client.Client, want-len(staying))
	var joining sync.WaitGroup
	for i := range arriving {
		joining.Go(func() { arriving[i] = a.join(ctx, home) })
	}
	joining.Wait()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.viewers[home] = slices.Concat(staying, slices.DeleteFunc(arriving, func(c *client.Client) bool { return c == nil }))
}

// join returns a new member of the clock's room, or nil.
func (a *audience) join(ctx context.Context, home int) *client.Client {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	user := fmt.Sprint("sample-viewer-", a.users.Add(1))
	// An edge names the others only when a client connects, and it may not know them yet.
	var endpoints []string
	for _, r := range slices.Concat(a.cfg.Regions[home:], a.cfg.Regions[:home]) {
		endpoints = append(endpoints, r.Edge)
	}
	others := endpoints[1:]
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	c, err := client.Dial(ctx, client.Config{
		Endpoints: endpoints,
		Token:     func(context.Context) (string, error) { return a.cfg.Token(user) },
	})
	if err == nil {
		if _, err = c.Join(ctx, clockRoom, client.JoinOptions{}, client.Events{}); err == nil {
			return c
		}
		_ = c.Close()
	}
	a.cfg.Log.Warn("a sample viewer could not join; retrying", "error", err)
	return nil
}

// runClock publishes the time until ctx ends. The first viewers of the regions take turns.
func (a *audience) runClock(ctx context.Context) {
	home := 0
	everySecond(ctx, func() {
		for range a.cfg.Regions {
			home = (home + 1) % len(a.cfg.Regions)
			if viewers := a.of(home); len(viewers) > 0 && a.cfg.Regions[home].accepts() {
				// The next second makes up for a failure.
				_ = viewers[0].PublishAsync(clockRoom, client.Message{Text: human.Time(time.Now())}, func(client.Ack, error) {})
				return
			}
		}
	})
}

// connectedTo counts the viewers of each home region who have a session in a region.
func (a *audience) connectedTo(region string) []int {
	counts := make([]int, len(a.cfg.Regions))
	for home := range counts {
		for _, c := range a.of(home) {
			if c.State().Phase == client.Connected && c.Session().Region == region {
				counts[home]++
			}
		}
	}
	return counts
}

func everySecond(ctx context.Context, do func()) {
	tick := time.NewTicker(time.Second)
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
