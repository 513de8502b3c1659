package rooms

import (
	"context"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Caller is a user who acts in rooms: over a connection, or with a request.
type Caller interface {
	// Claims returns the user's current claims. A connection may replace them at any time.
	Claims() *auth.Claims
	// RoomOfFeed returns the room whose moderation feed has this name, if the caller has joined
	// that room, and "" otherwise.
	RoomOfFeed(feed string) string
	// InRoom reports whether the caller has joined a room.
	InRoom(room string) bool
}

// An access is a user's access to one room. It gathers the input of rights.Decide, and has no rules of its own.
type access struct {
	svc      *Service
	claims   *auth.Claims
	name     string      // as requested: the room, or its moderation feed
	room     rights.Room // never the feed
	settings *hub.Settings
	loaded   bool      // the settings are known
	local    *hub.Room // nil unless this edge follows the room
}

// access returns what this edge knows about a room or a moderation feed.
func (s *Service) access(c Caller, name string) (access, *protocol.Error) {
	if _, err := protocol.CanonicalRoom(name); err != nil {
		return access{}, AsError(err)
	}
	return s.accessByValidName(c, name)
}

// accessByValidName is access for a name that has been validated.
func (s *Service) accessByValidName(c Caller, name string) (access, *protocol.Error) {
	// Rights in a moderation feed are those in its room. A feed's name contains the room's name only if that is short.
	room := name
	if feedOwner, short := protocol.FeedOf(name); short {
		room = feedOwner
	} else if protocol.IsFeed(name) {
		room = c.RoomOfFeed(name)
	}

	if room == "" {
		return access{}, protocol.Errorf(protocol.Forbidden, "join the room first: the moderation feed of a room with such a long name is only for connections that have joined the room")
	}
	return s.newAccess(c.Claims(), name, room, s.hub.Room(room)), nil
}

// newAccess returns the access to name, which is room or its moderation feed. local may be nil.
func (s *Service) newAccess(claims *auth.Claims, name, room string, local *hub.Room) access {
	a := access{svc: s, claims: claims, name: name, room: rights.Room{Name: room, Feed: name != room}}
	if local == nil || local.Policy() == nil {
		a.room.Policy = s.policies.table().Of(room)
		return a
	}

	// This edge follows the room, so its feed has brought the policy and the settings.
	a.local = local
	a.room.Policy = local.Policy()
	a.useSettings(local.Settings())
	return a
}

// useSettings supplies the room's settings, unless they are known.
func (a *access) useSettings(settings *hub.Settings) {
	if !a.loaded {
		a.settings = settings
		a.room.Settings = settings.Values()
		a.loaded = true
	}
}

// useSanctions includes the sanctions that this edge knows. They lag behind those of core, so reads and moderation
// leave that check to core.
func (a *access) useSanctions() {
	if a.local != nil {
		a.room.Sanctions = a.local
	}
}

// refreshed returns the access with the current claims, policy and settings.
func (a *access) refreshed(c Caller) *access {
	current := a.svc.newAccess(c.Claims(), a.name, a.room.Name, a.svc.hub.Room(a.room.Name))
	current.useSettings(a.settings)
	return &current
}

// bestCase returns the access that the user has if unknown settings appoint it as a moderator.
func (a *access) bestCase() *access {
	best := *a
	if !a.loaded && a.svc.reached(rpc.LevelSettings) {
		best.room.Settings = &wire.Settings{Moderators: []string{a.claims.User}}
	}
	return &best
}

// needsSettings reports whether the room's settings must be loaded, because they might make the user a moderator.
func (a *access) needsSettings() bool { return a.bestCase().standing().Role != a.standing().Role }

// newestSettings is passed to load to rule out a stale read.
const newestSettings = true

// load reads the settings from core if they are needed. A moderator's action waits for the newest ones. Other reads
// accept the lag of the nearest replica, as they do on an edge that follows the room.
func (a *access) load(ctx context.Context, fresh bool) *protocol.Error {
	if !a.needsSettings() {
		return nil
	}

	s := a.svc
	slot := overload.Source{Class: overload.Chat, Room: a.room.Name}
	if !s.overload.Reserve(&s.reading, slot, 1) {
		return tooManyRequests()
	}
	defer s.reading.Remove(slot, 1)

	res, err := s.core.ReadSettings(ctx, &rpc.RoomRequest{Room: a.room.Name, Stale: !fresh})
	if refusal := a.svc.readRefusal(a.name, res.GetRefusal(), err); refusal != nil {
		return refusal
	}

	a.useSettings(hub.NewSettings(res.GetSettings()))
	return nil
}

// standing returns the user's role and ranks in the room. Every decision includes them, so it asks about a plain join.
func (a *access) standing() rights.Decision { return a.decide(rights.Join, rights.Target{}) }

// may reports whether an action without a target is allowed.
func (a *access) may(action rights.Action) bool { return a.decide(action, rights.Target{}).Allowed() }

func (a *access) decide(action rights.Action, t rights.Target) rights.Decision {
	return rights.Decide(callerOf(a.claims), action, t, a.room)
}

func callerOf(c *auth.Claims) rights.Caller {
	return rights.Caller{User: c.User, Grants: c.Rooms, Tags: c.Tags, Prefix: c.Prefix, Service: c.Service}
}

// check returns the decision about an action and, if it is refused, the error for the user.
func (a *access) check(action rights.Action, t rights.Target) (rights.Decision, *protocol.Error) {
	decision := a.decide(action, t)
	switch {
	case decision.Allowed():
		return decision, a.checkConfinable(action)
	case decision.Message == "": // the sanction explains the refusal
		return decision, a.svc.sanctionRefusal(a.name, decision.Sanction)
	case decision.Sanction != nil:
		return decision, &protocol.Error{Code: decision.Code, Message: decision.Message, Sanction: hub.WireSanction(a.name, decision.Sanction)}
	}
	return decision, &protocol.Error{Code: decision.Code, Message: decision.Message}
}

// require returns why an action without a target is not allowed, or nil.
func (a *access) require(action rights.Action) *protocol.Error {
	_, err := a.check(action, rights.Target{})
	return err
}

// maxConfinedName is the longest room name, in bytes, that still fits into the name of its moderation feed.
var maxConfinedName = protocol.MaxRoomName - len(protocol.FeedRoom(""))

// checkConfinable refuses writes to a room that must be stored in certain regions, if its name exceeds maxConfinedName:
// its moderation feed could not be kept in those regions. The room's messages can still be read and moderated.
func (a *access) checkConfinable(action rights.Action) *protocol.Error {
	creates := action == rights.Join || action == rights.Publish || action == rights.Speak || action == rights.Report
	if len(a.name) <= maxConfinedName || a.room.Feed || !creates {
		return nil
	}

	state := a.svc.core.State()
	placement := rpc.FindPlacement(state, rpc.WantedPlacement(rpc.PlacementPolicies(state), a.name))
	if len(placement.GetRegions()) == 0 {
		return nil
	}
	return protocol.Errorf(protocol.BadRoom, "this room must be stored in certain regions, so its name may have at most %d bytes; use a shorter name", maxConfinedName)
}
