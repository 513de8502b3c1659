package remote

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

const (
	pushPiece = 256 << 10   // bytes of the bundle in one message
	pushTime  = time.Minute // timeout for storing a bundle; core has the same
)

// Send streams a bundle to core. It fills in the digest and size of put's stage.
func Send(ctx context.Context, core rpc.OperatorClient, put *rpc.PutFilter, data []byte) (*rpc.ControlResult, error) {
	digest := sha256.Sum256(data)
	put.Stage.Digest = digest[:]
	put.Stage.Size = uint32(len(data))

	ctx, cancel := context.WithTimeout(ctx, pushTime)
	defer cancel()
	stream, err := core.PushFilter(ctx)
	if err != nil {
		return nil, err
	}

	err = stream.Send(&rpc.PushFilterRequest{Frame: &rpc.PushFilterRequest_Put{Put: put}})
	for piece := range slices.Chunk(data, pushPiece) {
		if err == nil {
			err = stream.Send(&rpc.PushFilterRequest{Frame: &rpc.PushFilterRequest_Data{Data: piece}})
		}
	}
	if err != nil && !errors.Is(err, io.EOF) { // EOF: core has already responded, and CloseAndRecv returns the response or the error
		return nil, err
	}
	return stream.CloseAndRecv()
}

// Concerned returns the edges that a stage is for. known says that the core node has
// received the stage, or a newer one.
func Concerned(state *rpc.ControlState, put *rpc.PutFilter) (statuses []RolloutStatus, known bool) {
	set := SetOf(state, put.GetName())
	for _, s := range set.GetStages() {
		known = known || s.GetVersion() > put.GetStage().GetVersion() || proto.Equal(s, put.GetStage())
	}

	for _, e := range state.GetEdges() {
		regions := put.GetStage().GetRegions()
		if e.GetDraining() || len(regions) > 0 && !slices.Contains(regions, e.GetRegion()) {
			continue
		}
		statuses = append(statuses, rolloutStatusOf(e, put.GetName(), set))
	}
	return statuses, known
}

// Pending counts the edges that have not answered a push. An edge that refused the bundle
// before the push may accept it this time, so an old refusal is no response.
func Pending(current, before []RolloutStatus) (n int) {
	for _, status := range current {
		sameRefusal := func(old RolloutStatus) bool {
			return old.Edge == status.Edge && old.Region == status.Region && old.Refused == status.Refused && old.Problem == status.Problem
		}
		if status.State == waiting || status.State == Refused && slices.ContainsFunc(before, sameRefusal) {
			n++
		}
	}
	return n
}
