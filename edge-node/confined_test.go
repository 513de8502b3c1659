package edgenode

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestLongNameCannotBeConfined(t *testing.T) {
	t.Parallel()
	core := startCore(t)
	ann := enter(t, startEdge(t, core), "tcp", "ann")
	long := strings.Repeat("x", protocol.MaxRoomName-3)
	ann.join(long)
	core.Confine("eu")
	await.True(t, "a join is refused", func() bool {
		return code(ann.call(&wire.ClientFrame{Command: &wire.ClientFrame_Join{Join: &wire.Join{Room: long}}})) == protocol.BadRoom
	})
	if got := code(ann.call(&wire.ClientFrame{Command: &wire.ClientFrame_Publish{Publish: &wire.Publish{Room: long, Key: "k", Text: "hello"}}})); got != protocol.BadRoom {
		t.Errorf("a publish got %v", got)
	}
	ann.join(long[1:])
}
