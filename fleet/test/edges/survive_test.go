package edges_test

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/wire"
)

func TestSingleVoterPromisesNoSurvival(t *testing.T) {
	t.Parallel()
	ann := startCluster(t, 1).startEdge(0).connect("ann")

	joined := ann.join(&wire.Join{Room: "lobby"})
	ann.send(&wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: "lobby", Key: "k", Text: "hello"}}})
	reply := ann.reply()

	if reply.GetPublished() == nil {
		t.Fatalf("got %v, want an acknowledgement", reply)
	}
	for field, got := range map[string]string{
		"joined.survive":       joined.GetSurvive(),
		"joined.state.survive": joined.GetState().GetSurvive(),
		"published.survive":    reply.GetPublished().GetSurvive(),
	} {
		if got != "" {
			t.Errorf("%s: got %q, want none", field, got)
		}
	}
}
