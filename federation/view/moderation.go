package view

import (
	"context"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// sanctionsPage is the number of sanctions in one answer of core: at most 1 MB.
const sanctionsPage = 2000

// ReadModeration reads all sanctions of a room after a cursor, page by page.
func ReadModeration(ctx context.Context, core rpc.OperatorClient, room, cursor string) (*Moderation, error) {
	all := &rpc.Moderation{}
	for {
		page, err := core.RoomModeration(ctx, &rpc.HeadRequest{Room: room, Cursor: cursor, Limit: sanctionsPage})
		if err != nil {
			return nil, err
		}
		all.Sanctions, all.SlowModeMs = append(all.Sanctions, page.GetSanctions()...), page.GetSlowModeMs()
		if cursor = page.GetCursor(); cursor == "" {
			return new(OfModeration(room, all)), nil
		}
	}
}
