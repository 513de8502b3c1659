package upstream

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/connectivity"

	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/mesh"
)

// headStart is how long a search waits for a connection to one node before it dials the
// next one too. A node behind a partition would otherwise cost connectTimeout.
const headStart = 750 * time.Millisecond

// anyProblems as the limit of an attach accepts every node.
const anyProblems = -1

// An unhealthyError is the refusal of a node that has more problems than the edge allowed.
type unhealthyError struct{ error }

// A search is one attempt to open a link to one of several nodes.
type search struct {
	nodes       []string // the preferred one first
	maxProblems int
	headStart   time.Duration

	unhealthy []string // result: the nodes that refused because of maxProblems
}

// find returns a link to the first node that accepts this edge. It dials several nodes at a
// time but attaches to one at a time: two addresses may lead to the same node, where the
// second attach would end the first. When dialCtx ends, no further node is tried.
func (c *Client) find(clientCtx, dialCtx context.Context, s *search) (*link, error) {
	type dialed struct {
		node string
		conn *conn
		err  error
	}

	dialCtx, cancel := context.WithCancel(dialCtx)
	var dialing sync.WaitGroup
	defer dialing.Wait()
	defer cancel()

	results := make(chan dialed)
	dialNext := time.NewTimer(0)
	defer dialNext.Stop()

	var errs []error
	for started := 0; len(errs) < len(s.nodes); {
		select {
		case <-dialCtx.Done():
			return nil, dialCtx.Err()
		case <-dialNext.C:
			if started == len(s.nodes) {
				continue
			}

			attempt := dialed{node: s.nodes[started]}
			started++
			dialNext.Reset(s.headStart)
			dialing.Go(func() {
				attempt.conn, attempt.err = c.reach(dialCtx, attempt.node)
				select {
				case results <- attempt:
				case <-dialCtx.Done():
					if attempt.err == nil {
						attempt.conn.release()
					}
				}
			})

		case attempt := <-results:
			if attempt.err == nil {
				var l *link
				l, attempt.err = c.open(clientCtx, attempt.node, attempt.conn, s.maxProblems)
				if attempt.err == nil {
					return l, nil
				}
			}

			if errors.As(attempt.err, new(unhealthyError)) {
				s.unhealthy = append(s.unhealthy, attempt.node)
			}
			errs = append(errs, attempt.err)
			dialNext.Reset(0)
		}
	}
	return nil, errors.Join(errs...)
}

// reach returns a connection that is ready or has failed, so that a call on it does not wait.
func (c *Client) reach(ctx context.Context, node string) (*conn, error) {
	conn, err := c.connect(node)
	if err != nil {
		return nil, fmt.Errorf("dial core node %s: %w", node, err)
	}
	if mesh.Target(node) { // its state says nothing about the node that the next call reaches
		return conn, nil
	}

	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	for state := conn.GetState(); state == connectivity.Idle || state == connectivity.Connecting; state = conn.GetState() {
		conn.Connect()
		if !conn.WaitForStateChange(ctx, state) {
			conn.release()
			return nil, fmt.Errorf("dial core node %s: no connection within %v", node, connectTimeout)
		}
	}
	return conn, nil
}

// findAny opens a link when the edge has none. It prefers a node without problems.
func (c *Client) findAny(ctx context.Context) (*link, error) {
	s := search{nodes: c.trouble.order(c.nodes(), time.Now()), headStart: headStart}
	if c.state.Load() == nil {
		s.headStart = connectTimeout // no client waits yet, and the first node is the nearest
	}

	l, err := c.find(ctx, ctx, &s)
	if err != nil && len(s.unhealthy) > 0 {
		return c.find(ctx, ctx, &search{nodes: s.unhealthy, maxProblems: anyProblems, headStart: headStart})
	}
	return l, err
}

// ofOtherCluster reports whether this edge or a core node has refused the other's cluster.
// The node's error arrives as text.
func ofOtherCluster(err error) bool {
	return err != nil && strings.Contains(err.Error(), clusterid.ErrOther.Error())
}
