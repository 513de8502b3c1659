package protocol_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestBadSettingsAreRefusedWithTheirCause(t *testing.T) {
	set := func(s *wire.Settings) *wire.Configure { return &wire.Configure{Set: s} }
	rules := func(list ...*wire.SpamRule) *wire.Configure { return set(&wire.Settings{Spam: list}) }
	for want, c := range map[string]*wire.Configure{
		"name it in clear":              set(&wire.Settings{Raid: false}),
		"give it as if_version":         set(&wire.Settings{Version: 1, Raid: true}),
		`no setting "pin"`:              {Clear: []string{"pin"}},
		"both set and cleared":          {Set: &wire.Settings{Raid: true}, Clear: []string{"raid"}},
		"use everybody, tags or":        set(&wire.Settings{Writers: "subscribers"}),
		"pinned needs the seq":          set(&wire.Settings{Pinned: &wire.Message{Text: "made up"}}),
		"the limit is 4096":             set(&wire.Settings{Data: make([]byte, protocol.MaxSettingsData+1)}),
		`moderators: "a b": a user id`:  set(&wire.Settings{Moderators: []string{"a b"}}),
		`"x" is listed twice`:           set(&wire.Settings{Words: []string{"x", "x"}}),
		"with a letter, a digit or an":  set(&wire.Settings{Words: []string{" * "}}),
		`no rule "caps"`:                rules(&wire.SpamRule{Rule: "caps"}),
		"the rule emoji is listed":      rules(&wire.SpamRule{Rule: "emoji"}, &wire.SpamRule{Rule: "emoji"}),
		"takes no window_ms":            rules(&wire.SpamRule{Rule: "emoji", WindowMs: 1}),
		"without https://, a path or *": rules(&wire.SpamRule{Rule: "links", Allow: []string{"https://example.com"}}),
	} {
		if err := protocol.CheckConfigure(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %q", c, err, want)
		}
	}
	good := set(&wire.Settings{Tags: []string{"sub:ann"}, Words: []string{"加微信", "free coins", "🍆"}, Spam: []*wire.SpamRule{{Rule: "links", Allow: []string{"bücher.example"}}}})
	if err := protocol.CheckConfigure(good); err != nil {
		t.Error(err)
	}
}
