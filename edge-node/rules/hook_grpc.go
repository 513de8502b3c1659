package rules

import (
	"context"
	"fmt"
	"log/slog"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxReconnect is the longest wait between two attempts to connect. It is shorter than the
// longest cooldown between calls to a service that does not respond.
const maxReconnect = 5 * time.Second

// A grpcService is a moderation hook that implements barrage.hook.v1.
type grpcService struct {
	conn *grpc.ClientConn
	call rpc.HookClient
}

func newGRPCService(cfg HookConfig, log *slog.Logger) (*grpcService, error) {
	secure := insecure.NewCredentials()
	if cfg.TLS != "" {
		c, err := pki.Load(cfg.TLS, log)
		if err != nil {
			return nil, fmt.Errorf("filter.hook.tls: %w", err)
		}
		secure = credentials.NewTLS(c.ClientConfig(pki.Hook, "h2"))
	}
	conn, err := grpc.NewClient("passthrough:///"+cfg.Address,
		grpc.WithTransportCredentials(secure), grpc.WithDisableServiceConfig(), grpc.WithNoProxy(),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{BaseDelay: minRetry, Multiplier: 1.6, MaxDelay: maxReconnect}, MinConnectTimeout: backend.MaxDeadline,
		}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(backend.MaxResponse)))
	if err != nil {
		return nil, fmt.Errorf("filter.hook: %w", err)
	}
	return &grpcService{conn: conn, call: rpc.NewHookClient(conn)}, nil
}

func (s *grpcService) check(ctx context.Context, req *rpc.CheckRequest) (*rpc.CheckResponse, error) {
	if parent, ok := trace.Parent(ctx); ok {
		ctx = metadata.AppendToOutgoingContext(ctx, trace.Header, parent)
	}
	return s.call.Check(ctx, req)
}

func (s *grpcService) Close() error { return s.conn.Close() }
