package hub

import (
	"testing"
	"testing/synctest"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestMemberEndsWithNewestState(t *testing.T) {
	inArena(t, 0, func(t *testing.T, a *arena) {
		ann := a.join("ann", allMessages, JoinRequest{})
		room := ann.member.Room()
		old := room.State()
		a.feed.Update(&rpc.RoomUpdate{Epoch: 1, Survive: "region"})
		synctest.Wait()
		room.mu.Lock()
		room.push(&wire.ServerFrame{Body: &wire.ServerFrame_Room{Room: old}}, statePush) // as by a worker that was overtaken
		room.mu.Unlock()
		synctest.Wait()
		if ann.state.GetSurvive() != "region" {
			t.Errorf("ann has %v", ann.state)
		}
	})
}
