package rooms

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A moderator cannot retry an approved message with a key. So the error must say that the
// command can be repeated.
func TestApprovalTimeoutNamesRemedy(t *testing.T) {
	approval := &Command{held: &upstream.Message{}}
	if err := approval.refusal(&rpc.Result{Code: uint32(protocol.Timeout)}); !strings.Contains(err.Message, "it is safe to repeat the command") {
		t.Errorf("got %v", err)
	}
}
