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
		AppendPipeline: inner,
		far:            t.opts.Far,
		responses:      make(chan raft.AppendFuture),
		awaitLocalWrite: func(response raft.AppendFuture) error {
			t.opts.Followers.record(id, response.Request(), response.Response(), response.Start(), nil)
			return t.awaitLocalWrite(id, target, response.Request())
		},
		responded: make(chan struct{}, 1),
		closed:    make(chan struct{}),
	}
	go p.forward()
	return p, nil
}

// pipeline forwards the responses of Raft's own pipeline. Close ends its goroutine.
type pipeline struct {
	raft.AppendPipeline
	far             func() bool
	awaitLocalWrite func(raft.AppendFuture) error // called for each success: see Transport.awaitLocalWrite
	responses       chan raft.AppendFuture
	inFlight        atomic.Int32  // requests without a response
	responded       chan struct{} // capacity 1: inFlight has decreased
	closed          chan struct{}
	once            sync.Once
}

// AppendEntries sends a request, and returns when the next one may be sent. Raft puts all entries that are ready by
// then into the next request, and the follower syncs them together. Within a region, where responses arrive soon, this
// is worth the wait.
func (p *pipeline) AppendEntries(args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.inFlight.Add(1)
	future, err := p.AppendPipeline.AppendEntries(args, resp)
	for err == nil && p.inFlight.Load() >= nearInFlight && !p.far() {
		select {
		case <-p.responded:
		case <-p.closed:
			return nil, raft.ErrPipelineShutdown
		}
	}
	return future, err
}

func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}

// forward passes responses on to Raft. It delays a successful one until the leader has the same entries on disk, and
// closes the pipeline at the first failure.
func (p *pipeline) forward() {
	for {
		select {
		case <-p.closed:
			return
		case response := <-p.AppendPipeline.Consumer():
			p.inFlight.Add(-1)
			select {
			case p.responded <- struct{}{}:
			default: // AppendEntries has not read the previous signal yet
			}

			if response.Response().Success && p.awaitLocalWrite(response) != nil {
				_ = p.Close() // Raft continues without it
				return
			}

			select {
			case <-p.closed:
				return
			case p.responses <- response:
			}
			if !response.Response().Success { // Raft does not read the next response
				_ = p.Close() // Raft closes the pipeline again, and continues without it
				return
			}
		}
	}
}
