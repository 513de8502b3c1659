// Package checked runs SDK clients that record what they send and receive, so that package
// history can check it. The caller decides when they publish. "barrage bench soak" and the test
// rig both use it.
//
// A run calls Join, and then Member.Publish any number of times. To complete the history, it
// calls Wait, PublishLast, CatchUp and ReadLogs, in this order.
package checked

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
)

const (
	// concurrentJoins limits the handshakes that a group causes at a time.
	concurrentJoins = 16
	// pollInterval is the time between two polls of local state.
	pollInterval = 20 * time.Millisecond
	// retryInterval is the time between two attempts of a request.
	retryInterval = 100 * time.Millisecond
)

// Options apply to all members of a group.
type Options struct {
	// Padding follows the id in the text of each message. If set, it must begin with a space.
	Padding string
	// Retry adds retries to those of the SDK, under the same key. A publish with an unknown
	// outcome is sent once more, and PublishLast tries until it succeeds.
	Retry bool
}

// A Group is a set of clients with a common history. Its methods must not be called concurrently.
type Group struct {
	History *history.Recorder
	Begin   time.Time // the times of events are relative to it
	Members []*Member // in the order of their configurations

	Sent, Acked, Delivered atomic.Int64

	options Options
	pending atomic.Int64 // calls of Publish that have no result yet
	retries sync.WaitGroup
}

// Heads has the last seq of each room.
type Heads map[string]uint64

// NewGroup returns a group without members. The caller must close it.
func NewGroup(o Options) *Group {
	begin := time.Now()
	return &Group{options: o, Begin: begin, History: history.NewRecorder(func() int64 { return int64(time.Since(begin)) })}
}

// Join adds a member for each configuration. If some fail, the others are still added.
func (g *Group) Join(ctx context.Context, configs ...MemberConfig) error {
	members := make([]*Member, len(configs))
	errs := make([]error, len(configs))
	var joins errgroup.Group
	joins.SetLimit(concurrentJoins)
	for i, cfg := range configs {
		joins.Go(func() error {
			members[i], errs[i] = g.join(ctx, cfg)
			return nil
		})
	}
	_ = joins.Wait() // the errors are in errs

	for _, m := range members {
		if m != nil {
			g.Members = append(g.Members, m)
		}
	}

	// The clients usually fail for the same reason, and a line for each would bury the caller's advice.
	errs = slices.DeleteFunc(errs, func(err error) bool { return err == nil })
	if len(errs) > 0 {
		return fmt.Errorf("%d of %d clients could not join; the first is %w", len(errs), len(configs), errs[0])
	}
	return nil
}

// Wait reports whether every publish got a result before ctx ended.
func (g *Group) Wait(ctx context.Context) bool {
	return poll(ctx, pollInterval, func() bool { return g.pending.Load() == 0 })
}

// PublishLast publishes one more message in each room to learn its head. A replica cannot be
// asked for the head, because it may lag. The head is 0 where the publish has failed.
func (g *Group) PublishLast(ctx context.Context) (Heads, error) {
	heads := Heads{}
	var errs []error
	for _, m := range g.onePerRoom() {
		msg := m.next()
		began := time.Now()
		var ack client.Ack
		var err error
		poll(ctx, retryInterval, func() bool {
			ack, err = m.Joined.Publish(ctx, msg)
			return err == nil || !g.options.Retry
		})

		m.settle(msg.Key, began, ack, err)
		heads[m.Room] = ack.Seq
		if err != nil {
			errs = append(errs, fmt.Errorf("publish the last message in %s: %w", m.Room, err))
		}
	}
	return heads, errors.Join(errs...)
}

// CatchUp waits until every member has reached the head of its room. It returns those that have
// not done so within the timeout.
func (g *Group) CatchUp(ctx context.Context, heads Heads, timeout time.Duration) (behind []*Member) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	for _, m := range g.Members {
		if !poll(ctx, pollInterval, func() bool { return m.Joined.Position().Seq >= heads[m.Room] }) {
			behind = append(behind, m)
		}
		m.record(history.Event{Kind: history.End})
	}
	return behind
}

// ReadLogs adds the log of each room to the history. It returns an error for each room that it
// could not read before ctx ended.
func (g *Group) ReadLogs(ctx context.Context, heads Heads) (errs []error) {
	for _, m := range g.onePerRoom() {
		if err := g.readLog(ctx, m.Client, m.Room, heads[m.Room]); err != nil {
			errs = append(errs, fmt.Errorf("read the log of %s: %w", m.Room, err))
		}
	}
	return errs
}

// readLog reads a room's log from a replica that has reached head.
func (g *Group) readLog(ctx context.Context, conn *client.Client, room string, head uint64) error {
	for from := uint64(0); ; { // 0 is the oldest
		var page client.Page
		var err error
		read := poll(ctx, retryInterval, func() bool {
			page, err = conn.History(ctx, room, client.HistoryOptions{From: from, Limit: protocol.MaxHistory})
			if err == nil && page.Head < head {
				err = fmt.Errorf("the replica is at %d, the head is %d", page.Head, head)
			}
			return err == nil
		})
		if !read {
			return fmt.Errorf("from %d: %w", from, err)
		}

		if from == 0 {
			g.History.Add(history.Event{Kind: history.Log, Room: room, Epoch: page.Epoch, First: page.First, Last: page.Head})
		}
		for _, m := range page.Messages {
			g.History.Add(history.Event{Kind: history.Final, Room: room, Epoch: page.Epoch, Seq: m.Seq, ID: g.idOf(m)})
			from = m.Seq + 1
		}
		if !page.More || len(page.Messages) == 0 {
			return nil
		}
	}
}

// Close disconnects all members.
func (g *Group) Close() {
	var closing sync.WaitGroup
	for _, m := range g.Members {
		closing.Go(func() { _ = m.Client.Close() }) // the history is complete
	}
	closing.Wait()
	g.retries.Wait()
}

func (g *Group) onePerRoom() (first []*Member) {
	seen := map[string]bool{}
	for _, m := range g.Members {
		if !seen[m.Room] {
			seen[m.Room] = true
			first = append(first, m)
		}
	}
	return first
}

// Save writes a history to a file, in the format of history.Encode.
func Save(path string, events []history.Event) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(history.Encode(f, events), f.Close())
}

// poll reports whether done returned true before ctx ended. It calls done at least once.
func poll(ctx context.Context, interval time.Duration, done func() bool) bool {
	for !done() {
		if ctx.Err() != nil {
			return false
		}
		time.Sleep(interval)
	}
	return true
}
