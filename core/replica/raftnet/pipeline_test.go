package raftnet

import (
	"context"
	"io"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

const maxInFlight = 32

func listenForRaft(t *testing.T) *raft.NetworkTransport {
	t.Helper()
	tr, err := raft.NewTCPTransport("127.0.0.1:0", nil, 3, RPCTimeout, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		tr.CloseStreams() // Close leaves the pooled connections open
		_ = tr.Close()
	})
	return tr
}

func TestPipelineEndsWhenFollowerRefuses(t *testing.T) {
	t.Parallel()
	leader, follower := Transport{NetworkTransport: listenForRaft(t), opts: Options{Far: func() bool { return false }}}, listenForRaft(t)
	go func() {
		for {
			select {
			case call := <-follower.Consumer():
				call.Respond(&raft.AppendEntriesResponse{Term: 2}, nil) // the follower has a newer leader
			case <-t.Context().Done():
				return
			}
		}
	}()
	p, err := leader.AppendEntriesPipeline("f", follower.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	send := func() error {
		_, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{})
		return err
	}
	if err := send(); err != nil {
		t.Fatal(err)
	}
	<-p.Consumer() // the last response that Raft reads
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for send() == nil {
		}
	}()
	select {
	case <-ended:
	case <-time.After(5 * time.Second):
		t.Fatal("the pipeline has not ended; Raft would wait for ever")
	}
}

// silentPipeline returns a shard's pipeline to a follower that reads but does not respond.
func silentPipeline(t *testing.T, far bool) *pipeline {
	t.Helper()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })
	go func() {
		for {
			conn, err := silent.Accept()
			if err != nil {
				return
			}
			go func() {
				defer conn.Close()
				_, _ = io.Copy(io.Discard, conn)
			}()
		}
	}()
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	network := New(t.Context(), Config{Dial: dial, MaxInFlight: maxInFlight + 2})
	tr := network.NewTransport(Options{Logger: hclog.NewNullLogger(), Far: func() bool { return far }})
	t.Cleanup(func() { _ = tr.Close() })
	peer := raft.Server{ID: "silent", Address: raft.ServerAddress(silent.Addr().String())}
	tr.SetMembers(func() []raft.Server { return []raft.Server{peer} })
	p, err := tr.AppendEntriesPipeline(peer.ID, peer.Address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p.(*pipeline)
}

// sendAll sends maxInFlight entries. It returns how many of them did not have to wait for a response.
func sendAll(p *pipeline) <-chan int {
	sent := make(chan int, 1)
	go func() {
		for i := range maxInFlight {
			if _, err := p.AppendEntries(&raft.AppendEntriesRequest{Term: 1}, &raft.AppendEntriesResponse{}); err != nil {
				sent <- i
				return
			}
		}
		sent <- maxInFlight
	}()
	return sent
}

func TestPipelineDoesNotWaitBetweenRegions(t *testing.T) {
	t.Parallel()
	p := silentPipeline(t, true)
	select {
	case <-sendAll(p):
	case <-time.After(5 * time.Second):
		t.Fatalf("the pipeline blocks with %d entries in flight; want %d", p.inFlight.Load(), maxInFlight)
	}
}

// Within a region, responses arrive soon, so the third request waits and includes the entries that are proposed
// meanwhile.
func TestPipelineLimitsInFlightWithinRegion(t *testing.T) {
	t.Parallel()
	p := silentPipeline(t, false)
	sent := sendAll(p)
	await.True(t, "two requests in flight", func() bool { return p.inFlight.Load() == nearInFlight })
	_ = p.Close()
	if n := <-sent; n != nearInFlight-1 { // the last one was sent, and waits
		t.Errorf("%d requests did not wait; want %d", n, nearInFlight-1)
	}
}
