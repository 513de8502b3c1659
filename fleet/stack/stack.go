// Package stack runs core nodes, edges and a console in one process, and keeps their files in one directory. It is the
// wiring that "barrage dev" and "barrage serve" share. They choose the configuration.
package stack

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/core"
	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/federation"
	"github.com/barrage-im/barrage/protocol/ops"
)

// A Stack owns the parts that it has started. Its methods must not overlap.
type Stack struct {
	life   context.Context //nolint:containedctx // ends the tasks
	stop   context.CancelFunc
	tasks  sync.WaitGroup
	failed chan error
	cores  []*core.Core
	edges  []*edgenode.Edge
}

// New returns an empty stack. It runs until Close, even if ctx ends.
func New(ctx context.Context) *Stack {
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	return &Stack{life: life, stop: stop, failed: make(chan error, 1)}
}

// Failed returns a channel with the first error of a part or a task.
func (s *Stack) Failed() <-chan error { return s.failed }

// Go runs a task until Close.
func (s *Stack) Go(name string, task func(context.Context) error) {
	s.tasks.Go(func() {
		if err := task(s.life); err != nil {
			select {
			case s.failed <- fmt.Errorf("%s: %w", name, err):
			default:
			}
		}
	})
}

func (s *Stack) watch(name string, failed <-chan error) {
	s.Go(name, func(ctx context.Context) error {
		select {
		case err := <-failed:
			return err
		case <-ctx.Done():
			return nil
		}
	})
}

// StartCore starts a core node.
func (s *Stack) StartCore(ctx context.Context, cfg core.Config, opts core.Options) (*core.Core, error) {
	c, err := core.Start(ctx, cfg, opts)
	if err == nil {
		s.cores = append(s.cores, c)
		s.watch("core node "+cfg.Node, c.Failed())
	}
	return c, err
}

// StartEdge starts an edge, with the server API on the clients' port.
func (s *Stack) StartEdge(ctx context.Context, cfg edgenode.Config, opts edgenode.Options) (*edgenode.Edge, error) {
	opts.PageAPI = true
	e, err := edgenode.Start(ctx, cfg, opts)
	if err == nil {
		s.edges = append(s.edges, e)
		s.watch("edge "+cfg.Name, e.Failed())
	}
	return e, err
}

// StartConsole starts the admin API, the console and webhook delivery.
func (s *Stack) StartConsole(ctx context.Context, cfg federation.Config, status *ops.Ops, log *slog.Logger) (*federation.Service, error) {
	service, err := federation.Open(ctx, cfg, status, log)
	if err == nil {
		s.Go("console", service.Run)
	}
	return service, err
}

// Await waits until each check has returned nil, a part has failed, or ctx ends.
func (s *Stack) Await(ctx context.Context, checks ...func() error) error {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()

	for _, check := range checks {
		for err := check(); err != nil; err = check() {
			select {
			case <-tick.C:
			case failure := <-s.failed:
				return failure
			case <-ctx.Done():
				return fmt.Errorf("not ready in time: %w", err)
			}
		}
	}
	return nil
}

// Close stops the tasks, then the edges, so that all publishes get a response, and then the core nodes.
func (s *Stack) Close() error {
	s.stop()
	s.tasks.Wait()

	for _, e := range s.edges {
		e.Close()
	}

	var group errgroup.Group
	for _, c := range s.cores {
		group.Go(c.Close)
	}
	return group.Wait()
}
