package raftnet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// idleConns is how many unused connections to one peer Raft's transport keeps.
	idleConns = 3
	// maxElectionDials bounds a candidate's concurrent attempts to connect to one voter. One round may need two: if the
	// other voters grant the pre-vote first, the request for the vote follows while the first dial is still running.
	maxElectionDials = 2
)

// errStillConnecting names the possible causes, because it comes before the error of the dial, which the log then omits as a repetition.
var errStillConnecting = errors.New("still connecting to this voter: it is unreachable or frozen, or one of the two nodes is short of CPU time")

func (t *Transport) RequestPreVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return t.askVoter(id, func() error { return t.NetworkTransport.RequestPreVote(id, target, args, resp) })
}

func (t *Transport) RequestVote(id raft.ServerID, target raft.ServerAddress, args *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return t.askVoter(id, func() error { return t.NetworkTransport.RequestVote(id, target, args, resp) })
}

// askVoter calls send, unless that needs a new connection while earlier rounds of the election are still connecting to the
// voter. Raft starts a round after each timeout, and each would add a TLS handshake. On a node that is short of CPU time,
// those would delay each other until all of them time out. A connection that is too late for its round serves the next one.
func (t *Transport) askVoter(id raft.ServerID, send func() error) error {
	return t.onLiveConn(id, func() error {
		if !t.layer.hasIdleConn(id) && t.layer.dialsTo(id) >= maxElectionDials {
			return errStillConnecting
		}
		return send()
	})
}

// onLiveConn calls send, and retries if it fails quickly on a pooled connection, as it does if the peer has closed that.
// Each retry uses up one such connection. Followers do not talk to each other, so their connections often date from
// before a restart. Raft sends a vote request only once, so without retries each stale connection would cost a whole
// election. A new connection that fails is not tried again, because that would only cost another handshake.
func (t *Transport) onLiveConn(id raft.ServerID, send func() error) error {
	began := time.Now()
	for retries := 0; ; retries++ {
		mayBeStale := t.layer.hasIdleConn(id)
		err := send()
		if err == nil || !mayBeStale || retries == idleConns || time.Since(began) >= RPCTimeout/2 {
			return err
		}
	}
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
	return t.onLiveConn(id, func() error { return t.NetworkTransport.TimeoutNow(id, target, args, &raft.TimeoutNowResponse{}) })
}
