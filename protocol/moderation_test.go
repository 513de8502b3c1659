package protocol_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
)

func TestFeedsAreRoomsOfTheirOwn(t *testing.T) {
	seen := map[string]string{}
	for _, room := range []string{"lobby", "群聊", strings.Repeat("a", 124), strings.Repeat("a", 125), strings.Repeat("a", 128), strings.Repeat("日", 42)} {
		feed := protocol.FeedRoom(room)
		if _, err := protocol.CanonicalRoom(feed); err != nil {
			t.Errorf("the moderation feed of %s: %v", room, err)
		}
		if other := seen[feed]; other != "" {
			t.Errorf("%s is the moderation feed of %s and %s", feed, room, other)
		}
		seen[feed] = room
		if !protocol.IsFeed(feed) || protocol.IsFeed(room) {
			t.Errorf("IsFeed does not distinguish %s from its moderation feed %s", room, feed)
		}
		if of, ok := protocol.FeedOf(feed); ok != (len(room) <= 124) || ok && of != room {
			t.Errorf("%s is the moderation feed of %q, %v; want %s", feed, of, ok, room)
		}
	}
	if _, ok := protocol.FeedOf("lobby"); ok {
		t.Error("FeedOf accepted lobby, which is not a moderation feed")
	}
}

func TestModeratorsActions(t *testing.T) {
	ms := uint64(protocol.MaxSanction.Milliseconds())
	for why, c := range map[string]struct {
		action, user string
		seq, ms      uint64
		reason       string
		good         bool
	}{
		"retract":                  {protocol.Retract, "", 4, 0, "off topic", true},
		"retract nothing":          {protocol.Retract, "", 0, 0, "", false},
		"retract beyond 2^53":      {protocol.Retract, "", protocol.MaxSeq + 1, 0, "", false},
		"retract for a while":      {protocol.Retract, "", 4, 1000, "", false},
		"retract a user":           {protocol.Retract, "ann", 4, 0, "", false},
		"mute":                     {protocol.Mute, "ann", 0, ms, "spam", true},
		"mute for ever":            {protocol.Mute, "ann", 0, 0, "", true},
		"mute for eleven years":    {protocol.Mute, "ann", 0, ms + 1, "", false},
		"mute without a user":      {protocol.Mute, "", 0, 0, "", false},
		"mute an invalid user id":  {protocol.Mute, "a b", 0, 0, "", false},
		"mute a message":           {protocol.Mute, "ann", 4, 0, "", false},
		"ban":                      {protocol.Ban, "ann", 0, 60_000, "", true},
		"unban for a while":        {protocol.Unban, "ann", 0, 1, "", false},
		"slow":                     {protocol.Slow, "", 0, 5000, "", true},
		"slow for two days":        {protocol.Slow, "", 0, 48 * 60 * 60 * 1000, "", false},
		"approve":                  {protocol.Approve, "", 9, 0, "", true},
		"a reason above the limit": {protocol.Mute, "ann", 0, 0, strings.Repeat("r", protocol.MaxReason+1), false},
		"purge":                    {protocol.Purge, "ann", 0, 0, "spam", true},
		"purge with a message":     {protocol.Purge, "ann", 4, 0, "", true},
		"purge nobody":             {protocol.Purge, "", 4, 0, "", false},
		"purge for a while":        {protocol.Purge, "ann", 0, 1, "", false},
		"an unknown action":        {"dance", "", 0, 0, "", false},
		"no action":                {"", "", 0, 0, "", false},
		"mute in another spelling": {"Mute", "ann", 0, 0, "", false},
	} {
		err := protocol.CheckModerate(c.action, c.user, c.seq, c.ms, c.reason)
		if c.good && err != nil || !c.good && !errors.Is(err, &protocol.Error{Code: protocol.BadArgument}) {
			t.Errorf("%s: %v", why, err)
		}
	}
}

func TestCheckModerationWithAPurge(t *testing.T) {
	for why, c := range map[string]struct {
		action, user string
		seq, ms      uint64
		good         bool
	}{
		"ban":                   {protocol.Ban, "eve", 0, 60_000, true},
		"ban with a message":    {protocol.Ban, "eve", 4, 0, true},
		"ban nobody":            {protocol.Ban, "", 0, 0, false},
		"ban for eleven years":  {protocol.Ban, "eve", 0, uint64(protocol.MaxSanction.Milliseconds()) + 1, false},
		"ban with a bad number": {protocol.Ban, "eve", protocol.MaxSeq + 1, 0, false},
		"mute":                  {protocol.Mute, "eve", 4, 60_000, true},
		"unban":                 {protocol.Unban, "eve", 0, 0, false},
	} {
		err := protocol.CheckModeration(c.action, c.user, true, c.seq, c.ms, "")
		if c.good && err != nil || !c.good && !errors.Is(err, &protocol.Error{Code: protocol.BadArgument}) {
			t.Errorf("%s: %v", why, err)
		}
	}
	if protocol.CheckModeration(protocol.Ban, "eve", false, 4, 0, "") == nil {
		t.Error("a ban without a purge takes a message")
	}
}
