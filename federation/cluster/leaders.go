package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxStreams is how many streams share a connection. Core allows 4096.
const maxStreams = 1024

// Leaders finds the leaders of shards and connects to them, for calls that only a
// leader serves.
type Leaders struct {
	// Set by NewLeaders, never changed.
	secure    *pki.Credentials
	options   []grpc.DialOption
	latest    func() Status
	pin       *clusterid.Pin
	addressOf func(*rpc.Node) string

	mu    sync.Mutex               // guards the field below
	conns map[string][]*leaderConn // by address; each with at least one stream
}

// A leaderConn is a connection that several streams share.
type leaderConn struct {
	*grpc.ClientConn
	streams int // guarded by Leaders.mu
}

// NewLeaders makes a Leaders that finds nodes in the latest status of a watcher.
func NewLeaders(w *Watcher, secure *pki.Credentials) *Leaders {
	return &Leaders{secure: secure, options: w.nodes.options, latest: w.Latest, pin: &w.nodes.pin, addressOf: w.nodes.address, conns: map[string][]*leaderConn{}}
}

// Follow opens a stream of events at a shard's leader. The caller must call done when
// the stream has ended.
func (l *Leaders) Follow(ctx context.Context, shard uint32) (stream rpc.Events_FollowClient, done func(), err error) {
	address, err := l.address(shard)
	if err != nil {
		return nil, nil, err
	}
	conn, err := l.acquire(address)
	if err != nil {
		return nil, nil, err
	}
	done = func() { l.release(address, conn) }
	if stream, err = rpc.NewEventsClient(conn).Follow(ctx); err != nil {
		done()
		return nil, nil, err
	}
	return stream, done, nil
}

// Replay asks a shard's leader to send events again.
func (l *Leaders) Replay(ctx context.Context, req *rpc.ReplayRequest) (*rpc.ReplayResponse, error) {
	address, err := l.address(req.GetShard())
	if err != nil {
		return nil, err
	}
	conn, err := l.acquire(address)
	if err != nil {
		return nil, err
	}
	defer l.release(address, conn)
	return rpc.NewEventsClient(conn).Replay(ctx, req)
}

func (l *Leaders) address(shard uint32) (string, error) {
	s := l.latest()
	if s.View == nil {
		return "", s.Err
	}
	for _, known := range s.View.Shards {
		if known.Shard != shard || known.Leader == "" {
			continue
		}
		for _, n := range s.State.GetNodes() {
			if n.GetId() == known.Leader {
				return l.addressOf(n), nil
			}
		}
	}
	return "", fmt.Errorf("shard %d has no leader now", shard)
}

func (l *Leaders) acquire(address string) (*leaderConn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range l.conns[address] {
		if c.streams < maxStreams {
			c.streams++
			return c, nil
		}
	}
	conn, err := connect(address, l.secure, l.pin, l.options)
	if err != nil {
		return nil, err
	}
	c := &leaderConn{ClientConn: conn, streams: 1}
	l.conns[address] = append(l.conns[address], c)
	return c, nil
}

func (l *Leaders) release(address string, c *leaderConn) {
	l.mu.Lock()
	defer l.mu.Unlock()
	c.streams--
	if c.streams > 0 {
		return
	}
	_ = c.Close() // nothing uses it any more
	l.conns[address] = slices.DeleteFunc(l.conns[address], func(other *leaderConn) bool { return other == c })
	if len(l.conns[address]) == 0 {
		delete(l.conns, address)
	}
}
