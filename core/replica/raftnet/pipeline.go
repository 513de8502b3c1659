package raftnet

import (
	"sync"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

func (t *Transport) AppendEntriesPipeline(id raft.ServerID, target raft.ServerAddress) (raft.AppendPipeline, error) {
	inner, err := t.NetworkTransport.AppendEntriesPipeline(id, target)
	if err != nil {
		return nil, err // Raft compares the error, so do not wrap it
	}
	p := &pipeline{
		AppendPipeline: inner, far: t.opts.Far, answers: make(chan raft.AppendFuture),
		awaitLocalWrite: func(answer raft.AppendFuture) error {
			t.opts.Followers.record(id, answer.Request(), answer.Response(), answer.Start(), nil)
			return t.awaitLocalWrite(id, target, answer.Request())
		},
		answered: make(chan struct{}, 1), closed: make(chan struct{}),
	}
	go p.forward()
	return p, nil
}

// pipeline forwards the answers of Raft's own pipeline. Close ends its goroutine.
type pipeline struct {
	raft.AppendPipeline
	far             func() bool
	awaitLocalWrite func(raft.AppendFuture) error // called for each success: see Transport.awaitLocalWrite
	answers         chan raft.AppendFuture
	inFlight        atomic.Int32  // requests without an answer
	answered        chan struct{} // capacity 1: inFlight has decreased
	closed          chan struct{}
	once            sync.Once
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

func (p *pipeline) forward() {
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
			if answer.Response().Success && p.awaitLocalWrite(answer) != nil {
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
