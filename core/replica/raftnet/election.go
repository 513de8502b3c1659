package raftnet

import (
	"context"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

// idleConns is how many unused connections to one peer Raft's transport keeps.
const idleConns = 3

// onLiveConn calls send, and retries if it fails quickly, as it does on a pooled connection that the peer has closed.
// Each retry uses up one such connection. Followers do not talk to each other, so their connections often date from
// before a restart. Raft sends a vote request only once, so without retries each stale connection would cost a whole
// election.
func onLiveConn(send func() error) error {
	began := time.Now()
	err := send()
	for tries := 0; err != nil && tries < idleConns && time.Since(began) < RPCTimeout/2; tries++ {
		err = send()
	}
	return err
}

func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return onLiveConn(func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return onLiveConn(func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
}

// TimeoutNow asks a voter to take over the leadership. Raft accepts no entries until this returns, so it returns
// after one heartbeat at the latest. A voter that receives the request later still takes over, as after any election.
func (t *Transport) TimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest, _ *raft.TimeoutNowResponse) error {
	response := make(chan error, 1)
	t.network.cfg.Go(func(context.Context) { // until RPCTimeout, or until the shard closes its connections
		response <- t.SendTimeoutNow(id, target, args)
	})
	select {
	case err := <-response:
		return err
	case <-time.After(t.network.cfg.Heartbeat):
		return fmt.Errorf("no answer within %s", t.network.cfg.Heartbeat)
	}
}

// SendTimeoutNow is TimeoutNow, but waits for up to RPCTimeout.
func (t *Transport) SendTimeoutNow(id raft.ServerID, target raft.ServerAddress, args *raft.TimeoutNowRequest) error {
	return onLiveConn(func() error { return t.NetworkTransport.TimeoutNow(id, target, args, &raft.TimeoutNowResponse{}) })
}
