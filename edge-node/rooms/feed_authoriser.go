package rooms

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A ban from a room also keeps a moderator out of the room's moderation feed. To core, the feed
// is another room, often on another shard, so the edge has to ask.

const (
	// banCheckEvery is how long a banned or dismissed moderator may stay in a moderation feed, on an edge that
	// has no member of the room itself.
	banCheckEvery = 2 * time.Second
	// banCheckFor bounds one check.
	banCheckFor = 5 * time.Second
)

// A FeedReader is a caller's membership in a moderation feed.
type FeedReader interface {
	// Enter continues the join, or fails it if refusal is not nil.
	Enter(refusal *protocol.Error)
	// Present reports whether the caller is still in the feed, or is joining it.
	Present() bool
	// Expel ends the membership.
	Expel(ban *protocol.Error)
	// Refresh checks the caller's rights again.
	Refresh()
}

// A FeedAuthoriser checks one reader of a moderation feed against the bans and the settings of the feed's room.
type FeedAuthoriser struct {
	svc      *Service
	room     string
	settings atomic.Pointer[hub.Settings] // as of the last check
}

// Start checks in the background whether the caller may read the feed, and passes the result to reader.Enter. It then
// repeats the check every banCheckEvery. If core does not respond to a repeated check, the reader stays.
func (f *FeedAuthoriser) Start(c Caller, reader FeedReader) {
	if !f.svc.start(func() { f.run(f.svc.ctx, c, reader) }) {
		// The service is closed. AsError(nil) is the generic Unavailable error.
		reader.Enter(AsError(nil))
	}
}

func (f *FeedAuthoriser) run(ctx context.Context, c Caller, reader FeedReader) {
	refusal := f.check(ctx, c.Claims())
	reader.Enter(refusal)
	if refusal != nil {
		return
	}

	tick := time.NewTicker(banCheckEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if !reader.Present() {
			return
		}

		refusal := f.check(ctx, c.Claims())
		switch {
		case refusal == nil:
		case refusal.Code == protocol.Banned:
			reader.Expel(refusal)
		case refusal.Code == protocol.Forbidden:
			reader.Refresh()
		}
	}
}

func (f *FeedAuthoriser) access(claims *auth.Claims) access {
	return f.svc.newAccess(claims, protocol.FeedRoom(f.room), f.room, f.svc.hub.Room(f.room))
}

func (f *FeedAuthoriser) check(ctx context.Context, claims *auth.Claims) *protocol.Error {
	ctx, cancel := context.WithTimeout(ctx, banCheckFor)
	defer cancel()

	a := f.access(claims)
	if err := a.load(ctx, newestSettings); err != nil {
		return err
	}
	f.settings.Store(a.settings)

	if err := a.require(rights.Join); err != nil {
		return err
	}
	return a.fetchBan(ctx)
}

// fetchBan returns the refusal for a user who is banned from the room. It also refuses if core does not respond.
func (a *access) fetchBan(ctx context.Context) *protocol.Error {
	// Core checks bans when it lists members, so request an empty page on the user's behalf.
	// The cursor is after all users, so core has no list to sort.
	page, err := a.svc.core.ListMembers(ctx, &rpc.MembersRequest{
		Room: a.room.Name, Cursor: string(utf8.MaxRune), Limit: 1, User: a.claims.User, Rank: uint32(a.standing().Immunity),
	})
	return a.svc.banRefusal(a.name, page, err)
}

// banRefusal returns nil only if a response of ListMembers shows that its user is not banned.
func (s *Service) banRefusal(room string, page *rpc.MembersResponse, err error) *protocol.Error {
	switch code := protocol.Code(page.GetCode()); {
	case code == protocol.Banned: // an older core does not send the ban
		return s.sanctionRefusal(room, cmp.Or(page.GetBan(), &rpc.Sanction{Action: protocol.Ban}))
	case err != nil || code != protocol.OK && code != protocol.NotFound:
		return AsError(err)
	}
	return nil
}
