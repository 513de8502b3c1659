package replica

import (
	"testing"

	"go.uber.org/goleak"
)

// All goroutines of a node must end with it. Exceptions are the two goroutines that a bug in hashicorp/raft leaves
// behind (TestTransfersToAHangingVoter causes it), and those that wait for responses that Raft does not send when it
// stops.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leadershipTransfer"),
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*Raft).leaderLoop.func2"),
		goleak.IgnoreTopFunction("github.com/hashicorp/raft.(*deferError).Error"))
}
