package e2e

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/checked"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// faultLimit is for how long a client may be without service, and a fault may be hidden.
const faultLimit = 10 * time.Second

// A stallWatch records when the test itself did not run. That time counts against no rule.
type stallWatch struct {
	mu     sync.Mutex
	last   time.Time // when it last ran
	stalls [][2]time.Time
}

func watchStalls(t *testing.T) *stallWatch {
	w := &stallWatch{last: time.Now()}
	t.Cleanup(repeatEvery(t.Context(), 20*time.Millisecond, func(context.Context) { w.note() }))
	return w
}

func (w *stallWatch) note() {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	if now.Sub(w.last) > 200*time.Millisecond {
		w.stalls = append(w.stalls, [2]time.Time{w.last, now})
	}
	w.last = now
}

// awake is the time between two moments, without stalls.
func (w *stallWatch) awake(from, to time.Time) time.Duration {
	w.note()
	w.mu.Lock()
	defer w.mu.Unlock()
	whole := to.Sub(from)
	d := whole
	for _, s := range w.stalls {
		d -= max(0, min(s[1].Sub(from), whole)-max(s[0].Sub(from), 0))
	}
	return d
}

// repeatEvery calls f until stop, which waits for the last call.
func repeatEvery(ctx context.Context, every time.Duration, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() {
		for tick := time.Tick(every); ctx.Err() == nil; {
			select {
			case <-tick:
				f(ctx)
			case <-ctx.Done():
			}
		}
	})
	return func() { cancel(); running.Wait() }
}

// addSteadyClients adds a client for each endpoint that publishes once a second. The other clients of the load publish
// more often, and may therefore notice a fault sooner.
func (s *search) addSteadyClients(t *testing.T) (stop func()) {
	t.Helper()
	l := s.load
	var steady []*checked.Member
	for i := range s.load.Cluster.Endpoints {
		steady = append(steady, l.AddMember(t, fmt.Sprint("steady-", i), l.Rooms[i%len(l.Rooms)], i))
	}
	return repeatEvery(t.Context(), time.Second, func(ctx context.Context) {
		for _, m := range steady {
			m.Publish(ctx)
		}
	})
}

const (
	viewerPrefix = "viewer-"
	// viewerWarmUp lets the viewers see that their rooms are busy before the first fault.
	viewerWarmUp = 2 * time.Second
)

// addViewers adds a client for each endpoint that only reads.
func (s *search) addViewers(t *testing.T) {
	t.Helper()
	for i := range s.load.Cluster.Endpoints {
		s.load.AddMember(t, fmt.Sprint(viewerPrefix, i), s.load.Rooms[i%len(s.load.Rooms)], i)
	}
}

// beginOutage begins a time in which a shard has no healthy quorum, so that no service is owed.
func (s *search) beginOutage() (end func()) {
	began := time.Now()
	return func() { s.outages = append(s.outages, [2]time.Time{began, time.Now()}) }
}

// owed is the time between two moments in which the test ran, and a quorum was healthy.
func (s *search) owed(from, to time.Time) time.Duration {
	d := s.stalls.awake(from, to)
	for _, o := range s.outages {
		begin := slices.MaxFunc([]time.Time{from, o[0]}, time.Time.Compare)
		if end := slices.MinFunc([]time.Time{to, o[1]}, time.Time.Compare); begin.Before(end) {
			d -= s.stalls.awake(begin, end)
		}
	}
	return d
}

// checkMembers waits until the core nodes, the edges and the visitors agree with the sessions that exist.
func (s *search) checkMembers(t *testing.T, v *visitors) {
	t.Helper()
	p, began := &backEndProof{Load: s.load, visitors: v}, time.Now()
	s.until(t, "BROKEN members", func() error {
		ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
		defer cancel()
		err := p.recordAgreement(ctx)
		if err != nil && s.sixNodes {
			time.Sleep(time.Second) // an attempt is expensive, and a split prolongs a dead edge's lease
		}
		return err
	})
	t.Logf("all agree on the members after %.1f s", time.Since(began).Seconds())
}

func checkHistory(t *testing.T, load *rig.Load, events []history.Event) {
	t.Helper()
	if report := load.Check(t, events); !report.OK() || report.Gaps > 0 || len(load.Behind) > 0 {
		t.Errorf("BROKEN history: %s; readers that are behind: %v", report, load.Behind) // the rooms keep everything, so a gap is a loss
	}
}

