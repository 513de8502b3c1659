package upstream

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// inboxFrames is the capacity of an inbox, which is enough for several seconds of results. It needs no limit in bytes:
// each result answers a command, and the lanes limit the unanswered commands.
const inboxFrames = 8192

// An inbox queues the frames of a link for another goroutine, because handling them takes the locks of clients. The
// goroutine that reads the link does not wait for those, so a slow client is never mistaken for a silent core node.
type inbox struct {
	frames   chan received
	handling atomic.Int64 // steady.Nano: when the frame that is being handled arrived; 0: there is none
}

type received struct {
	frame *rpc.AttachResponse
	at    int64 // steady.Nano
}

// put queues a frame. It returns false if the inbox is full and ctx has ended.
func (in *inbox) put(ctx context.Context, frame *rpc.AttachResponse) bool {
	r := received{frame, steady.Nano(time.Now())}

	// Try without ctx first. Otherwise select could choose ctx.Done, and drop the last results of a link that is ending.
	select {
	case in.frames <- r:
		return true
	default:
	}

	select {
	case in.frames <- r:
		return true
	case <-ctx.Done():
		return false
	}
}

// run handles the frames in order, until the channel is closed.
func (in *inbox) run(handle func(*rpc.AttachResponse) error) error {
	for r := range in.frames {
		in.handling.Store(r.at)
		if err := handle(r.frame); err != nil {
			return err
		}
		in.handling.Store(0)
	}
	return nil
}

// handledUntil returns the time up to which the lanes have seen everything that arrived.
func (in *inbox) handledUntil(now time.Time) time.Time {
	if at := in.handling.Load(); at != 0 {
		return steady.Time(at)
	}
	return now
}
