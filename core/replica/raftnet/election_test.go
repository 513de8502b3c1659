package raftnet

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// Raft accepts no entries until TimeoutNow returns.
func TestTimeoutNowDoesNotWaitForASilentVoter(t *testing.T) {
	t.Parallel()
	var requests sync.WaitGroup
	defer requests.Wait()
	start := func(request func(context.Context)) bool {
		requests.Go(func() { request(t.Context()) })
		return true
	}
	network := New(t.Context(), Config{Heartbeat: time.Millisecond, Go: start})
	leader := Transport{NetworkTransport: listenForRaft(t), network: network, layer: newStreamLayer(network, 0)}
	voter := listenForRaft(t)

	err := leader.TimeoutNow("v", voter.LocalAddr(), &raft.TimeoutNowRequest{}, &raft.TimeoutNowResponse{})

	// The request still arrives, and the voter responds only now.
	call := <-voter.Consumer()
	call.Respond(&raft.TimeoutNowResponse{}, nil)

	const want = "no answer within 1ms"
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

// A candidate is a Transport that asks the voter "v".
type candidate struct {
	*Transport
	dials atomic.Int32
}

func newCandidate(t *testing.T, dial func(context.Context) (net.Conn, error)) *candidate {
	t.Helper()
	c := &candidate{}
	countAndDial := func(ctx context.Context, _ string) (net.Conn, error) {
		c.dials.Add(1)
		return dial(ctx)
	}

	c.Transport = New(t.Context(), Config{Dial: countAndDial}).NewTransport(Options{Logger: hclog.NewNullLogger(), Followers: &Followers{}})
	t.Cleanup(func() { _ = c.Close() })
	c.findVoterAt("10.0.0.1:7000")
	return c
}

func (c *candidate) findVoterAt(address raft.ServerAddress) {
	c.SetMembers(func() []raft.Server { return []raft.Server{{ID: "v", Address: address}} })
}

func (c *candidate) preVote() error {
	return c.RequestPreVote("v", "", &raft.RequestPreVoteRequest{}, &raft.RequestPreVoteResponse{})
}

func (c *candidate) vote() error {
	return c.RequestVote("v", "", &raft.RequestVoteRequest{}, &raft.RequestVoteResponse{})
}

// answering returns a connection to the voter, which answers some requests and then closes it.
func answering(requests int) net.Conn {
	conn, voter := net.Pipe()
	go func() {
		defer voter.Close()
		_, _ = io.ReadFull(voter, make([]byte, len(encodeHeader(0, "v"))))

		// Each request arrives in one write. 0xc0 is MessagePack for nil: no error, and an empty response.
		for range requests {
			_, _ = voter.Read(make([]byte, 4096))
			_, _ = voter.Write([]byte{0xc0, 0xc0})
		}
	}()
	return conn
}

// Raft starts a round after each timeout, whether or not the requests of the last one have ended.
func TestElectionsDoNotPileUpHandshakes(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const handshake = 4 * time.Second
		c := newCandidate(t, func(context.Context) (net.Conn, error) {
			time.Sleep(handshake)
			return answering(2), nil
		})

		var requests sync.WaitGroup
		var answered atomic.Int32
		for range 10 {
			for _, request := range []func() error{c.preVote, c.vote} {
				requests.Go(func() {
					if request() == nil {
						answered.Add(1)
					}
				})
				synctest.Wait()
			}
			time.Sleep(300 * time.Millisecond)
		}
		requests.Wait()

		if dials := c.dials.Load(); dials != 2 || answered.Load() != 2 {
			t.Fatalf("ten rounds have made %d handshakes and got %d answers, want those of the first pre-vote and vote", dials, answered.Load())
		}

		// The handshakes were too late for their round, but the next one has its connections.
		began := time.Now()
		if err := errors.Join(c.preVote(), c.vote()); err != nil || time.Since(began) > 0 {
			t.Errorf("the next round took %s: %v", time.Since(began), err)
		}
	})
}

// A node that has taken over the voter's address completes the handshake, and then closes the connection.
func TestVoteIsNotRepeatedIfANewConnectionFails(t *testing.T) {
	t.Parallel()
	answers := 1
	c := newCandidate(t, func(context.Context) (net.Conn, error) { return answering(answers), nil })

	expectOneHandshake := func(when string) {
		t.Helper()
		c.dials.Store(0)
		if err := c.preVote(); err == nil || c.dials.Load() != 1 {
			t.Errorf("%s: got %d handshakes and error %v, want one and an error", when, c.dials.Load(), err)
		}
	}

	if err := c.preVote(); err != nil { // leaves a connection in the pool
		t.Fatal(err)
	}
	answers = 0

	c.findVoterAt("10.0.0.2:7000")
	expectOneHandshake("with a connection to an earlier address")

	c.findVoterAt("10.0.0.1:7000")
	expectOneHandshake("with a connection that the voter has closed")
	expectOneHandshake("without a connection")
}

// After a partition, a connection that was open may work again before new ones do.
func TestHangingDialsDoNotBlockAPooledConnection(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		healed := make(chan struct{})
		var c *candidate
		c = newCandidate(t, func(ctx context.Context) (net.Conn, error) {
			if c.dials.Load() == 1 {
				return &stalledConn{Conn: answering(3), until: healed}, nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})

		// The first round waits for its response, and the later ones cannot connect.
		var requests sync.WaitGroup
		defer requests.Wait()
		for range 5 {
			requests.Go(func() { _ = c.preVote() })
			synctest.Wait()
		}
		close(healed)
		synctest.Wait()

		if err := errors.Join(c.preVote(), c.vote()); err != nil {
			t.Errorf("with a connection in the pool: %v", err)
		}

		// The voter has closed that connection now, and the retry would have to dial.
		if err := c.preVote(); !errors.Is(err, errStillConnecting) || c.dials.Load() != 3 {
			t.Errorf("got %v after %d dials, want %v after 3", err, c.dials.Load(), errStillConnecting)
		}
	})
}

// A connection that waits for a response is of no use to the next round.
func TestSlowResponseDoesNotLiftTheLimitOnDials(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		open := make(chan struct{})
		close(open)
		first := &stalledConn{Conn: answering(2), until: open}

		var c *candidate
		c = newCandidate(t, func(ctx context.Context) (net.Conn, error) {
			if c.dials.Load() == 1 {
				return first, nil
			}
			<-ctx.Done()
			return nil, ctx.Err()
		})
		if err := c.preVote(); err != nil {
			t.Fatal(err)
		}

		response := make(chan struct{})
		first.until = response
		var requests sync.WaitGroup
		defer requests.Wait()
		defer close(response)
		for range 10 {
			requests.Go(func() { _ = c.preVote() })
			synctest.Wait()
		}

		if dials := c.dials.Load(); dials != 3 {
			t.Errorf("got %d dials, want the first and two more", dials)
		}
	})
}

// A stalledConn receives nothing until a channel is closed.
type stalledConn struct {
	net.Conn
	until chan struct{}
}

func (c *stalledConn) Read(p []byte) (int, error) {
	<-c.until
	return c.Conn.Read(p)
}
