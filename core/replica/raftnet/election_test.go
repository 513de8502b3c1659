package raftnet

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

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
	leader := Transport{NetworkTransport: listenForRaft(t), network: network}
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
