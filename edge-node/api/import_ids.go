package api

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/edge-node/rooms"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/format/comments"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A track recognises a repeated comment by its id. This file finds the id that a comment had in an earlier import.

// resolveSharedIDs handles sources that give one id to several texts. comments.IDSet lets the first text at a position
// keep the id, and gives variants of it to the others. But an earlier import may have stored a different text under the
// plain id, because the first text was blocked, or the file was in another order. The ids are corrected to match the track.
func (a *API) resolveSharedIDs(ctx context.Context, room string, list []comments.Comment) *protocol.Error {
	keys := make([]rooms.CommentKey, len(list))
	lastText := map[string]string{}
	shared := map[string]bool{}
	for i, c := range list {
		id := c.BaseID()
		text, seen := lastText[id]
		hasOtherText := seen && text != c.Text
		isVariant := id != c.ID
		if hasOtherText || isVariant {
			shared[id] = true
		}
		keys[i] = rooms.CommentKey{AtMS: c.AtMS, User: c.User, ID: id}
		lastText[id] = c.Text
	}
	if len(shared) == 0 {
		return nil
	}

	seqs, err := a.backend.FindComments(ctx, room, slices.DeleteFunc(slices.Clone(keys), func(k rooms.CommentKey) bool { return !shared[k.ID] }))
	if err != nil {
		return err
	}
	texts, err := a.backend.CommentTexts(ctx, room, slices.Collect(maps.Values(seqs)))
	if err != nil {
		return err
	}

	// The text that the track already has under a shared id keeps that id.
	for i, key := range keys {
		c := &list[i]
		stored := texts[seqs[key]]
		switch {
		case stored.Text == c.Text:
			c.ID = key.ID
		case stored.Original: // the id belongs to another text, and no filter or removal explains the difference
			c.ID = c.VariantID()
		}
	}
	return nil
}

// The id of a live message's copy is copyIDPrefix followed by the message's seq. Release 0.3.0 used the room's epoch
// instead of the prefix (see epochID), but a restore changes the epoch.
const copyIDPrefix = "live."

// epochID converts the id of a copy to the form of 0.3.0: in epoch "2s", "live.41" becomes "2s-41".
func epochID(epoch, copyID string) string {
	return fmt.Sprint(epoch, "-", strings.TrimPrefix(copyID, copyIDPrefix))
}

// maxCopyEpochs bounds the epochs that are tried. Each restore between two copies by release 0.3.0 has added one.
const maxCopyEpochs = 8

// resolveCopyIDs finds the messages that release 0.3.0 has already copied, and gives them their old ids, so that they
// count as duplicates.
func (a *API) resolveCopyIDs(ctx context.Context, c *liveCopy, list []comments.Comment) *protocol.Error {
	if len(list) == 0 {
		return nil
	}

	// The first call samples the whole track, because all comments in the range of one page may have been retracted.
	if c.epochs == nil {
		const trackStart, noEnd = 0, 0
		if err := a.findEpochs(ctx, c, trackStart, noEnd); err != nil {
			return err
		}
	}
	from := list[0].AtMS
	if err := a.findEpochs(ctx, c, from, max(from, list[len(list)-1].AtMS)+1); err != nil {
		return err
	}

	storedIDs := make([]string, len(list))
	for _, epoch := range c.epochs {
		keys := make([]rooms.CommentKey, len(list))
		for i, m := range list {
			keys[i] = rooms.CommentKey{AtMS: m.AtMS, User: m.User, ID: epochID(epoch, m.ID)}
		}
		seqs, err := a.backend.FindComments(ctx, c.Room, keys)
		if err != nil {
			return err
		}
		for i, key := range keys {
			if seqs[key] != 0 {
				storedIDs[i] = key.ID
			}
		}
	}

	for i, id := range storedIDs {
		if id != "" {
			list[i].ID = id
		} else if !a.backend.HasStableCopyIDs() {
			// An edge of release 0.3.0 could still repeat this copy, and it recognises only ids of the old form.
			list[i].ID = epochID(c.epoch, list[i].ID)
		}
	}
	return nil
}

// findEpochs adds the epochs in the ids of earlier copies to c.epochs, from a sample of a range of the track.
func (a *API) findEpochs(ctx context.Context, c *liveCopy, fromMS, toMS uint32) *protocol.Error {
	page, err := a.backend.ReadTrack(ctx, &rpc.TrackRequest{Room: c.Room, FromMs: fromMS, ToMs: toMS, Max: comments.MaxBatch})
	if err != nil {
		return err
	}

	if c.epochs == nil {
		c.epochs = []string{c.epoch}
	}
	for _, m := range page.GetComments() {
		epoch, _, ok := strings.Cut(m.GetDanmaku().GetId(), "-")
		sameVideoStart := zeroOf(m) == int64(c.ZeroMS)
		if ok && sameVideoStart && !slices.Contains(c.epochs, epoch) && len(c.epochs) < maxCopyEpochs {
			c.epochs = append(c.epochs, epoch)
		}
	}
	return nil
}
