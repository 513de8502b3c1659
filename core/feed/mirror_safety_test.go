package feed

import (
	"testing"

	"github.com/barrage-im/barrage/core/room"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type damagedFeed struct{ rpc.Peer_FeedClient }

func (damagedFeed) Recv() (*rpc.FeedResponse, error) {
	block := &rpc.Block{Room: "lobby", Records: []byte("changed"), Crc: protocol.CRC([]byte("written"))}
	return &rpc.FeedResponse{Frame: &rpc.FeedResponse_Block{Block: block}}, nil
}

func TestMirrorEndsAtADamagedBlock(t *testing.T) {
	if (&mirror{}).receive(damagedFeed{}) {
		t.Error("the mirror goes on")
	}
}

func TestMirrorTakesGapsAndRemovalsOnlyOfItsEpoch(t *testing.T) {
	for epoch, wantTaken := range map[uint64]bool{5: true, 4: false} {
		r := &mirrored{}
		r.exists = true
		r.Epoch = 5

		r.applyFrame(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Gap{Gap: &rpc.FeedGap{Epoch: epoch, Last: 9}}}, &room.Effects{})
		if taken := r.Head == 9; taken != wantTaken {
			t.Errorf("a gap of epoch %d: taken is %t, want %t", epoch, taken, wantTaken)
		}

		r.applyFrame(&rpc.FeedResponse{Frame: &rpc.FeedResponse_Gone{Gone: &rpc.RoomGone{Epoch: epoch}}}, &room.Effects{})
		if taken := !r.exists; taken != wantTaken {
			t.Errorf("a removal of epoch %d: taken is %t, want %t", epoch, taken, wantTaken)
		}
	}
}
