package room

import (
	"strings"

	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// formerFlags are the flags that releases up to 0.4.0 accepted on every command of the group.
// A neutral value means the same as omitting the flag, and is never refused.
var formerFlags = []cli.FormerFlag{
	{Name: "for", Neutral: []string{"", "0", "0s"}},
	{Name: "from", Neutral: []string{"0"}},
	{Name: "limit"},
	{Name: "n"},
	{Name: "purge", Switch: true, Neutral: []string{"", "0", "false"}},
	{Name: "reason", Neutral: []string{""}},
	{Name: "room"},
}

// narrowingFlags are the former flags that a user would expect to limit an action to some time, messages
// or rooms. A destructive command must not ignore them, because it would then do more than was meant.
var narrowingFlags = []string{"for", "from", "limit", "n", "room"}

// refusedFlags has the commands of those releases, each with the former flags that it refuses.
// Do not add new commands.
var refusedFlags = map[string][]string{
	// These can delete many messages.
	"ban":        narrowingFlags,
	"delete":     narrowingFlags,
	"erase":      narrowingFlags,
	"policy set": narrowingFlags,
	"purge":      narrowingFlags,

	// These remove one message for good.
	"deny":    {"for", "room"},
	"retract": {"for", "room"},

	// These take a pattern, which --room seems to narrow.
	"mute":   {"room"},
	"unban":  {"for", "purge", "reason", "room"},
	"unmute": {"for", "purge", "reason", "room"},

	// These destroy nothing.
	"approve":        nil,
	"audit":          nil,
	"export":         nil,
	"history":        nil,
	"list":           nil,
	"policy diff":    nil,
	"policy history": nil,
	"policy show":    nil,
	"review":         nil,
	"sanctions":      nil,
	"settings":       nil,
	"show":           nil,
	"slow":           nil,
	"trace":          nil,
}

// refusedWithFlags has the commands that a newer flag makes destructive.
var refusedWithFlags = map[string]map[string][]string{
	"mute": {"purge": narrowingFlags},
}

func addFormerFlags(group *cli.Command) {
	prefix := cli.Path{group}.String() + " "
	for path := range group.All() {
		name := strings.TrimPrefix(path.String(), prefix)
		refused, released := refusedFlags[name]
		if released {
			path.Command().Former = formerFlags
			path.Command().Refused = refused
			path.Command().RefusedWith = refusedWithFlags[name]
		}
	}
}
