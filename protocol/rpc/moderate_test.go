package rpc_test

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestModerationsAreChecked(t *testing.T) {
	for _, c := range []struct {
		m    *rpc.Moderate
		want string // in the error; empty: none
	}{
		{&rpc.Moderate{Action: "retract", Seq: 1, Reason: strings.Repeat("r", protocol.MaxReason)}, ""},
		{&rpc.Moderate{Action: "mute", User: "ann", DurationMs: uint64(protocol.MaxSanction.Milliseconds())}, ""},
		{&rpc.Moderate{Action: "unban", User: "ann"}, ""},
		{&rpc.Moderate{Action: "slow", DurationMs: rpc.MaxSlowMode}, ""},
		{&rpc.Moderate{Action: "slow"}, ""},
		{&rpc.Moderate{Action: "approve", Seq: 1}, "approve needs the id of an item"},
		{&rpc.Moderate{Action: "hold"}, `action "hold": use one of [retract mute unmute ban unban slow purge approve deny clear]`},
		{&rpc.Moderate{Action: "purge", User: "ann", Seq: 4}, ""},
		{&rpc.Moderate{Action: "purge"}, `user "": a user id`},
		{&rpc.Moderate{Action: "ban", User: "ann", Purge: true}, ""},
		{&rpc.Moderate{Action: "mute", User: "ann", Purge: true}, ""},
		{&rpc.Moderate{Action: "unmute", User: "ann", Purge: true}, "use the action purge"},
		{&rpc.Moderate{Action: "clear"}, ""},
		{&rpc.Moderate{Room: "mod:lobby", Action: "clear"}, "cannot be cleared"},
		{&rpc.Moderate{Room: "mod:lobby", Action: "ban", User: "ann"}, "give the name of the room"},
		{&rpc.Moderate{Room: "mod:lobby", Action: "mute_at_least", User: "ann"}, "give the name of the room"},
		{&rpc.Moderate{Room: "mod:lobby", Action: "slow", DurationMs: 5000}, "give the name of the room"},
		{&rpc.Moderate{Room: "mod:lobby", Action: "unban", User: "ann"}, ""},
		{&rpc.Moderate{Room: "mod:lobby", Action: "slow"}, ""},
		{&rpc.Moderate{Room: "mod:*", Action: "ban", User: "ann"}, ""},
		{&rpc.Moderate{Room: "live:*", Action: "clear"}, "name one room"},
		{&rpc.Moderate{Action: "retract"}, "retract needs the seq of a message"},
		{&rpc.Moderate{Action: "retract", Seq: 1 << 53}, "retract needs the seq"},
		{&rpc.Moderate{Action: "mute"}, `user "": a user id`},
		{&rpc.Moderate{Action: "ban", User: "a b"}, `user "a b": a user id`},
		{&rpc.Moderate{Action: "ban", User: "ann", DurationMs: uint64(protocol.MaxSanction.Milliseconds()) + 1}, "until it is lifted"},
		{&rpc.Moderate{Action: "slow", DurationMs: rpc.MaxSlowMode + 1}, "the limit is 86400000"},
		{&rpc.Moderate{Action: "mute", User: "ann", Reason: strings.Repeat("r", protocol.MaxReason+1)}, "257 bytes; the limit is 256"},
		{&rpc.Moderate{Action: "mute", User: "ann", Reason: "\xff"}, "valid UTF-8"},
		{&rpc.Moderate{Room: "a/b", Action: "slow"}, "room"},
	} {
		if c.m.Room == "" {
			c.m.Room = "lobby"
		}
		err := rpc.CheckModerate(c.m)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v: got %v, want %q", c.m, err, c.want)
		}
	}
}

// The table cannot import the constants for names and levels, so this test ties it to them.
func TestActionTableMatchesConstants(t *testing.T) {
	for level, names := range map[uint32][]string{
		1:              {protocol.Retract, protocol.Mute, protocol.Unmute, protocol.Ban, protocol.Unban, protocol.Slow, rpc.ActionOut},
		rpc.LevelPurge: {protocol.Purge},
		rpc.LevelSettings: {
			protocol.Approve, protocol.Deny, protocol.Report, rpc.ActionConfigure, rpc.ActionHold, rpc.ActionRetractOwn, rpc.ActionNote,
		},
		rpc.LevelDeleteRoom: {rpc.ActionDeleteRoom},
		rpc.LevelClear:      {protocol.Clear},
	} {
		for _, name := range names {
			members := name == protocol.Report || name == rpc.ActionHold || name == rpc.ActionRetractOwn
			if a, _ := rpc.ActionOf(name); a.Level != level || a.Members != members {
				t.Errorf("%s: got %+v, want level %d and members %t", name, a, level, members)
			}
		}
	}
}

func TestInternalActionsAreRejected(t *testing.T) {
	for _, name := range []string{rpc.ActionOut, rpc.ActionHold, rpc.ActionRetractOwn, rpc.ActionNote, rpc.ActionDeleteRoom} {
		if err := protocol.CheckModerate(name, "", 0, 0, ""); err == nil || !strings.Contains(err.Error(), "the action must be") {
			t.Errorf("%s from a client: got %v", name, err)
		}
		if rpc.CheckModerate(&rpc.Moderate{Room: "lobby", Action: name, User: "ann", Seq: 1, Item: 1}) == nil {
			t.Errorf("%s from an operator was accepted", name)
		}
	}
}
