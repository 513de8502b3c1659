package feed

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestFramesArePackedInOrderAndOnlyForEdgesThatAsk(t *testing.T) {
	var frames []*rpc.FeedResponse
	for range 100 {
		frames = append(frames,
			&rpc.FeedResponse{Frame: &rpc.FeedResponse_Block{Block: &rpc.Block{Room: "a", Records: make([]byte, 1000)}}},
			&rpc.FeedResponse{Frame: &rpc.FeedResponse_Gone{Gone: &rpc.RoomGone{Room: "a"}}})
	}
	for packs, want := range map[bool]int{false: len(frames), true: 2} {
		var got []*rpc.FeedResponse
		messages := 0
		p := feedPacker{packs: packs, send: func(m *rpc.FeedResponse) error {
			messages++
			if proto.Size(m) > maxBlock {
				t.Errorf("a message has %d bytes", proto.Size(m))
			}
			got = append(got, m.GetPack()...)
			if m.GetFrame() != nil {
				got = append(got, m)
			}
			return nil
		}}
		for _, m := range frames {
			if err := p.Send(m); err != nil {
				t.Fatal(err)
			}
		}
		mustEqual(t, "error of flush", p.flush(), nil)
		if messages != want {
			t.Errorf("packs %t: got %d messages, want %d", packs, messages, want)
		}
		if !slices.Equal(got, frames) {
			t.Errorf("packs %t: got %d frames, want the %d that were sent, in order", packs, len(got), len(frames))
		}
	}
}
