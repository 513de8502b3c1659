package raftnet

import (
	"errors"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// Raft would take the response as proof that it still leads, also for a consistent read.
func TestDelayedResponseNeedsConfirmation(t *testing.T) {
	t.Parallel()
	for term, want := range map[uint64]error{1: nil, 2: errSuperseded} {
		written := make(chan struct{})
		opts := Options{Followers: &Followers{}, AwaitLog: func(uint64) error { <-written; return nil }}
		// With a heartbeat of 0, every wait counts as long, whenever the leader begins it.
		leader := Transport{NetworkTransport: listenForRaft(t), opts: opts, beats: newBeats(time.Now(), 0, nil)}
		follower := listenForRaft(t)
		ended := make(chan error, 1)
		go func() {
			request := &raft.AppendEntriesRequest{Term: 1, Entries: []*raft.Log{{Index: 7, Term: 1}}}
			ended <- leader.AppendEntries("f", follower.LocalAddr(), request, &raft.AppendEntriesResponse{})
		}()
		call := <-follower.Consumer()
		call.Respond(&raft.AppendEntriesResponse{Term: 1, Success: true}, nil)
		close(written)
		select {
		case err := <-ended:
			t.Fatalf("Raft got the answer without a confirmation: %v", err)
		case call = <-follower.Consumer():
		}
		call.Respond(&raft.AppendEntriesResponse{Term: term, Success: term == 1}, nil)
		if err := <-ended; !errors.Is(err, want) {
			t.Errorf("the follower has term %d: got %v, want %v", term, err, want)
		}
	}
}

func TestAcceptRefusesBadHeaders(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		header []byte
		want   string
	}{
		{nil, "no_header"},
		{encodeHeader(1, strings.Repeat("a", maxID+1)), "no_header"},
		{encodeHeader(2, "a"), "unknown_shard"},
		{encodeHeader(1<<32+1, "a"), "unknown_shard"},
		{encodeHeader(1, "b"), "other_node"},
	} {
		var got string
		n := New(t.Context(), Config{Node: "a", Refused: func(reason string) { got = reason }})
		conn, peer := net.Pipe()
		go func() {
			_, _ = peer.Write(c.header)
			_ = peer.Close()
		}()
		shards := map[uint32]*Transport{1: {}}
		if err := n.Accept(conn, func(id uint32) *Transport { return shards[id] }); err == nil || got != c.want {
			t.Errorf("header %q: got %q (%v), want %q", c.header, got, err, c.want)
		}
	}
}
