package demo

import (
	"context"
	"errors"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// commentSpacing spreads the comments over the 20 s of the sample video.
const commentSpacing = 1700 * time.Millisecond

var comments = []struct{ text, mode, color string }{
	{text: "these are sample comments"},
	{text: "each has its place in the video", color: "#ffe08a"},
	{text: "what a skyline"},
	{text: "pause, and we stop too", color: "#8ee3ff"},
	{text: "northern lights!"},
	{text: "this one stays in place", mode: protocol.ModeBottom, color: "#ff8fb8"},
	{text: "look at the water"},
	{text: "rewind to see me again", color: "#a8f0b0"},
	{text: "my favourite part"},
	{text: "now add your own", color: "#ffe08a"},
}

// addComments comments on the sample video, if its room is an empty track.
func addComments(ctx context.Context, cfg Config) error {
	state, _ := cfg.Regions[0].State()
	track := rpc.MatchPolicy(state.GetPolicies().GetPolicies(), cfg.Samples.Video).GetTrack()
	if track != rpc.TrackOn && track != rpc.TrackPublic {
		return nil // the user has replaced the dev server's policies
	}

	const homeRegion, viewerNumber = 0, 1
	author, err := joinViewer(ctx, cfg, homeRegion, viewerNumber, cfg.Samples.Video)
	if err != nil {
		return err
	}
	defer author.leave()

	if author.room.Position().Seq > 0 {
		return nil
	}

	results := make(chan error, len(comments))
	for i, comment := range comments {
		position := &client.Danmaku{At: time.Second/2 + time.Duration(i)*commentSpacing, Mode: comment.mode, Color: comment.color}
		err := author.room.PublishAsync(client.Message{Text: comment.text, Danmaku: position}, func(_ client.Ack, err error) {
			results <- err
		})
		if err != nil {
			return err
		}
	}

	var errs []error
	for range comments {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-results:
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
