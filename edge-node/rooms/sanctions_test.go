package rooms

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestRoomCannotLiftSanctionOfPattern(t *testing.T) {
	for rank, want := range map[rpc.Rank]string{rpc.Rank_BACK_END: "the application has given", rpc.Rank_OPERATOR: "an operator has given"} {
		withService(t, rank.String(), func(f *fixture) {
			f.core.Sanction(&rpc.Sanction{Rooms: "*", User: "eve", Action: protocol.Ban, Rank: uint32(rank)})
			synctest.Wait()

			err := f.moderate(moderator(), &wire.Moderate{Action: protocol.Unban, User: "eve"})

			if err == nil || !strings.Contains(err.Message, want) {
				f.t.Errorf("got %v, want a refusal with %q", err, want)
			}
		})
	}
}

// Below rpc.LevelBackEnd, taking a user out is a short ban.
func TestTakeOutNeverShortensABan(t *testing.T) {
	for name, tc := range map[string]struct {
		members any
		want    protocol.Code
	}{
		"the user is banned":    {&rpc.MembersResponse{Code: uint32(protocol.Banned)}, protocol.OK},
		"core does not respond": {errCoreDown, protocol.Unavailable},
		"core cannot tell":      {&rpc.MembersResponse{Code: uint32(protocol.Unavailable)}, protocol.Unavailable},
	} {
		withService(t, name, func(f *fixture) {
			f.setLevel(rpc.LevelBackEnd - 1)
			f.respond("ListMembers", tc.members)

			f.wantCode(operations["take out"].run(f, backEnd(), lobby), tc.want)

			if sent := f.core.Moderated(); len(sent) > 0 {
				f.t.Errorf("core got %v, want no command", sent)
			}
		})
	}
}

func TestModerationStaysWithinItsLimits(t *testing.T) {
	withService(t, "higher ranks, which an older core does not compare", func(f *fixture) {
		f.setPolicy(func(p *rpc.Policy) { p.Owners = []string{"eve"} })
		f.setLevel(rpc.LevelBackEnd - 1)

		f.wantCode(f.moderate(moderator(), &wire.Moderate{Action: protocol.Purge, User: "eve"}), protocol.Forbidden)
		f.wantCode(f.moderate(backEnd(), &wire.Moderate{Action: protocol.Ban, User: "eve"}), protocol.Forbidden)

		if sent := f.core.Moderated(); len(sent) > 0 {
			f.t.Errorf("core got %v, want no command", sent)
		}
	})

	withService(t, "members retract only their own messages", func(f *fixture) {
		f.setPolicy(func(p *rpc.Policy) { p.RetractOwn = true })
		own := f.send(member(), Post{}).Seq

		f.wantCode(f.moderate(member(), &wire.Moderate{Action: protocol.Retract, Seq: 1}), protocol.Forbidden)
		f.wantCode(f.moderate(member(), &wire.Moderate{Action: protocol.Retract, Seq: own, Reason: "unchecked text"}), protocol.BadArgument)
		f.wantCode(f.moderate(member(), &wire.Moderate{Action: protocol.Retract, Seq: own}), protocol.OK)
	})

	withService(t, "users of another issuer", func(f *fixture) {
		confined := backEnd()
		confined.Prefix = "lob"
		appoint := &wire.Configure{Room: lobby, Set: &wire.Settings{Moderators: []string{"eve"}}}

		f.wantCode(errorOf(f.Configure(f.t.Context(), confined, appoint)), protocol.Forbidden)
		f.wantCode(f.moderate(confined, &wire.Moderate{Action: protocol.Ban, User: "eve"}), protocol.Forbidden)
	})

	withService(t, "the scope of an action on a user", func(f *fixture) {
		claims := backEnd()
		claims.Rooms = []token.Grant{{Pattern: "a*", Verbs: []string{token.Manage}}, {Pattern: "b*", Verbs: []string{token.Manage}}}

		f.wantCode(errorOf(f.UserIn(claims, "eve", "")), protocol.BadArgument) // one pattern would be left out
		f.wantCode(errorOf(f.UserIn(claims, "eve", "*")), protocol.Forbidden)
		f.wantCode(errorOf(f.UserIn(claims, "", "a*")), protocol.BadArgument)

		oneRoom, err := f.UserIn(claims, "eve", "a1")
		f.wantCode(err, protocol.OK)
		_, _, err = oneRoom.Sanction(f.t.Context(), protocol.Ban, 0, "")
		f.wantCode(err, protocol.BadArgument)
	})

	withService(t, "a setting that an older core would store unchecked", func(f *fixture) {
		f.setLevel(rpc.LevelDuration - 1)
		change := &wire.Configure{Room: lobby, Set: &wire.Settings{DurationMs: 1000}}

		f.wantCode(errorOf(f.Configure(f.t.Context(), backEnd(), change)), protocol.Unsupported)
	})
}

