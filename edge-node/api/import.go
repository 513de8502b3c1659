package api

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
)

type importIn struct {
	Room     string             `path:"room" max:"room"`
	Comments []comments.Comment `json:"comments" max:"comments"`
}

// imported is the response to an import.
type imported struct {
	comments.Totals
	Done    int      `json:"done" doc:"how many comments, from the first one on, are in the totals"`
	Stopped *Refusal `json:"stopped,omitempty" doc:"why the import has stopped after done comments: room_full, or a temporary refusal; send the rest again"`
}

func (a *API) importComments(ctx context.Context, in *importIn) (*imported, error) {
	if len(in.Comments) > comments.MaxBatch {
		return nil, protocol.Errorf(protocol.TooLarge, "the request has more than %d comments", comments.MaxBatch)
	}

	var ids comments.IDSet
	for i := range in.Comments {
		if ms := in.Comments[i].WrittenMS; ms > 0 && ms < comments.MinWrittenMS {
			return nil, protocol.Errorf(protocol.BadArgument, "written_ms of comment %d is before 1973: it counts milliseconds since 1970, not seconds", i)
		}
		ids.Assign(&in.Comments[i])
	}

	if err := a.backend.MayImport(claimsOf(ctx), in.Room); err != nil {
		return nil, err
	}
	if err := a.resolveSharedIDs(ctx, in.Room, in.Comments); err != nil {
		return nil, err
	}
	out, err := a.store(ctx, in.Room, in.Comments)
	if err != nil {
		return nil, err
	}
	return out, nil
}

// store imports comments, and counts their outcomes up to the first one that should be sent again.
func (a *API) store(ctx context.Context, room string, list []comments.Comment) (*imported, *protocol.Error) {
	posts := make([]rooms.Post, len(list))
	for i := range list {
		c := &list[i]
		posts[i] = rooms.Post{As: c.User, Name: c.Name, Text: []byte(c.Text), Danmaku: c.Danmaku()}
	}
	outcomes, err := a.backend.Import(ctx, claimsOf(ctx), room, posts)
	if err != nil {
		return nil, err
	}

	out := &imported{}
	for ; out.Done < len(outcomes); out.Done++ {
		switch outcome := &outcomes[out.Done]; {
		case outcome.Err != nil && (outcome.Err.Code.Temporary() || outcome.Err.Code == protocol.RoomFull):
			out.Stopped = refusalOf(outcome.Err)
			return out, nil
		case outcome.Err != nil:
			why := outcome.Err.Message
			if outcome.Err.Code == protocol.Banned || outcome.Err.Code == protocol.Muted { // that message speaks to the author
				why = "its author is " + outcome.Err.Code.Name() + " in the track"
			}
			out.Skipped.Add(comments.Cause{Name: outcome.Err.Code.Name(), Count: 1, First: uint64(out.Done), Message: why})
		case outcome.Duplicate:
			out.Duplicates++
		default:
			out.Imported++
			if outcome.Shadow {
				out.Shadowed++
			}
			if outcome.Masked != "" {
				out.Masked++
			}
		}
	}
	return out, nil
}
