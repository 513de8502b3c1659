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

// A ShardRecovery is a RecoveryPlan as the command and the admin API show it.
type ShardRecovery struct {
	Shard     uint32   `json:"shard"`
	Placement string   `json:"placement"`
	Source    string   `json:"source"`
	Node      string   `json:"node" doc:"gets the first replica of the new shard"`
	Rooms     uint64   `json:"rooms" doc:"that the source has"`
	Lost      []string `json:"lost"`
	NewShard  uint32   `json:"new_shard,omitempty" doc:"missing in a plan"`
}

// DescribeRecovery converts a response, or returns the reason why the request was rejected.
func DescribeRecovery(p *RecoveryPlan, err error) (*ShardRecovery, error) {
	if err == nil {
		err = (&ControlResult{Code: p.GetCode(), Message: p.GetMessage()}).Err()
	}
	if err != nil {
		return nil, err
	}
	return &ShardRecovery{p.GetShard(), p.GetPlacement(), p.GetSource(), p.GetNode(), p.GetRooms(), p.GetLost(), p.GetNewShard()}, nil
}

// Recover sends a recovery request and returns the response. If data is not nil, it is called once after the request,
// and uploads the shard's data by calling send for each chunk.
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
	for _, split := range state.GetRoutes().GetCuts() {
		if split.GetRecovery() && split.GetFrom() == shard {
			shard = split.GetTo()
		}
	}
	return shard
}

// Obsolete reports whether a shard's number was given out, but no route will ever lead to it again: a recovery has
// replaced the shard, or was aborted.
func Obsolete(state *ControlState, shard uint32) bool {
	l := state.GetLayout()
	givenOut := shard != 0 && shard <= l.GetLastShard()
	beingCreated := shard == l.GetRecovering() || shard == l.GetPlanned().GetCut().GetTo()
	return givenOut && !beingCreated && ReplicasOf(state, shard) == nil
}