// Without a review queue, core sees an approval as a publish of the author. So the edge makes all checks.
func TestApprovalFromTheFeedIsChecked(t *testing.T) {
	const intact = `{"room":"lobby","key":"k"}`

	for name, tc := range map[string]struct {
		kind    string
		data    string
		members any // core's response about the moderator
		want    protocol.Code
	}{
		"a held message":      {protocol.KindHeld, intact, nil, protocol.OK},
		"a blocked message":   {kindBlocked, intact, nil, protocol.BadArgument},
		"another room":        {protocol.KindHeld, `{"room":"other","key":"k"}`, nil, protocol.BadArgument},
		"a truncated message": {protocol.KindHeld, `{"room":"lobby","key":"k","cut":true}`, nil, protocol.BadArgument},
		"unreadable data":     {protocol.KindHeld, `{"room":"lobby","key":"k","data":1}`, nil, protocol.BadArgument},
		"an unknown ban":      {protocol.KindHeld, intact, errCoreDown, protocol.Unavailable},
		"core cannot tell":    {protocol.KindHeld, intact, &rpc.MembersResponse{Code: uint32(protocol.Unavailable)}, protocol.Unavailable},
		"a banned moderator":  {protocol.KindHeld, intact, &rpc.MembersResponse{Code: uint32(protocol.Banned)}, protocol.Banned},
	} {
		withService(t, name, func(f *fixture) {
			f.setLevel(rpc.LevelSettings - 1)
			f.respond("ListMembers", tc.members)
			seq := f.core.Put(protocol.FeedRoom(lobby), protocol.RecordMark{}, "eve", tc.kind, "held text", []byte(tc.data))

			f.wantCode(f.moderate(moderator(), &wire.Moderate{Action: protocol.Approve, Seq: seq}), tc.want)

			if tc.want == protocol.OK {
				f.wantPublished("held text")
			} else {
				f.wantPublished()
			}
		})
	}
}

func TestBadCommandsDoNotReachCore(t *testing.T) {
	withService(t, "core would accept them", func(f *fixture) {
		f.respond("ModerateRoom", &rpc.ModerateResponse{})
		ctx := f.t.Context()
		longReason := strings.Repeat("x", 10_000)

		for name, err := range map[string]*protocol.Error{
			"a deletion":      errorOf(f.DeleteRoom(ctx, backEnd(), lobby, longReason)),
			"a disconnection": f.Disconnect(ctx, backEnd(), &Disconnect{User: "eve", Reason: longReason}),
			"a report":        f.moderate(member(), &wire.Moderate{Action: protocol.Report, Seq: 1, Reason: longReason}),
			"settings":        errorOf(f.Configure(ctx, backEnd(), &wire.Configure{Room: lobby, Set: &wire.Settings{Writers: "some"}})),
		} {
			if err == nil {
				f.t.Errorf("%s was accepted", name)
			}
		}
	})
}

func TestCommandCarriesTheLimitsOfItsSender(t *testing.T) {
	withService(t, "a report of a user who cannot publish", func(f *fixture) {
		reader := annWith(token.Join)
		command, err := f.svc.Moderate(request{reader}, &wire.Moderate{Room: lobby, Action: protocol.Report, Seq: 1})
		f.wantCode(err, protocol.OK)
		f.wantCode(errorOf(command.Run(f.t.Context())), protocol.OK)

		if !command.forCore.GetReadOnly() {
			f.t.Error("it counts like that of a writer")
		}
	})

	// Replicas of two versions would store different audit records.
	withService(t, "the application, once all replicas know that field", func(f *fixture) {
		for level, want := range map[uint32]string{rpc.LevelModeration - 1: "", rpc.LevelModeration: "app:"} {
			f.setLevel(level)
			if got := f.svc.application(&auth.Claims{Prefix: "app:"}); got != want {
				f.t.Errorf("level %d: got %q, want %q", level, got, want)
			}
		}
	})
}

func TestPurgeFailsIfItCannotReachTheFeed(t *testing.T) {
	withService(t, "core is lost after the first half", func(f *fixture) {
		command, err := f.svc.Moderate(request{moderator()}, &wire.Moderate{Room: lobby, Action: protocol.Purge, User: "eve"})
		f.wantCode(err, protocol.OK)
		f.svc.core.Close()
		time.Sleep(2 * time.Second)

		var result *rpc.Result
		command.purgeFeed(&rpc.Result{}, func(r *rpc.Result) { result = r })

		if result.GetCode() == 0 {
			f.t.Errorf("got %v, want a failure", result)
		}
		f.wantCode(errorOf(command.Run(f.t.Context())), protocol.Unavailable)
	})
}

// Deleting an account begins with such a ban, also during an upgrade.
func TestBanOfPatternThatKeepsALongerOneReachesCoreBelowItsLevel(t *testing.T) {
	withService(t, "core translates it", func(f *fixture) {
		f.setLevel(rpc.LevelModeration)
		f.respond("ModerateRoom", &rpc.ModerateResponse{})
		claims := backEnd()
		claims.Rooms = []token.Grant{{Pattern: "*", Verbs: []string{token.Manage}}}
		scope, err := f.UserIn(claims, "eve", "")
		f.wantCode(err, protocol.OK)

		_, _, err = scope.Sanction(f.t.Context(), protocol.BanAtLeast, 1000, "")

		f.wantCode(err, protocol.OK)
	})
}
