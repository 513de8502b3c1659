package feed

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/core/call"
	"github.com/barrage-im/barrage/protocol/ops/shrink"
)

// send owns the sending side of the stream. Each round serves all cursors that have new messages in their tails, and then
// does a limited amount of bulk work: new subscriptions and pages of sanctions. Other goroutines read the store. So a live
// room waits for at most one round's bulk work.
func (w *feedWriter) send(ctx context.Context, broken <-chan error) error {
	f := w.feed
	var round []*cursor
	timer := time.NewTimer(time.Hour) // the duration does not matter: the timer is reset before each use
	defer timer.Stop()

	for {
		for now := time.Now(); len(w.delayed) > 0 && !w.delayed[0].delayedUntil.After(now); {
			f.mark(w.delayed.pop())
		}

		round = f.take(round)
		if err := w.serveRound(round); err != nil { //nolint:contextcheck // the request for an origin is for all feeds, so it must not end with this one
			return err
		}
		round = shrink.Buffer(round)

		w.readNext(ctx)
		if err := w.stream.flush(); err != nil {
			return err
		}

		var due <-chan time.Time
		if len(w.bulk) > 0 {
			signal(f.wake) // bulk work remains, so the select below must not wait
		} else if len(w.delayed) > 0 {
			timer.Reset(time.Until(w.delayed[0].delayedUntil))
			due = timer.C
		}

		select {
		case <-f.wake:
		case <-due:
		case r := <-w.finishedReads:
			if err := w.sendHistory(r); err != nil {
				return err
			}
		case err := <-broken:
			return call.StreamStatus(err)
		case <-f.s.ctx.Done():
			return call.ErrClosing
		}
	}
}

// serveRound serves the established subscriptions of a round, and queues the new ones as bulk work. Then it does bulk
// work within a budget: each cursor costs 1, and a page of sanctions costs sanctionsCost more.
func (w *feedWriter) serveRound(round []*cursor) error {
	for _, c := range round {
		if !c.responded {
			w.postpone(c)
		} else if err := w.step(c); err != nil {
			return err
		}
	}

	for budget := bulkRound; budget > 0 && len(w.bulk) > 0; budget-- {
		c := w.bulk.pop()
		c.postponed = false
		var err error
		switch {
		case w.feed.isGone(c):
		case c.responded && c.moderation.more:
			budget -= sanctionsCost
			err = w.sendSanctions(c)
			w.feed.mark(c) // the cursor's next step queues the following page
		default:
			err = w.step(c)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// step serves a cursor once, and queues it for what is left.
func (w *feedWriter) step(c *cursor) error {
	again, delay, err := w.serve(c)
	if again {
		w.feed.mark(c)
	}
	if delay {
		w.delayed = append(w.delayed, c)
	}
	if c.responded && c.moderation.more {
		w.postpone(c)
	}
	return err
}

// postpone adds a cursor to the queue of bulk work, unless it is already there.
func (w *feedWriter) postpone(c *cursor) {
	if !c.postponed {
		c.postponed = true
		w.bulk = append(w.bulk, c)
	}
}

// A cursorQueue is a first-in first-out list of cursors.
type cursorQueue []*cursor

func (l *cursorQueue) pop() *cursor {
	c := (*l)[0]
	(*l)[0] = nil
	*l = (*l)[1:]
	if len(*l) == 0 {
		*l = nil
	}
	return c
}
