package rooms

import (
	"context"
	"slices"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// eraseFor is how long one request continues an erasure. It leaves time for the last call to core to end before the
// API's write timeout.
const eraseFor = 20 * time.Second

// A UserScope is a user in all rooms of a pattern that a back end manages.
type UserScope struct {
	User, Rooms string

	svc    *Service
	claims *auth.Claims
}

// UserIn checks whether a back end may manage a user in the rooms of a pattern. An empty pattern means all of its rooms.
func (b Backend) UserIn(claims *auth.Claims, user, pattern string) (UserScope, *protocol.Error) {
	if pattern == "" {
		own := managedPatterns(claims)
		if len(own) > 1 {
			return UserScope{}, protocol.Errorf(protocol.BadArgument, "the token has manage for several patterns; send one request for each of %q, as rooms", own)
		}
		pattern = own[0]
	}

	if err := mayManageUser(claims, user, pattern); err != nil {
		return UserScope{}, err
	}
	if err := b.svc.requireIfKnown(rpc.FeatureManageUsers); err != nil {
		return UserScope{}, err
	}
	return UserScope{user, pattern, b.svc, claims}, b.svc.rates.allowService(claims, overload.Moderation)
}

// managedPatterns returns the patterns of the rooms that a token manages. The result is never empty: for a token that
// manages none, it is the pattern of all the issuer's rooms, which mayManageUser then refuses.
func managedPatterns(claims *auth.Claims) (patterns []string) {
	for _, g := range claims.Rooms {
		if g.Allows(token.Manage) && !slices.Contains(patterns, g.Pattern) {
			patterns = append(patterns, g.Pattern)
		}
	}

	if all := claims.Prefix + "*"; len(patterns) == 0 || claims.May(token.Manage, all) {
		return []string{all}
	}
	return patterns
}

// mayManageUser checks an action on a user in all rooms of a pattern.
func mayManageUser(claims *auth.Claims, user, pattern string) *protocol.Error {
	if d := rights.Decide(callerOf(claims), rights.ManageUser, rights.Target{User: user}, rights.Room{Name: pattern}); !d.Allowed() {
		return &protocol.Error{Code: d.Code, Message: d.Message}
	}
	if err := protocol.CheckUser(user); err != nil {
		return protocol.Errorf(protocol.BadArgument, "%s", AsError(err).Message)
	}
	return nil
}

// Sanction gives or lifts a ban, and returns what rpc.SanctionEnd says about the outcome.
func (u UserScope) Sanction(ctx context.Context, action string, durationMS uint64, reason string) (untilMS int64, kept bool, _ *protocol.Error) {
	if !rpc.IsPattern(u.Rooms) {
		return 0, false, protocol.Errorf(protocol.BadArgument, "rooms must be a pattern with *; for one room, use its moderation operation")
	}

	command := &rpc.Moderate{
		Room: u.Rooms, Action: action, User: u.User, DurationMs: durationMS, Reason: reason,
		Actor: u.claims.User, Rank: uint32(rpc.Rank_BACK_END), Application: u.svc.application(u.claims),
	}

	// The action's level is not checked here, because core can keep a pattern's longer ban below that level too.
	response, failed := u.svc.core.ModerateRoom(ctx, command)
	res, err := u.svc.leaderResult(command, response, failed)
	if err != nil {
		return 0, false, err
	}

	untilMS, kept = rpc.SanctionEnd(command, res)
	return untilMS, kept, nil
}

// Erase removes what the user has written, and returns the rooms that had any of it. If next is not empty, the erasure
// must be continued with that cursor.
func (u UserScope) Erase(ctx context.Context, reason, cursor string) (rooms []string, next string, _ *protocol.Error) {
	began := time.Now()
	for {
		res, err := u.svc.core.EraseUser(ctx, &rpc.EraseUserRequest{
			User: u.User, Rooms: u.Rooms, Reason: reason, Cursor: cursor, Actor: u.claims.User, Application: u.svc.application(u.claims),
		})
		if err != nil {
			return nil, "", protocol.Errorf(protocol.Timeout, "core did not respond, so the erasure may be incomplete; repeat the request")
		}
		if err := controlError(res); err != nil {
			return nil, "", err
		}

		rooms = append(rooms, res.GetRooms()...)
		cursor = res.GetCursor()
		if cursor == "" || time.Since(began) > eraseFor {
			return rooms, cursor, nil
		}
	}
}
