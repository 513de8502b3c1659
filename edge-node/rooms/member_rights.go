package rooms

import (
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rights"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// An Entry is the permission to begin a join. RightsIn makes the final decision once the room is loaded.
type Entry struct {
	Rank    rpc.Rank
	History bool // the user may read the history
	Policy  *rpc.Policy
	Feed    *FeedAuthoriser // nil unless the room is a moderation feed
}

// MayJoin checks a join, as far as that is possible without waiting.
func (s *Service) MayJoin(c Caller, name string) (Entry, *protocol.Error) {
	a, err := s.access(c, name)
	if err != nil {
		return Entry{}, err
	}

	entry := Entry{Policy: a.room.Policy}
	if a.room.Feed {
		// The authoriser loads the room's settings, and checks again.
		a = *a.bestCase()
		entry.Feed = &FeedAuthoriser{svc: s, room: a.room.Name}
	}

	decision, err := a.check(rights.Join, rights.Target{})
	entry.Rank = decision.Rank
	entry.History = a.may(rights.History)
	return entry, err
}

// abilities names the action behind each ability.
var abilities = [...]struct {
	ability hub.Abilities
	action  rights.Action
}{
	{hub.CanPublish | hub.CanReact, rights.Publish},
	{hub.CanHistory, rights.History},
	{hub.CanMembers, rights.Members},
	{hub.CanModerate, rights.Moderate},
	{hub.CanReport, rights.Report},
	{hub.CanRetractOwn, rights.RetractOwn},
}

// RightsIn returns a member's rights in a room, or an error if the member may not be there. The argument feed is
// Entry.Feed from MayJoin: nil unless the room is a moderation feed.
func (s *Service) RightsIn(claims *auth.Claims, r *hub.Room, feed *FeedAuthoriser) (hub.Rights, *protocol.Error) {
	a := s.newAccess(claims, r.Name(), r.Name(), r)
	if feed != nil {
		a = feed.access(claims)
		a.useSettings(feed.settings.Load())

		// An operator may have banned the user from the feed itself.
		if ban := r.Sanction(protocol.Ban, claims.User, a.standing().Immunity); ban != nil {
			return hub.Rights{}, hub.Refusal(r.Name(), ban)
		}
	}

	a.useSanctions()
	decision, err := a.check(rights.Join, rights.Target{})
	if err != nil {
		return hub.Rights{}, err
	}

	out := hub.Rights{Rank: decision.Rank, Mute: decision.Mute}
	for _, candidate := range abilities {
		if a.may(candidate.action) {
			out.Can |= candidate.ability
		}
	}

	if len(rpc.ReactionKinds(a.room.Policy)) == 0 || !s.reached(rpc.LevelReactions) {
		out.Can &^= hub.CanReact
	}
	if !s.reached(rpc.LevelSettings) {
		out.Can &^= hub.CanReport | hub.CanRetractOwn
	}
	return out, nil
}
