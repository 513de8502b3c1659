package controller

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

type fakeElection struct {
	leads   atomic.Bool
	release func()
}

func (e *fakeElection) Leads() bool { return e.leads.Load() }

func (e *fakeElection) Run(ctx context.Context) error {
	<-ctx.Done()
	e.release()
	return nil
}

func TestControllerWorksOnlyWhileItLeads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var working atomic.Bool
		e := &fakeElection{release: func() {
			if working.Load() {
				t.Error("the Lease was released before the work had ended")
			}
		}}
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- WhileLeading(ctx, e, func(ctx context.Context) {
				working.Store(true)
				<-ctx.Done()
				time.Sleep(time.Second)
				working.Store(false)
			})
		}()
		for i, leads := range []bool{false, true, false, true} {
			e.leads.Store(leads)
			time.Sleep(2 * time.Second)
			if working.Load() != leads {
				t.Errorf("step %d: leads: %t, works: %t", i, leads, !leads)
			}
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
