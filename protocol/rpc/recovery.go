package rpc

import (
	"context"
	"errors"
	"io"
)

// The sources of a recovery.
const (
	FromReplica = "replica"
	FromBackup  = "backup"
	FromEmpty   = "empty"
)

// Err returns the reason why a recovery was rejected, or nil.
func (p *RecoveryPlan) Err() error {
	return (&ControlResult{Code: p.GetCode(), Message: p.GetMessage()}).Err()
}

// Recover sends a request, and then the chunks that data passes to its argument. data may be nil.
func Recover(ctx context.Context, client RecoveryClient, req *RecoveryRequest, data func(send func(*RecoveryChunk) error) error) (*RecoveryPlan, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := client.Recover(ctx)
	if err != nil {
		return nil, err
	}
	err = stream.Send(&RecoveryChunk{Request: req})
	if err == nil && data != nil {
		err = data(stream.Send)
	}
	if err != nil && !errors.Is(err, io.EOF) { // after EOF, the response has the reason
		return nil, err
	}
	return stream.CloseAndRecv()
}

// Successor returns the shard that has replaced a shard through recoveries, or else the shard itself.
func Successor(state *ControlState, shard uint32) uint32 {
	for _, cut := range state.GetRoutes().GetCuts() {
		if cut.GetRecovery() && cut.GetFrom() == shard {
			shard = cut.GetTo()
		}
	}
	return shard
}
