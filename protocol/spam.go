package protocol

import (
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

// The spam rules: SpamRule.rule of the schema.
const (
	RuleRepeats   = "repeats" // one user sends the same text again
	RuleCrowd     = "crowd"   // many users send the same text
	RuleLinks     = "links"
	RuleCapitals  = "capitals"
	RuleEmoji     = "emoji"
	RuleMarks     = "marks" // combining marks
	RuleLines     = "lines"
	RuleMentions  = "mentions"
	RuleInvisible = "invisible"
	RuleHits      = "hits" // a user whose messages are stopped again and again is muted
)

// RuleWords is reported in place of a spam rule when a message matches the blocked words in a room's settings.
const RuleWords = "words"

// Limits of a spam rule.
const (
	MaxSpamLimit  = 10_000
	MaxSpamWindow = 10 * time.Minute // edges remember texts for this long
	MaxSpamHosts  = 50
	maxHost       = 100 // bytes
)

// SpamRuleNames lists the spam rules.
func SpamRuleNames() []string {
	return []string{RuleRepeats, RuleCrowd, RuleLinks, RuleCapitals, RuleEmoji, RuleMarks, RuleLines, RuleMentions, RuleInvisible, RuleHits}
}

// CheckSpamRules checks the rules in a field of a policy or of settings. An error is BadArgument.
func CheckSpamRules(field string, rules []*wire.SpamRule) error {
	for i, r := range rules {
		name := r.GetRule()
		if !slices.Contains(SpamRuleNames(), name) {
			return Errorf(BadArgument, "%s: there is no rule %.40q; use one of %s", field, name, strings.Join(SpamRuleNames(), ", "))
		}
		if slices.ContainsFunc(rules[:i], func(o *wire.SpamRule) bool { return o.GetRule() == name }) {
			return Errorf(BadArgument, "%s: the rule %s is listed twice", field, name)
		}
		if err := checkSpamRule(field+": rule "+name, r); err != nil {
			return err
		}
	}
	return nil
}

func checkSpamRule(where string, r *wire.SpamRule) error {
	name := r.GetRule()
	action := r.GetAction()
	switch countsMessages := name == RuleRepeats || name == RuleCrowd || name == RuleHits; {
	case name == RuleHits && action != "" && action != "pass":
		return Errorf(BadArgument, "%s mutes the user, and takes no action but pass, which switches it off", where)
	case !slices.Contains([]string{"", "pass", "flag", "mask", "shadow", "hold", "block"}, action):
		return Errorf(BadArgument, "%s: action %.40q: use pass, flag, mask, shadow, hold or block", where, action)
	case r.GetLimit() > MaxSpamLimit:
		return Errorf(BadArgument, "%s: limit must be at most %d", where, MaxSpamLimit)
	case r.Limit != nil && r.GetLimit() == 0 && (name == RuleRepeats || name == RuleCrowd || name == RuleLines):
		return Errorf(BadArgument, "%s: a limit of 0 would stop every message; use at least 1, or leave it out for the default", where)
	case r.GetWindowMs() != 0 && !countsMessages:
		return Errorf(BadArgument, "%s looks at one message, and takes no window_ms", where)
	case int64(r.GetWindowMs()) > MaxSpamWindow.Milliseconds():
		return Errorf(BadArgument, "%s: window_ms must be at most %d", where, MaxSpamWindow.Milliseconds())
	case r.GetMuteMs() != 0 && name != RuleHits:
		return Errorf(BadArgument, "%s takes no mute_ms; the rule hits mutes users", where)
	case r.GetMuteMs() > uint64(MaxSanction.Milliseconds()):
		return Errorf(BadArgument, "%s: mute_ms must be at most %d", where, MaxSanction.Milliseconds())
	case len(r.GetAllow()) > 0 && name != RuleLinks:
		return Errorf(BadArgument, "%s takes no allow; that is for the rule links", where)
	}
	return checkList(where+": allow", r.GetAllow(), MaxSpamHosts, checkHost)
}

func checkHost(host string) error {
	if checkName(host, maxHost, "-.", "") != "" || !strings.Contains(strings.TrimRight(host, "."), ".") {
		return Errorf(BadArgument, "give only a host, such as example.com, without https://, a path or *; its subdomains are allowed too")
	}
	return nil
}
