package rooms

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of one user's reactions in a room, on all its connections to this edge.
const (
	reactionRate  = 20               // per second: faster than people tap
	reactionBurst = 5 * reactionRate // a stalled network delivers several seconds at once
)

// React counts n reactions, without waiting for core. The caller must be a member of the room. Core receives only
// totals, so the edge has to enforce mutes and bans, and it knows them only for rooms that have members here.
//
// If the admission check has to be queried first, React returns a function that does so and then counts them.
func (s *Service) React(c Caller, room, kind string, n uint32) (later Read[struct{}], _ *protocol.Error) {
	a, err := s.accessByValidName(c, room)
	if err == nil {
		err = s.checkReactions(&a, kind, n)
	}
	if err != nil {
		return nil, err
	}

	count := func(refusal *protocol.Error) *protocol.Error {
		if refusal != nil {
			return refusal
		}
		if err := s.core.React(room, kind, n); err != nil {
			return err
		}
		s.met.reactions.Add(float64(n))
		return nil
	}

	if refusal, known := s.knownAdmission(c, room, a.room.Policy); known {
		return nil, count(refusal)
	}
	return func(ctx context.Context) (struct{}, *protocol.Error) {
		return struct{}{}, count(s.awaitAdmission(ctx, c, room))
	}, nil
}

// checkReactions applies rights, sanctions, the room's policy and the user's rate limit.
func (s *Service) checkReactions(a *access, kind string, n uint32) *protocol.Error {
	a.useSanctions()
	if err := a.require(rights.Publish); err != nil {
		return err
	}
	switch kinds := rpc.ReactionKinds(a.room.Policy); {
	case len(kinds) == 0:
		return protocol.Errorf(protocol.Forbidden, "the policy of this room allows no reactions")
	case !slices.Contains(kinds, kind): // so users cannot send words of their own past the filter
		return protocol.Errorf(protocol.BadArgument, "this room does not allow that kind of reaction; use one of: %s", strings.Join(kinds, ", "))
	case n > protocol.MaxReactionCount:
		return protocol.Errorf(protocol.BadArgument, "count must be at most %d", protocol.MaxReactionCount)
	}

	if err := s.require(rpc.FeatureReactions); err != nil {
		return err
	}
	if ok, wait := s.rates.reactions.AllowN(rateKey(a.claims.User, a.name), int(n), time.Now()); !ok {
		return rateLimited("too many reactions from you in this room; slow down", wait)
	}
	return nil
}
