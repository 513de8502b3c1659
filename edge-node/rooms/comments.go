package rooms

import (
	"context"
	"strconv"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// placeComment checks a message's position in a video, and adds it to the draft. It returns at most one of two errors.
// The first means that the room's current policy or settings refuse the message, which may still be the retry of a
// stored one. The second means that the message is malformed, so it cannot have been stored.
func placeComment(d *draft, p *protocol.Publish, imported bool) (refusal, _ *protocol.Error) {
	track := rpc.IsTrack(d.policy, d.room)
	if p.Danmaku == nil {
		if track {
			return protocol.Errorf(protocol.BadArgument, "this room is a track, so a message needs danmaku with its position in the video"), nil
		}
		return nil, nil
	}

	if err := protocol.CheckDanmaku(p.Danmaku); err != nil {
		return nil, AsError(err)
	}
	switch {
	case !imported && (p.Danmaku.Id != "" || p.Danmaku.WrittenMs != 0):
		return nil, protocol.Errorf(protocol.BadArgument, "only an import may set id and written_ms")
	case len(p.Text) == 0:
		return nil, protocol.Errorf(protocol.BadArgument, "a comment must have a text")
	case len(p.Text) > protocol.MaxComment:
		return nil, protocol.Errorf(protocol.TooLarge, "the comment has %d bytes; the limit is %d", len(p.Text), protocol.MaxComment)
	}
	d.message.Danmaku = protocol.AppendDanmaku(nil, p.Danmaku)

	if !track {
		return notATrack(), nil
	}
	if duration := d.settings.Values().GetDurationMs(); p.Danmaku.AtMs >= rpc.TrackEnd(duration) {
		return protocol.Errorf(protocol.BadArgument, "at_ms is %d, but the video ends at %d; correct the position, or the track's setting duration_ms", p.Danmaku.AtMs, duration), nil
	}
	return nil, nil
}

func notATrack() *protocol.Error {
	return protocol.Errorf(protocol.BadArgument, "this room is not a track, so its messages have no position in a video; set track in its policy")
}

// MayImport returns why a caller cannot import comments into a room, or nil.
func (b Backend) MayImport(claims *auth.Claims, room string) *protocol.Error {
	switch err := b.MayTry(claims, rights.Speak, room); {
	case err != nil:
		return err
	case b.svc.core.State() == nil:
		return publishError(protocol.Unavailable, nil)
	case !rpc.IsTrack(b.svc.policies.of(room), room):
		return notATrack()
	}
	return nil
}

// importKey returns the message key of an imported comment, such as "at:1500:c42" for the id c42 at 1.5 s.
func importKey(d *wire.Danmaku) []byte {
	key := strconv.AppendUint([]byte("at:"), uint64(d.GetAtMs()), 10)
	key = append(key, ':')
	return append(key, d.GetId()...)
}

// Import is Post for comments that were written elsewhere. Each needs As, Text and a Danmaku with an id.
// The author, the id and the position identify a comment for as long as the track has it, so a repeated one is a duplicate
// even if its text differs. The filter and sanctions apply. The rates of the room and of users do not, and
// all comments count as one call.
func (b Backend) Import(ctx context.Context, claims *auth.Claims, room string, comments []Post) ([]Outcome, *protocol.Error) {
	if err := b.MayImport(claims, room); err != nil {
		return nil, err
	}
	if err := b.svc.rates.allowService(claims, overload.Bulk); err != nil {
		return nil, err
	}

	for i := range comments {
		p := &comments[i]
		if p.As == "" || p.Danmaku.GetId() == "" {
			return nil, protocol.Errorf(protocol.BadArgument, "comment %d needs a user and an id", i)
		}
		p.Room = room
		p.imported = true
		p.Key = importKey(p.Danmaku)
	}

	return b.Post(ctx, claims, comments), nil
}
