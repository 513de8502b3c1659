// Package action is the table of moderation actions. The Go SDK, edges, core and the operator's
// tools validate and route commands by it. What an action does is implemented in core/room.
//
// The package is not public API.
package action

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
)

// table has a row for each action, in the order in which error texts list them. Applying a log
// entry depends on it, so a released row must not change, and a new row needs an unreleased Level.
var table = []Action{
	{Name: "retract", Level: 1, Senders: Client | Operator, Target: Message},
	{Name: "mute", Level: 1, Senders: Client | Operator, Target: User, Duration: Sanction, Pattern: true, PurgeOption: true, PurgeLevel: 5},
	{Name: "unmute", Level: 1, Senders: Client | Operator, Target: User, Lifts: "mute", Pattern: true},
	{Name: "ban", Level: 1, Senders: Client | Operator, Target: User, Duration: Sanction, Pattern: true, PurgeOption: true, PurgeLevel: 2},
	{Name: "unban", Level: 1, Senders: Client | Operator, Target: User, Lifts: "ban", Pattern: true},
	{Name: "slow", Level: 1, Senders: Client | Operator, Target: Room, Duration: SlowMode},
	{Name: "purge", Level: 2, Senders: Client | Operator, Target: User, OptionalSeq: true},
	{Name: "approve", Level: 3, Senders: Client | Operator, Target: Item, NeedsLeader: true},
	{Name: "deny", Level: 3, Senders: Client | Operator, Target: Item, NeedsLeader: true},
	{Name: "report", Level: 3, Senders: Client, Target: Message, NeedsLeader: true, Members: true},
	// These are actions, and not an option of mute and ban, because an older server would ignore an option, and shorten
	// the sanction. It refuses an unknown action.
	{Name: "mute_at_least", Level: 5, Senders: Client | Operator, Target: User, Duration: Sanction, Pattern: true, PurgeOption: true, PurgeLevel: 5, VariantOf: "mute"},
	{Name: "ban_at_least", Level: 5, Senders: Client | Operator, Target: User, Duration: Sanction, Pattern: true, PurgeOption: true, PurgeLevel: 5, VariantOf: "ban"},
	{Name: "clear", Level: 5, Senders: Client | Operator, Target: Room, NeedsLeader: true},

	// Servers create these from other requests.
	// "out" is a kick, which is stored like a short ban. It needs the rank of a back end, which exists from level 3.
	{Name: "out", Level: 1, Target: User, Duration: Sanction},
	{Name: "configure", Level: 3, Target: Settings, NeedsLeader: true},
	{Name: "retract_own", Level: 3, Target: Message, NeedsLeader: true, Members: true},
	{Name: "hold", Level: 3, Target: Room, Members: true},
	{Name: "note", Level: 3, Target: Item}, // tells the moderation feed of a report or a decision
	{Name: "delete_room", Level: 4, Target: Room},
}

// An Action describes one moderation action.
type Action struct {
	Name    string
	Level   uint32 // the lowest level at which a shard accepts it
	Senders Sender // who may request it by name
	Members bool   // it is allowed for ordinary members, not only for moderators

	Target      Target
	Duration    Duration
	OptionalSeq bool   // it may name the message that made the moderator act
	PurgeOption bool   // it may also remove everything that the user wrote
	PurgeLevel  uint32 // the lowest level at which a shard obeys that option
	Pattern     bool   // an operator may apply it to all rooms of a pattern
	Lifts       string // the action whose sanction it ends
	VariantOf   string // it does the same as that action, unless a longer sanction is in force

	// NeedsLeader is set if edges send it with the call ModerateRoom, and not on a lane. The
	// leader reads the message that it names, or updates the moderation feed afterwards.
	NeedsLeader bool
}

// A Sender is a set of the kinds of callers.
type Sender uint8

// The kinds of callers.
const (
	Client   Sender = 1 << iota // the client protocol and the server API
	Operator                    // the command line and the admin API
)

// A Target is what an action applies to. It determines the required argument.
type Target uint8

// The targets.
const (
	Room     Target = iota // no further argument
	User                   // a user id
	Message                // a seq
	Item                   // the id of an item of the review queue
	Settings               // a change of the room's settings
)

// A Duration is the meaning of an action's duration. It determines the limit.
type Duration uint8

// The meanings of a duration.
const (
	NoDuration Duration = iota
	Sanction            // how long a sanction lasts
	SlowMode            // the minimum interval between two messages of a user
)

// ErrPurgeOption is the error for the option purge on an action without PurgeOption.
var ErrPurgeOption = fmt.Errorf("purge can only be combined with the action %s; to remove messages without a sanction, use the action purge",
	List("or", func(a Action) bool { return a.PurgeOption }))

// FromClient reports whether clients may request the action by name.
func (a Action) FromClient() bool { return a.Senders&Client != 0 }

// FromOperator reports whether operators may request the action by name.
func (a Action) FromOperator() bool { return a.Senders&Operator != 0 }

// Plain returns the name under which people see the action: that of a variant's original, or else its own.
func (a Action) Plain() string { return cmp.Or(a.VariantOf, a.Name) }

// KeepLonger returns the name of the variant that keeps a longer sanction. If keep is false, it returns name itself.
func KeepLonger(name string, keep bool) (string, error) {
	if !keep {
		return name, nil
	}
	for _, a := range table {
		if a.VariantOf != "" && a.VariantOf == name {
			return a.Name, nil
		}
	}
	return "", errors.New("only the actions mute and ban can keep a longer sanction")
}

// Lookup returns the action with a name. For an unknown name it returns false and the zero
// Action, which nobody may request.
func Lookup(name string) (Action, bool) {
	for i := range table {
		if table[i].Name == name {
			return table[i], true
		}
	}
	return Action{}, false
}

// Names returns the names of the actions that match, without variants.
func Names(match func(Action) bool) []string {
	var names []string
	for _, a := range table {
		if a.VariantOf == "" && match(a) {
			names = append(names, a.Name)
		}
	}
	return names
}

// List formats the names of the actions that match for an error text, such as "mute, ban or slow".
func List(conjunction string, match func(Action) bool) string {
	names := Names(match)
	last := len(names) - 1
	if last < 1 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:last], ", ") + " " + conjunction + " " + names[last]
}
