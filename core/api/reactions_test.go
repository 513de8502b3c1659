package api

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestReactionsStayOutOfALogOfLevel1(t *testing.T) {
	command, err := proto.Marshal(&rpc.Command{Op: &rpc.Command_React{React: &rpc.React{Room: "lobby"}}})
	if err != nil {
		t.Fatal(err)
	}
	p := &rpc.Proposal{Shard: 1, Generation: 1, First: 1, Commands: rpc.PackCommands(command)}
	if _, _, err := checkProposal(7, p, &replica.Shard{}); status.Code(err) != codes.FailedPrecondition {
		t.Errorf("the proposal was answered with %v", err)
	}
}