// checkService finds the longest time in which a client got no acknowledgement, or no message.
func (s *search) checkService(t *testing.T, events []history.Event, from, to time.Time, limit time.Duration) {
	t.Helper()
	var longest time.Duration
	var what string
	for _, m := range s.load.Members {
		for kind, name := range map[history.Kind]string{history.Ack: "acknowledgement", history.Deliver: "message"} {
			if kind == history.Ack && strings.HasPrefix(m.Name, viewerPrefix) {
				continue
			}
			times := []time.Time{from, to}
			for _, e := range events {
				if at := s.load.Begin.Add(time.Duration(e.At)); e.Kind == kind && e.Client == m.Name && at.After(from) && at.Before(to) {
					times = append(times, at)
				}
			}
			slices.SortFunc(times, time.Time.Compare)
			for i, at := range times[1:] {
				if d := s.owed(times[i], at); d > longest {
					longest, what = d, fmt.Sprintf("%s in %s got no %s after %s", m.Name, m.Room, name, times[i].Format(time.StampMilli))
				}
			}
		}
	}
	t.Logf("longest time without service: %.1f s (%s); stalls of the test: %.1f s", longest.Seconds(), what, (to.Sub(from) - s.stalls.awake(from, to)).Seconds())
	if longest > limit {
		t.Errorf("BROKEN service: %s, for %.1f s", what, longest.Seconds())
	}
}

// A faultWatch records what an operator can see of one fault.
type faultWatch struct {
	fault   fault
	process *rig.Process
	since   time.Time

	mu        sync.Mutex
	sign      string        // the last one
	shown     time.Duration // when it was seen
	lastReady time.Duration // when the last request began to which the process said that it is ready
}

// watch asks the process whether it is ready, and every core node for the cluster's status, until stop.
func (s *search) watch(ctx context.Context, f fault, p *rig.Process) (w *faultWatch, stop func()) {
	w = &faultWatch{fault: f, process: p, since: time.Now()}
	saw := func(ctx context.Context, sign string) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if sign != "" && strings.Contains(sign, f.sign) && ctx.Err() == nil {
			w.sign, w.shown = sign, s.stalls.awake(w.since, time.Now())
		}
	}
	stops := []func(){repeatEvery(ctx, 250*time.Millisecond, func(ctx context.Context) {
		requested := s.stalls.awake(w.since, time.Now())
		if err := readyNow(ctx, p); err != nil {
			saw(ctx, "/readyz: "+err.Error())
			return
		}
		w.lastReady = requested
	})}
	for _, address := range s.Addresses {
		if f.class == onEdge || !f.shows { // status says nothing of edges
			break
		}
		stops = append(stops, repeatEvery(ctx, time.Second, func(ctx context.Context) {
			if st, err := s.statusAt(ctx, address); err == nil {
				saw(ctx, signOf(st, p))
			}
		}))
	}
	return w, func() {
		for _, stop := range stops {
			stop()
		}
	}
}

func (w *faultWatch) evaluate(t *testing.T, lasted time.Duration) {
	t.Helper()
	what := w.fault.name + " of " + w.process.Name
	t.Logf("%s: last ready after %.1f s; last sign after %.1f s: %q", what, w.lastReady.Seconds(), w.shown.Seconds(), w.sign)
	if w.fault.unhealthy && w.lastReady > faultLimit {
		t.Errorf("BROKEN readiness: %s: it still said that it is ready after %.1f s", what, w.lastReady.Seconds())
	}
	// An early sign does not count, because any election causes one.
	if w.fault.shows && lasted >= longRound && w.shown < lasted/2 {
		t.Errorf("BROKEN status: %s: in the second half of the round, neither status nor /readyz showed it", what)
	}
}

// readyNow probes as a load balancer does: on a new connection, and not for long.
func readyNow(ctx context.Context, p *rig.Process) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	_, err := rig.Fetch(ctx, "http://"+p.Ops+"/readyz", "Connection", "close")
	return err
}

func (s *search) statusAt(ctx context.Context, address string) (*rpc.ClusterStatusResponse, error) {
	conn, err := rig.DialCore(address, s.Operator.ClientConfig(pki.Core, "h2"))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	return rpc.NewOperatorClient(conn).ClusterStatus(ctx, &rpc.StatusRequest{})
}

// signOf returns what "barrage core status" shows as the problem of a node.
func signOf(st *rpc.ClusterStatusResponse, p *rig.Process) string {
	if slices.ContainsFunc(st.GetUnreachable(), func(id string) bool { return rig.IsNode(id, p) }) {
		return "status: not reachable"
	}
	for _, n := range st.GetNodes() {
		switch off := time.Duration(n.GetClockAheadMs()) * time.Millisecond; {
		case !rig.IsNode(n.GetNode().GetId(), p):
		case off.Abs() > time.Second:
			return fmt.Sprint("status: its clock is ahead by ", off)
		case n.GetProblem() != "" || len(n.GetWarnings()) > 0:
			return fmt.Sprint("status: ", n.GetProblem(), n.GetWarnings())
		}
	}
	return ""
}
