package raftnet

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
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

// The node "a" has moved, but is still connected under its old address, which "b" has now.
func TestConnectionIsNotReusedForAnotherMember(t *testing.T) {
	t.Parallel()
	intended := make(chan string, 2)
	dial := func(context.Context, string) (net.Conn, error) {
		conn, peer := net.Pipe()
		go func() {
			defer peer.Close()
			header := make([]byte, len(encodeHeader(0, "a")))
			_, _ = io.ReadFull(peer, header)
			intended <- string(header[2:])

			// Each request arrives in one write. 0xc0 is MessagePack for nil: no error, and an empty response.
			for request := make([]byte, 4096); ; {
				if _, err := peer.Read(request); err != nil {
					return
				}
				_, _ = peer.Write([]byte{0xc0, 0xc0})
			}
		}()
		return conn, nil
	}
	leader := New(t.Context(), Config{Dial: dial}).NewTransport(Options{Logger: hclog.NewNullLogger(), Followers: &Followers{}})
	defer leader.Close()

	const address = "10.0.0.1:7000"
	for _, id := range []raft.ServerID{"a", "b"} {
		leader.SetMembers(func() []raft.Server { return []raft.Server{{ID: id, Address: address}} })
		if err := leader.AppendEntries(id, address, &raft.AppendEntriesRequest{}, &raft.AppendEntriesResponse{}); err != nil {
			t.Fatal(err)
		}

		select {
		case got := <-intended:
			if got != string(id) {
				t.Errorf("the connection for %s asks for %s", id, got)
			}
		default:
			t.Errorf("the request for %s has used another member's connection", id)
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
