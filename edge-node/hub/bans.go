package hub

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Core refuses a read for a banned user. A poll reads for many users, so the edge must check their bans, and its feed may
// be late. The poll's response therefore names core's sanctions, and the edge checks against exactly those.

const (
	// maxEarlierSanctions bounds the replaced versions of its sanctions that a room keeps. They share most of their memory.
	maxEarlierSanctions = 256
	// maxPollsPerRead bounds the polls of one request, if the feed keeps skipping the sanctions that they name.
	maxPollsPerRead = 3
)

// ErrAskCore says that a shared response is not valid for this user, so the caller must send its own request.
var ErrAskCore = errors.New("the response cannot be shared")

// A reader is the user for whom a request is made.
type reader interface {
	GetUser() string
	GetRank() uint32
}

// A versioned response names the sanctions of the replica that has sent it.
type versioned interface {
	GetSanctions() *rpc.SanctionsVersion
}

// pollFor returns the result of a poll if core would have given it to this reader too. It leaves a banned reader to core.
func pollFor[T versioned](ctx context.Context, r *Room, who reader, p *poll[T], read func(context.Context) (T, error)) (T, error) {
	var none T
	for range maxPollsPerRead {
		ownBefore := r.moderation.Load()
		result, err := p.await(ctx, r.hub, read)
		if err != nil {
			return none, err
		}

		version := result.GetSanctions()
		if version == nil {
			break
		}

		var own *rpc.ModerationState
		arrived := r.awaitFeed(ctx, func() (found bool) {
			own, found = r.sanctionsWith(version.GetRoomDigest())
			return found && r.hub.sanctions.Load().GetVersion() >= version.GetPatternsVersion()
		})
		if arrived && !r.bans(own, who) && !r.bans(r.moderation.Load(), who) {
			return result, nil
		}

		// The feed merges changes that follow each other closely. Another poll helps only if that may be what happened.
		feedIsStuck := r.moderation.Load() == ownBefore
		if arrived || feedIsStuck {
			break
		}
	}
	return none, ErrAskCore
}

// sanctionsWith returns the room's own sanctions that have a digest, if they are the current or recent ones. Caller holds mu.
func (r *Room) sanctionsWith(digest uint64) (own *rpc.ModerationState, found bool) {
	if current := r.moderation.Load(); current.Digest() == digest {
		return current, true
	}
	for _, earlier := range slices.Backward(r.earlierSanctions) {
		if earlier.state.Digest() == digest {
			return earlier.state, true
		}
	}
	return nil, false
}

// earlierSanctions are the versions that the feed has replaced, oldest first. The feed can overtake a poll's response.
type earlierSanctions []replacedSanctions

type replacedSanctions struct {
	state      *rpc.ModerationState
	replacedAt time.Time
}

func (e *earlierSanctions) add(state *rpc.ModerationState, now time.Time) {
	if len(*e) == maxEarlierSanctions {
		*e = slices.Delete(*e, 0, 1)
	}
	*e = append(*e, replacedSanctions{state, now})
}

// expire drops all versions once the sanctions have stopped changing.
func (e *earlierSanctions) expire(now time.Time) {
	if n := len(*e); n > 0 && now.Sub((*e)[n-1].replacedAt) > backlogTTL {
		*e = nil
	}
}
