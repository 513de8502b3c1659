package outage

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// VerdictAborted is the verdict of a drill that was ended early. The first finding of its report is the reason.
const VerdictAborted = "aborted"

// maxLead bounds the wait for the start of a drill, in case a clock is wrong.
const maxLead = 2 * time.Second

// A Process is a core node or an edge that takes part in drills.
type Process struct {
	Region string
	Part   string // rpc.PartCore or rpc.PartEdge
	Name   string

	// Watch returns the control state, and a channel that is ready when it may have changed.
	Watch func() (*rpc.ControlState, <-chan struct{})
	// Now returns core's time in Unix milliseconds.
	Now func() int64
	// Supervise returns when a drill must end, or when ctx ends. The fault does not begin before it has called
	// confirm, because the control state does not say whether a drill was aborted. It must not depend on connections
	// that go through the Switch.
	Supervise func(ctx context.Context, d *rpc.Drill, confirm func())

	Log *slog.Logger
}

// Follow applies each drill that includes the process, until ctx ends.
func (s *Switch) Follow(ctx context.Context, p Process) {
	var lastBeginMS int64 // start of the last drill that was followed
	for ctx.Err() == nil {
		state, changed := p.Watch()
		d := state.GetDrill()
		isNew := d.GetBeginsMs() != lastBeginMS && d.GetForMs() != 0 && p.Now() < rpc.DrillEnd(d)
		if !isNew {
			await(ctx, changed)
			continue
		}

		// Core nodes supervise the drills of other processes too.
		lastBeginMS = d.GetBeginsMs()
		if begin := s.faultFor(state, p); begin != nil || p.Part == rpc.PartCore {
			follow(ctx, p, d, begin)
		}
	}
}

// A fault begins when it is called, and returns the function that ends it.
type fault func() (end func())

// faultFor returns what the state's drill does to a process, or nil if it does nothing.
func (s *Switch) faultFor(state *rpc.ControlState, p Process) fault {
	d := state.GetDrill()
	if link := newLinkFault(state, p.Region); link != nil {
		return func() func() {
			p.Log.Warn("a drill disturbs the link between two regions", "drill", d.GetPart(), "regions", d.GetName()+" "+d.GetOther(), "reason", d.GetReason())
			s.link.Store(link)
			return func() { s.restoreLink(link) }
		}
	}

	if !rpc.DrillHits(d, p.Region, p.Part, p.Name) {
		return nil
	}
	return func() func() {
		p.Log.Warn("a drill disconnects this process from the network", "reason", d.GetReason())
		s.beginOutage()
		return s.endOutage
	}
}

// follow returns when a drill has ended. begin may be nil.
func follow(ctx context.Context, p Process, d *rpc.Drill, begin fault) {
	// The process measures the duration itself, so the drill ends even if it hears nothing more.
	nowMS := p.Now()
	lead := min(max(ms(d.GetBeginsMs()-nowMS), 0), maxLead)
	length := ms(rpc.DrillEnd(d) - max(nowMS, d.GetBeginsMs()))
	leadOver := time.After(lead)
	ctx, cancel := context.WithTimeout(ctx, lead+length)
	defer cancel()

	var watchers sync.WaitGroup
	defer watchers.Wait()
	confirmed := make(chan struct{})
	watchers.Go(func() {
		defer cancel()
		p.Supervise(ctx, d, sync.OnceFunc(func() { close(confirmed) }))
	})
	watchers.Go(func() {
		defer cancel()
		awaitOtherDrill(ctx, p, d)
	})

	if begin != nil && await(ctx, confirmed) && await(ctx, leadOver) {
		end := begin()
		<-ctx.Done()
		end()
		p.Log.Warn("the drill is over: this process is back on the network")
	}
	<-ctx.Done()
}

// awaitOtherDrill returns when control has shortened or replaced a drill, or when ctx ends.
func awaitOtherDrill(ctx context.Context, p Process, d *rpc.Drill) {
	for {
		state, changed := p.Watch()
		if next := state.GetDrill(); next != nil && rpc.DrillEnd(next) != rpc.DrillEnd(d) {
			return
		}
		if !await(ctx, changed) {
			return
		}
	}
}

// await returns false if ctx has ended.
func await[T any](ctx context.Context, ready <-chan T) bool {
	select {
	case <-ready:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// EndedAt reports whether a core node's response says that a drill has ended. A node that has not heard of the drill
// yet says nothing about it.
func EndedAt(node *rpc.DrillState, d *rpc.Drill) bool {
	knownBeginMS := node.GetDrill().GetBeginsMs()
	return knownBeginMS > d.GetBeginsMs() || knownBeginMS == d.GetBeginsMs() && node.GetOver()
}

func ms(n int64) time.Duration { return time.Duration(n) * time.Millisecond }
