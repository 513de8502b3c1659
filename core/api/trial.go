package api

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/core/peers"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// trialBytes fills the largest packet of any network, including jumbo frames.
const trialBytes = 10 << 10

// tryNode does with another node all that a forwarded proposal may need: a new connection, full packets in both directions,
// and a commit. The connection is its own, so that a trial that hangs does not block requests that would pass.
func (s *Server) tryNode(ctx context.Context, address string) error {
	conn, err := peers.Dial(address, s.cfg.Credentials, s.port.Dial, peers.Naming(s.cfg.Cluster.ID))
	if err != nil {
		return err
	}
	defer conn.Close()

	_, err = rpc.NewPeerClient(conn).Try(ctx, &rpc.Trial{Padding: make([]byte, trialBytes)})
	if status.Code(err) == codes.Unimplemented { // releases up to 0.5.0, which have responded all the same
		return nil
	}
	return err
}

// Try responds to tryNode.
func (p peerService) Try(ctx context.Context, trial *rpc.Trial) (*rpc.Trial, error) {
	if err := p.s.node.CommitEmptyEntries(ctx); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return trial, nil
}
