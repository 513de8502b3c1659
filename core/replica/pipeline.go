package replica

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// transport is Raft's transport with these changes:
//
//   - A follower's answer waits until the leader has written the same entries (overlap.go).
//   - A leadership transfer does not wait for a voter that does not respond.
//   - The requests of an election are not lost on old connections (election.go).
//   - A pipeline ends when a follower refuses a request.
//
// At the first refusal, which happens at every change of leaders, Raft stops reading the answers of a pipeline but
// may still send requests. Its pipeline then waits for ever for a reader. That follower would get heartbeats but no
// entries, and the shard could not be closed.
type transport struct {
	*raft.NetworkTransport
	node      *Node
	far       func() bool // whether a commit takes farCommit or more
	logs      *guardedLog
	beats     *beats
	followers *followers
}

func (t transport) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, target, args, resp)
	if t.followers.record(id, args, resp, sent, err); err != nil || !resp.Success {
		return err
	}
	return t.hold(id, target, args)
}

func (t transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err // Raft compares the error, so do not wrap it
	}
	p := &pipeline{
		AppendPipeline: inner, far: t.far, answers: make(chan raft.AppendFuture),
		hold: func(answer raft.AppendFuture) error {
			t.followers.record(id, answer.Request(), answer.Response(), answer.Start(), nil)
			return t.hold(id, target, answer.Request())
		},
		answered: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	go p.carry()
	return p, nil
}

// pipeline forwards the answers of Raft's own pipeline. Close ends its goroutine.
type pipeline struct {
	raft.AppendPipeline
	far      func() bool
	hold     func(raft.AppendFuture) error // called for each success: see transport.hold
	answers  chan raft.AppendFuture
	inFlight atomic.Int32  // requests without an answer
	answered chan struct{} // capacity 1: inFlight has decreased
	closed   chan struct{}
	once     sync.Once
}

// AppendEntries sends a request, and returns when the next one may be sent. Raft puts all entries that are ready by
// then into the next request, and the follower syncs them together. Within a region, where answers arrive soon, this
// is worth the wait.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.inFlight.Add(1)
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	for err == nil && p.inFlight.Load() >= nearInFlight && !p.far() {
		select {
		case <-p.answered:
		case <-p.closed:
			return nil, raft.ErrPipelineShutdown
		}
	}
	return future, err
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}

func (p *pipeline) carry() {
	for {
		select {
		case <-p.closed:
			return
		case answer := <-p.AppendPipeline.Consumer():
			p.inFlight.Add(-1)
			select {
			case p.answered <- struct{}{}:
			default: // AppendEntries has not read the previous signal yet
			}
			if answer.Response().Success && p.hold(answer) != nil {
				_ = p.Close() // Raft continues without it
				return
			}
			select {
			case <-p.closed:
				return
			case p.answers <- answer:
			}
			if !answer.Response().Success { // Raft does not read the next answer
				_ = p.Close() // Raft closes the pipeline again, and continues without it
				return
			}
		}
	}
}
