package upstream

import (
	"context"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// disconnects has what core has sent about disconnected users, until Disconnects returns it.
type disconnects struct {
	mu      sync.Mutex // guards the field below
	waiting []*rpc.Disconnects
	wake    chan struct{} // has a value when waiting is not empty
}

func (d *disconnects) add(news *rpc.Disconnects) {
	d.mu.Lock()
	d.waiting = append(d.waiting, news)
	d.mu.Unlock()
	notify(d.wake)
}

// Disconnects waits for news about disconnected users, or until ctx ends. After every
// attach, core sends all that it has. Only one goroutine may call it.
func (c *Client) Disconnects(ctx context.Context) []*rpc.Disconnects {
	select {
	case <-ctx.Done():
		return nil
	case <-c.disconnects.wake:
	}

	c.disconnects.mu.Lock()
	defer c.disconnects.mu.Unlock()
	news := c.disconnects.waiting
	c.disconnects.waiting = nil
	return news
}

// Disconnect asks core to end a user's connections to all edges.
func (c *Client) Disconnect(ctx context.Context, req *rpc.DisconnectUser) (*rpc.ControlResult, error) {
	res, err := request(ctx, &c.reader, "the disconnection of a user", rpc.CoreClient.Disconnect, req)
	if status.Code(err) == codes.Unimplemented {
		return &rpc.ControlResult{Code: uint32(protocol.Unavailable), Message: "this edge's core node runs an older version, which cannot disconnect users: upgrade all core nodes first"}, nil
	}
	return res, err
}
