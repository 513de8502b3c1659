package events

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestReaderIsUniquePerWebhookAndQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, at := newEventReaders(), eventQueue{1, 3}
		admit := func(webhook string) (admitted chan *eventReader) {
			admitted = make(chan *eventReader, 1)
			go func() {
				r, err := e.admit(t.Context(), at, webhook, nil)
				if err != nil {
					t.Error(err)
				}
				admitted <- r
			}()
			synctest.Wait()
			return admitted
		}
		first := <-admit("a")
		<-admit("b") // another webhook does not wait
		waiting := admit("a")
		synctest.Sleep(time.Hour) // the first reader has no events, so it keeps its place
		if len(waiting) > 0 {
			t.Fatal("two readers at the same time")
		}
		e.setUnacked(first, true)
		time.Sleep(takeOverAfter - time.Second)
		e.setUnacked(first, true) // it has acknowledged some of its events
		synctest.Sleep(takeOverAfter - time.Second)
		if len(waiting) > 0 {
			t.Fatal("a reader that acknowledges events was replaced")
		}
		time.Sleep(takeOverAfter)
		second := <-waiting
		select {
		case <-first.evicted:
		default:
			t.Fatal("the first reader does not know that it was replaced")
		}
		third := admit("a")
		e.leave(at, "a", first) // changes nothing for the others
		synctest.Wait()
		if len(third) > 0 {
			t.Fatal("the end of a replaced reader admits another one")
		}
		e.leave(at, "a", second)
		<-third
	})
}

func TestWaitingReaderCanLeave(t *testing.T) {
	e, at := newEventReaders(), eventQueue{1, 3}
	if _, err := e.admit(t.Context(), at, "a", nil); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := e.admit(ctx, at, "a", nil); !errors.Is(err, context.Canceled) {
		t.Errorf("the stream has ended: %v", err)
	}
	leaderChanged := make(chan struct{})
	close(leaderChanged)
	if r, err := e.admit(t.Context(), at, "a", leaderChanged); r != nil || err != nil {
		t.Errorf("the node no longer leads the shard: %v, %v", r, err)
	}
}

func TestCursorsAreLoggedUntilTheLogHasThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, at := newEventReaders(), eventQueue{1, 3}
		stored := uint64(0)
		unlogged := func() uint64 {
			cursors := e.unlogged(1, func(round, uint32) uint64 { return stored })
			if len(cursors) == 0 {
				return 0
			}
			return cursors[0].Cursor
		}
		time.Sleep(cursorsEvery)
		e.receive(at, round{webhook: "a"}, 7)
		e.receive(at, round{webhook: "a"}, 5) // a late acknowledgement
		if got := unlogged(); got != 7 {
			t.Errorf("cursor %d, want 7", got)
		}
		e.receive(at, round{webhook: "a"}, 8)
		if unlogged() != 0 {
			t.Error("the log gets cursors more than once a second")
		}
		time.Sleep(cursorsEvery)
		if got := unlogged(); got != 8 { // the log did not get the first one
			t.Errorf("cursor %d, want 8", got)
		}
		time.Sleep(cursorsEvery)
		stored = 8
		if unlogged() != 0 || e.cursor(at, round{webhook: "a"}) != 0 {
			t.Error("a cursor is kept although the log has it")
		}
	})
}
