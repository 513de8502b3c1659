package rooms

import (
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
)

// abilityVerbs names the verb that each ability needs.
var abilityVerbs = [...]struct {
	ability hub.Abilities
	verb    string
}{
	{hub.CanPublish | hub.CanReact, token.Publish},
	{hub.CanHistory, token.History},
	{hub.CanMembers, token.Members},
	{hub.CanModerate, token.Moderate},
}

// RightsIn returns a member's rights in a room, or an error if the member may not be there.
// It uses the same checks as the commands. If the room is a moderation feed, moderatedRoom is
// the room that it belongs to.
func (s *Service) RightsIn(claims *auth.Claims, r *hub.Room, moderatedRoom string) (hub.Rights, *protocol.Error) {
	allowed := func(verb string) (Permission, *protocol.Error) {
		if moderatedRoom != "" {
			return s.AllowedInFeed(claims, verb, r.Name(), moderatedRoom)
		}
		return s.allowedInRoom(claims, r.Settings(), verb, r.Name())
	}
	may, err := allowed(token.Join)
	if err == nil && moderatedRoom != "" {
		err = s.knownBan(claims, moderatedRoom)
	}
	if err != nil {
		return hub.Rights{}, err
	}
	if ban := r.Sanction(protocol.Ban, claims.User, may.Rank); ban != nil {
		return hub.Rights{}, hub.Refusal(r.Name(), ban)
	}
	rights := hub.Rights{Rank: may.Rank, Mute: r.Sanction(protocol.Mute, claims.User, may.Rank)}
	if may.mute == hub.MuteByRole || rights.Mute == nil { // a role outlasts a moderator's mute; settings may not
		rights.Mute = may.mute
	}
	for _, a := range abilityVerbs {
		if _, err := allowed(a.verb); err == nil {
			rights.Can |= a.ability
		}
	}
	if rights.Mute != nil {
		rights.Can &^= hub.CanPublish | hub.CanReact
	}
	if len(rpc.ReactionKinds(may.Policy)) == 0 || s.core.State().GetLevel() < rpc.LevelReactions {
		rights.Can &^= hub.CanReact
	}
	if moderatedRoom == "" && s.reached(rpc.LevelSettings) {
		rights.Can |= hub.CanReport
		if may.Policy.GetRetractOwn() {
			rights.Can |= hub.CanRetractOwn
		}
	}
	return rights, nil
}
