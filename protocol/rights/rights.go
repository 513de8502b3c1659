// Package rights decides who may do what in a room. It is pure: the caller loads the room.
//
// Edges call Decide for every command and request. Core knows more than an edge about some targets, such as the author
// of a message, and has the newest sanctions. So it applies the rules of rank.go again, with the ranks of the decision.
//
// The package is not public API.
package rights

import (
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A Caller is what a token says about its user.
type Caller struct {
	User    string
	Grants  []token.Grant
	Tags    []string
	Prefix  string // its issuer is confined to the rooms and users that begin with this
	Service bool
}

// A Room is the state of a room that rights depend on.
type Room struct {
	Name      string // for ManageUser, a pattern
	Feed      bool   // the action is in the room's moderation feed
	Policy    *rpc.Policy
	Settings  *wire.Settings // nil: it has none
	Sanctions Sanctions      // nil: core checks them
}

// Sanctions finds the mute or the ban that applies to a user with a rank, or nil.
type Sanctions interface {
	Sanction(action, user string, rank rpc.Rank) *rpc.Sanction
}

// A Target is what an action applies to, as far as that is known.
type Target struct {
	User     string   // the user whom the action affects; for Speak, the author
	Rank     rpc.Rank // that user's rank according to their token, if it is known
	Reserved bool     // the message has a kind that the policy reserves
}

// A Decision says whether an action is allowed, and who the caller is in the room. For Speak, it describes the author.
type Decision struct {
	Code     protocol.Code // OK, Forbidden, Muted or Banned
	Message  string        // the cause of a refusal; empty if a moderator's sanction is the cause
	Sanction *rpc.Sanction // with Muted and Banned
	// Foreign is set if the caller must not even learn whether a refused message is stored: it concerns another
	// application, a moderation feed, or a user for whom the caller cannot speak.
	Foreign bool

	Role      string        // one of protocol.Roles
	Rank      rpc.Rank      // of the user's messages and membership
	Immunity  rpc.Rank      // sanctions of this rank or a lower one do not apply to the user
	Authority rpc.Rank      // with which the user moderates
	Mute      *rpc.Sanction // the mute in force, or nil
}

// Allowed reports whether the action is allowed.
func (d Decision) Allowed() bool { return d.Code == protocol.OK }

// Moderates reports whether the user is a moderator or an owner.
func (d Decision) Moderates() bool {
	return d.Role == protocol.RoleModerator || d.Role == protocol.RoleOwner
}

// The mutes that follow from a user's rights, and not from a moderator's decision. They are shared, so do not modify them.
var (
	MuteByRole       = &rpc.Sanction{Action: protocol.Mute, Reason: "neither your token nor the room's policy allows you to publish in this room"}
	MuteByTags       = &rpc.Sanction{Action: protocol.Mute, Reason: "only users with certain tags may publish in this room at the moment"}
	MuteByModerators = &rpc.Sanction{Action: protocol.Mute, Reason: "only moderators may publish in this room at the moment"}
)

// Decide decides whether a caller may take an action in a room.
func Decide(c Caller, a Action, t Target, r Room) Decision {
	if !strings.HasPrefix(r.Name, c.Prefix) {
		return Decision{Code: protocol.Forbidden, Message: c.confinedTo("rooms"), Foreign: true}
	}

	q := question{Caller: c, room: r}
	q.identify()

	rule := &rules[a]
	q.Message = q.checkAction(a)
	if q.Message == "" {
		q.Message = q.checkTarget(a, t)
	}
	q.Foreign = q.Message != "" && (r.Feed || a == Speak)

	// A muted user who tries to write gets Muted, even if the action is also forbidden for another reason.
	switch {
	case rule.writes && q.Mute != nil && !r.Feed:
		q.Code = protocol.Muted
		q.Message = q.Mute.GetReason()
		q.Sanction = q.Mute
		return q.Decision
	case q.Message != "":
		q.Code = protocol.Forbidden
		return q.Decision
	}

	if a == Speak { // the author's rank and sanctions count from here on
		rank := NamedRank(t.User, r.Policy, r.Settings)
		q.User = t.User
		q.Decision = Decision{Role: RoleOf(rank), Rank: rank, Immunity: rank}
	}
	q.checkSanctions(rule)
	return q.Decision
}

// A question is a decision in progress.
type question struct {
	Caller
	Decision
	room      Room
	namedRank rpc.Rank // by the policy or the settings
}

// identify sets the caller's role and ranks, and the mute that follows from them.
func (q *question) identify() {
	r := &q.room
	// A rank from the policy always counts. One from the room's settings counts only if the user may join the room anyway.
	q.namedRank = NamedRank(q.User, r.Policy, nil)
	if appointed := NamedRank(q.User, nil, r.Settings); appointed > q.namedRank && q.hasVerb(token.Join) {
		q.namedRank = appointed
	}

	role := token.Role(q.Grants, r.Name)
	q.Rank = max(q.namedRank, rankOf(role))
	q.Role = RoleOf(q.Rank)
	q.Authority = q.Rank

	// A service with the verb manage is the application's back end. It writes as an owner, but may also moderate owners.
	manages := q.Service && q.hasVerb(token.Manage)
	if manages {
		q.Rank = rpc.Rank_OWNER
		q.Authority = rpc.Rank_BACK_END
	}
	q.Immunity = Immunity(q.Rank, q.Service)

	switch writers := r.Settings.GetWriters(); {
	case q.Moderates(): // moderators may always publish
	case role == protocol.RoleMuted, r.Policy.GetRole() == protocol.RoleMuted && !manages:
		q.Role = protocol.RoleMuted
		q.Mute = MuteByRole
	case writers == "" || q.Service || !q.hasVerb(token.Publish):
		// The setting writers is off, or does not apply: services are exempt, and users without the verb are refused anyway.
	case writers == protocol.WritersModerators:
		q.Mute = MuteByModerators
	case !slices.ContainsFunc(r.Settings.GetTags(), func(tag string) bool { return slices.Contains(q.Tags, tag) }):
		q.Mute = MuteByTags
	}
}

// hasVerb reports whether the token, the policy or the settings give the caller a verb.
func (q *question) hasVerb(verb string) bool {
	return token.May(q.Grants, verb, q.room.Name) || slices.Contains(q.room.Policy.GetVerbs(), verb) ||
		q.namedRank > rpc.Rank_MEMBER && slices.Contains(token.Implied(RoleOf(q.namedRank)), verb)
}

// checkAction returns why the action is forbidden, whatever its target, or "".
func (q *question) checkAction(a Action) string {
	switch rule := &rules[a]; {
	case q.room.Feed && !q.Moderates():
		return "this is the moderation feed of a room; it is for the room's moderators"
	case q.room.Feed && rule.writes:
		return "clients cannot publish to a moderation feed; publish to the room instead"
	case q.room.Feed && !rule.inFeed:
		return "a moderation feed cannot be moderated; moderate the room instead"
	case q.room.Feed: // a moderator needs no further verb to read the feed
	case !slices.ContainsFunc(rule.verbs, q.hasVerb):
		return rule.refusal
	case a == RetractOwn && !q.room.Policy.GetRetractOwn():
		return rules[Moderate].refusal
	}
	return ""
}

// checkTarget returns why the action must not apply to its target, or "".
func (q *question) checkTarget(a Action, t Target) string {
	switch rule := &rules[a]; {
	case t.Reserved && !q.Service:
		return "only the application's back end may publish messages of this kind in this room"
	case t.User == "": // the remaining checks are about a target user
	case rule.ownUsers && !strings.HasPrefix(t.User, q.Prefix):
		return q.confinedTo("users")
	case a == Remove, a == Sanction:
		rank := max(t.Rank, NamedRank(t.User, q.room.Policy, q.room.Settings))
		if t.User == q.User { // callers who target themselves count with their own authority, capped at that of an owner
			rank = min(q.Authority, rpc.Rank_OWNER)
		}
		return CheckRank(a, q.Authority, rank)
	}
	return ""
}

func (q *question) checkSanctions(rule *rule) {
	known := q.room.Sanctions
	if known == nil {
		return
	}

	if ban := known.Sanction(protocol.Ban, q.User, q.Immunity); ban != nil {
		q.Code = protocol.Banned
		q.Sanction = ban
		return
	}

	// A moderator's mute replaces one that comes from the settings, which may change before it ends.
	// It does not replace MuteByRole, which stays in force afterwards.
	mute := known.Sanction(protocol.Mute, q.User, q.Immunity)
	if mute == nil || q.room.Feed || q.Mute == MuteByRole {
		return
	}
	q.Mute = mute
	if rule.writes {
		q.Code = protocol.Muted
		q.Sanction = mute
	}
}

func (c *Caller) confinedTo(what string) string {
	return "the token's issuer is confined to the " + what + " that begin with " + c.Prefix
}
