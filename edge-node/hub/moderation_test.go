package hub

import (
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func decided(list ...*rpc.Sanction) *rpc.ModerationState {
	return rpc.NewModerationState(&rpc.Moderation{Sanctions: list})
}

func roomWith(m *rpc.ModerationState) *Room {
	r := &Room{name: "r", hub: &Hub{core: &arena{}}}
	r.moderation.Store(m)
	return r
}

func TestSanctionsReachLowerRanks(t *testing.T) {
	m := decided(
		&rpc.Sanction{User: "ann", Action: protocol.Mute, Rank: 2, UntilMs: 1}, // the end has passed, but core decides when a sanction ends
		&rpc.Sanction{User: "bob", Action: protocol.Ban, Rank: 1},
	)
	for _, c := range []struct {
		action, user string
		rank         rpc.Rank
		under        bool
	}{
		{protocol.Ban, "ann", 0, false},
		{protocol.Mute, "ann", 0, true},
		{protocol.Mute, "ann", 1, true},
		{protocol.Mute, "ann", 2, false},
		{protocol.Ban, "bob", 0, true},
		{protocol.Ban, "bob", 1, false},
		{protocol.Mute, "bob", 0, false},
		{protocol.Ban, "zoe", 0, false},
	} {
		if got := roomWith(m).Sanction(c.action, c.user, c.rank); (got != nil) != c.under {
			t.Errorf("%s of %s with rank %v: %v", c.action, c.user, c.rank, got)
		}
	}
	if roomWith(nil).Sanction(protocol.Ban, "ann", 0) != nil {
		t.Error("found a sanction without any moderation")
	}
}

func TestChangesAreReportedOnce(t *testing.T) {
	mute := &rpc.Sanction{User: "ann", Action: protocol.Mute, Rank: 1}
	longer := &rpc.Sanction{User: "ann", Action: protocol.Mute, Rank: 1, UntilMs: 5}
	ban := &rpc.Sanction{User: "bob", Action: protocol.Ban, Rank: 1}
	for why, c := range map[string]struct {
		was, is *rpc.ModerationState
		want    map[string]string
	}{
		"nothing":  {decided(mute, ban), decided(mute, ban), nil},
		"given":    {nil, decided(mute, ban), map[string]string{"ann": "mute", "bob": "ban"}},
		"lifted":   {decided(mute, ban), nil, map[string]string{"ann": "unmute", "bob": "unban"}},
		"extended": {decided(mute), decided(longer), map[string]string{"ann": "mute"}},
	} {
		got := roomWith(c.is).changesSince(c.was)
		if len(got) != len(c.want) {
			t.Errorf("%s: %v", why, got)
		}
		for user, action := range c.want {
			if len(got[user]) != 1 || got[user][0].action != action {
				t.Errorf("%s: %s gets %v, want %s", why, user, got[user], action)
			}
		}
	}
}
