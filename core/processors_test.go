package core

import (
	"context"
	"runtime"
	"slices"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

func TestNodeTakesAllProcessorsWhenOneIsTooLittle(t *testing.T) {
	low, between, high := load{use: 0.1}, load{use: 0.7}, load{use: 0.9}
	for name, c := range map[string]struct {
		loads  []load
		single bool
	}{
		"a quiet node":            {[]load{low}, true},
		"a node that catches up":  {[]load{high, high, between}, false},
		"and has caught up":       {[]load{high, low}, true},
		"one is just enough":      {[]load{low, between}, true},
		"one is too little":       {[]load{low, high}, false},
		"goroutines queue":        {[]load{low, {use: 0.1, waits: 100, lateWaits: 30}}, false},
		"a few waits say nothing": {[]load{low, {use: 0.1, waits: 3, lateWaits: 3}}, true},
		"a pause in the load":     {append([]load{low, high}, slices.Repeat([]load{low}, cooldownChecks)...), false},
		"the load is over":        {append([]load{low, high}, slices.Repeat([]load{low}, cooldownChecks+1)...), true},
	} {
		var g governor
		for _, l := range c.loads {
			g.check(l)
		}
		if g.single != c.single {
			t.Errorf("%s: one processor: %t, want %t", name, g.single, c.single)
		}
	}
}

func TestProcessFollowsItsLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("takes some seconds")
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS() // ignores the variable GOMAXPROCS
	if runtime.GOMAXPROCS(0) == 1 {
		t.Skip("needs a machine with two CPUs")
	}
	t.Setenv("GOMAXPROCS", "")
	ctx, cancel := context.WithCancel(t.Context())
	work := make(chan struct{})
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { governProcessors(ctx, work) })
	single := func() bool { return runtime.GOMAXPROCS(0) == 1 }

	await.True(t, "one processor when idle", single)
	await.True(t, "all processors for announced work", func() bool {
		work <- struct{}{}
		work <- struct{}{} // the first one has been handled
		return !single()
	})
	await.True(t, "one processor after the work", single)
	for range 64 { // they also queue on a machine that has no whole CPU to give
		running.Go(func() {
			for ctx.Err() == nil {
				for i := 0; i < 100_000 && ctx.Err() == nil; {
					i++
				}
				runtime.Gosched()
			}
		})
	}
	await.True(t, "all processors under load", func() bool { return !single() })
}
