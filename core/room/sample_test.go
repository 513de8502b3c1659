package room_test

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestModeratorsMessagesAreMarkedFromTheirLevel(t *testing.T) {
	for _, c := range []struct {
		level uint32
		rank  rpc.Rank
		want  bool
	}{{1, rpc.Rank_OWNER, false}, {rpc.LevelSamples, rpc.Rank_MEMBER, false}, {rpc.LevelSamples, rpc.Rank_MODERATOR, true}} {
		e := withLobby(c.level).must(1000, fromEdge(laneAt{edge: 1, generation: 1, first: 3}, encode(&rpc.Command{Op: &rpc.Command_Publish{Publish: &rpc.Publish{
			Room: "lobby", User: "mia", Key: "k", Rank: uint32(c.rank), Body: protocol.AppendBody(nil, "mia", "", "", "hi", nil),
		}}})))
		_, message, _, _ := protocol.NextRecord(e.Blocks[0].Records)
		if mark, ok := protocol.RecordMarkOf(message); !ok || mark.Moderator != c.want {
			t.Errorf("level %d, %v: %+v", c.level, c.rank, mark)
		}
	}
}
