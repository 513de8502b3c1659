package rooms

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/edge-node/admission"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// An operation is a request that needs a right.
type operation struct {
	caller func() *auth.Claims // the weakest one that may do it
	method string              // of core; empty: the request goes through a lane
	checks check
	run    func(f *fixture, c *auth.Claims, room string) *protocol.Error
}

// A check is something besides the token that can refuse an operation.
type check uint8

const (
	checksName check = 1 << iota
	checksBan
	checksAdmission
	checksRate
)

var operations = map[string]operation{
	"history": {
		caller: member, method: "ReadHistory", checks: checksName | checksBan | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.History(f.t.Context(), c, &wire.History{Room: room}))
		},
	},
	"members": {
		caller: member, method: "ListMembers", checks: checksName | checksBan | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.Members(f.t.Context(), c, &wire.Members{Room: room}))
		},
	},
	"look": {
		caller: member, method: "LookAtRooms", checks: checksName | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			rooms, err := f.LookAtRooms(f.t.Context(), c, []string{room})
			if err != nil || rooms[0].GetCode() == 0 {
				return err
			}
			return &protocol.Error{Code: protocol.Code(rooms[0].GetCode())}
		},
	},
	"read settings": {
		caller: member, method: "ReadSettings", checks: checksName | checksBan | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.Configure(f.t.Context(), c, &wire.Configure{Room: room}))
		},
	},
	"read track": {
		caller: member, method: "ReadTrack", checks: checksName | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return f.MayReadTrack(f.t.Context(), c, room)
		},
	},
	"own comments": {
		caller: member, method: "ReadTrack", checks: checksName | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.ReadOwnComments(f.t.Context(), c, &rpc.TrackRequest{Room: room}))
		},
	},
	"publish": {
		caller: member, checks: checksName | checksBan | checksAdmission,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return f.send(c, Post{Room: room}).Err
		},
	},
	"report": {
		caller: member, method: "ModerateRoom", checks: checksName | checksBan | checksAdmission | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return f.moderate(c, &wire.Moderate{Room: room, Action: protocol.Report, Seq: 1})
		},
	},
	"mute": {
		caller: moderator, checks: checksName | checksBan | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return f.moderate(c, &wire.Moderate{Room: room, Action: protocol.Mute, User: "eve"})
		},
	},
	"configure": {
		caller: moderator, method: "ModerateRoom", checks: checksName | checksBan | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.Configure(f.t.Context(), c, &wire.Configure{Room: room, Clear: []string{"writers"}}))
		},
	},
	"review": {
		caller: moderator, method: "ReadReview", checks: checksName | checksBan | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.Review(f.t.Context(), c, &wire.Review{Room: room}))
		},
	},
	"sanctions": {
		caller: moderator, method: "ReadSanctions", checks: checksName | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.Sanctions(f.t.Context(), c, &wire.Sanctions{Room: room}))
		},
	},
	"take out": {
		caller: backEnd, checks: checksName | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.TakeOut(f.t.Context(), c, room, "eve", ""))
		},
	},
	"delete": {
		caller: backEnd, method: "DeleteRoom", checks: checksName | checksRate,
		run: func(f *fixture, c *auth.Claims, room string) *protocol.Error {
			return errorOf(f.DeleteRoom(f.t.Context(), c, room, ""))
		},
	},
	"disconnect": {
		caller: backEnd, method: "Disconnect", checks: checksRate,
		run: func(f *fixture, c *auth.Claims, _ string) *protocol.Error {
			return f.Disconnect(f.t.Context(), c, &Disconnect{User: "eve"})
		},
	},
	"erase": {
		caller: backEnd, method: "EraseUser", checks: checksRate,
		run: func(f *fixture, c *auth.Claims, _ string) *protocol.Error {
			scope, err := f.UserIn(c, "eve", "")
			if err != nil {
				return err
			}
			_, _, err = scope.Erase(f.t.Context(), "", "")
			return err
		},
	},
}

// forOperations runs a test for each operation that makes the given checks. The operation would succeed.
func forOperations(t *testing.T, checks check, test func(*fixture, operation)) {
	for name, op := range operations {
		if op.checks&checks != checks {
			continue
		}
		withService(t, name, func(f *fixture) { test(f, op) })
	}
}

func TestOperationsNeedTheirRight(t *testing.T) {
	forOperations(t, 0, func(f *fixture, op operation) {
		f.wantCode(op.run(f, annWith(), lobby), protocol.Forbidden)

		otherIssuer := op.caller()
		otherIssuer.Prefix = "other:"
		f.wantCode(op.run(f, otherIssuer, lobby), protocol.Forbidden)

		// Only the room's settings, which the edge has to load, show that a member is no moderator.
		if op.caller().May(token.Moderate, lobby) {
			f.wantCode(op.run(f, member(), lobby), protocol.Forbidden)
		}

		f.wantCode(op.run(f, op.caller(), lobby), protocol.OK)
	})
}

func TestOperationsRefuseBadRoomNames(t *testing.T) {
	forOperations(t, checksName, func(f *fixture, op operation) {
		f.wantCode(op.run(f, op.caller(), "lobby\x00"), protocol.BadRoom)
	})
}

func TestOperationsRefuseBannedUsers(t *testing.T) {
	forOperations(t, checksBan, func(f *fixture, op operation) {
		f.sanction(protocol.Ban, "ann")
		f.wantCode(op.run(f, op.caller(), lobby), protocol.Banned)
	})
}

func TestOperationsNeedAdmission(t *testing.T) {
	forOperations(t, checksAdmission, func(f *fixture, op operation) {
		f.setPolicy(func(p *rpc.Policy) { p.Admission = admission.Closed }) // and this edge has no check
		f.wantCode(op.run(f, op.caller(), lobby), protocol.Unavailable)
	})
}

func TestOperationsAreRateLimited(t *testing.T) {
	forOperations(t, checksRate, func(f *fixture, op operation) {
		f.svc.rates = newRates(Limits{ReadRate: 1, ReadBurst: 1, ServiceRate: 1, ServiceBurst: 1})
		f.wantCode(op.run(f, op.caller(), lobby), protocol.OK)
		f.wantCode(op.run(f, op.caller(), lobby), protocol.RateLimited)
	})
}

// A missing response has the code 0, which means OK.
func TestOperationsFailWithoutResponseFromCore(t *testing.T) {
	forOperations(t, checksRate, func(f *fixture, op operation) {
		if op.method == "" {
			f.core.Silence(true)
		} else {
			f.respond(op.method, errCoreDown)
		}

		if err := op.run(f, op.caller(), lobby); err == nil || !err.Code.Temporary() {
			f.t.Errorf("got %v, want a temporary error", err)
		}
	})
}

func TestOperationsPassOnRefusalsOfCore(t *testing.T) {
	const diskFull = uint32(protocol.DiskFull)
	ban := &rpc.Sanction{Action: protocol.Ban, Rank: uint32(rpc.Rank_OPERATOR)}

	for _, tc := range []struct {
		operation string
		response  any
		want      protocol.Code
	}{
		{"history", &rpc.HistoryPage{Records: []byte("x"), Crc: protocol.CRC([]byte("x"))}, protocol.Corrupt},
		{"members", &rpc.MembersResponse{Code: uint32(protocol.Banned)}, protocol.Banned},
		{"look", &rpc.LookAtRoomsResponse{Rooms: []*rpc.RoomGlance{{Ban: ban}}}, protocol.Banned},
		{"read track", &rpc.TrackPage{Ban: ban}, protocol.Banned},
		{"read track", &rpc.TrackPage{Code: uint32(protocol.Corrupt)}, protocol.Corrupt},
		{"sanctions", &rpc.SanctionsResponse{Refusal: &rpc.Refusal{Ban: ban}}, protocol.Banned},
		{"delete", &rpc.DeleteRoomResponse{Code: diskFull}, protocol.DiskFull},
		{"disconnect", &rpc.ControlResult{Code: diskFull}, protocol.DiskFull},
		{"erase", &rpc.EraseUserResponse{Code: diskFull}, protocol.DiskFull},

		// An older core node does not know the method, or does not allow it to edges.
		{"review", status.Error(codes.Unimplemented, ""), protocol.Unsupported},
		{"review", status.Error(codes.PermissionDenied, ""), protocol.Unsupported},
	} {
		withService(t, tc.operation, func(f *fixture) {
			op := operations[tc.operation]
			f.respond(op.method, tc.response)
			f.wantCode(op.run(f, op.caller(), lobby), tc.want)
		})
	}
}

// An older core node would ignore the fields that limit these requests.
func TestOperationsWaitForTheirLevel(t *testing.T) {
	for _, tc := range []struct {
		operation string
		level     uint32
		want      protocol.Code
	}{
		{"configure", rpc.LevelSettings, protocol.Unsupported},
		{"delete", rpc.LevelDeleteRoom, protocol.Unsupported},
		{"erase", rpc.LevelModeration, protocol.Unsupported},
		{"own comments", rpc.LevelOwnComments, protocol.NotFound},
	} {
		withService(t, tc.operation, func(f *fixture) {
			op := operations[tc.operation]
			f.setLevel(tc.level - 1)
			f.wantCode(op.run(f, op.caller(), lobby), tc.want)
		})
	}
}

func TestModerationFeedIsOnlyForCurrentModerators(t *testing.T) {
	feed := protocol.FeedRoom(lobby)
	join := func(f *fixture, c *auth.Claims, _ string) *protocol.Error {
		return (&FeedAuthoriser{svc: f.svc, room: lobby}).check(f.t.Context(), c)
	}

	for name, op := range map[string]operation{"history": operations["history"], "look": operations["look"], "join": {run: join}} {
		withService(t, name, func(f *fixture) {
			f.core.Append(feed, "held text")
			f.wantCode(op.run(f, member(), feed), protocol.Forbidden)

			f.configure(&wire.Settings{Moderators: []string{"ann"}})
			f.wantCode(op.run(f, member(), feed), protocol.OK)

			f.sanction(protocol.Ban, "ann")
			f.wantCode(op.run(f, member(), feed), protocol.Banned)

			// Without core, neither a ban nor a dismissal can be ruled out.
			for _, method := range []string{"ListMembers", "ReadSettings"} {
				f.respond(method, errCoreDown)
				f.wantCode(op.run(f, member(), feed), protocol.Unavailable)
			}
		})
	}
}

// A feedReader reports the calls of its authoriser.
type feedReader chan string

func (r feedReader) Enter(*protocol.Error) { r <- "enter" }
func (r feedReader) Expel(*protocol.Error) { r <- "expel" }
func (r feedReader) Refresh()              { r <- "refresh" }
func (feedReader) Present() bool           { return true }

func TestFeedAuthoriserNoticesLossOfAccess(t *testing.T) {
	for want, revoke := range map[string]func(*fixture){
		"expel":   func(f *fixture) { f.sanction(protocol.Ban, "ann") },
		"refresh": func(f *fixture) { f.configure(&wire.Settings{Moderators: []string{"bob"}}) },
	} {
		withService(t, want, func(f *fixture) {
			f.configure(&wire.Settings{Moderators: []string{"ann"}})
			reader := make(feedReader, 10)
			(&FeedAuthoriser{svc: f.svc, room: lobby}).Start(request{member()}, reader)
			<-reader

			revoke(f)

			select {
			case got := <-reader:
				if got != want {
					f.t.Errorf("the authoriser called %s, want %s", got, want)
				}
			case <-time.After(2 * banCheckEvery):
				f.t.Error("the reader stays in the feed")
			}
		})
	}
}

func TestReadsWithholdPrivateData(t *testing.T) {
	withService(t, "members, after the right was lost during the read", func(f *fixture) {
		f.setPolicy(func(p *rpc.Policy) { p.Verbs = []string{token.Members} })
		f.respond("ListMembers", func() any {
			f.setPolicy(func(p *rpc.Policy) { p.Verbs = nil })
			return &rpc.MembersResponse{}
		})

		f.wantCode(operations["members"].run(f, annWith(), lobby), protocol.Forbidden)
	})

	withService(t, "the settings that are for moderators", func(f *fixture) {
		f.configure(&wire.Settings{Words: []string{"secret"}})

		for claims, want := range map[*auth.Claims]int{member(): 0, moderator(): 1} {
			reply, err := f.Configure(f.t.Context(), claims, &wire.Configure{Room: lobby})
			f.wantCode(err, protocol.OK)
			if got := reply.GetSettings().GetWords(); len(got) != want {
				f.t.Errorf("%v sees the words %q, want %d of them", claims.Rooms, got, want)
			}
		}
	})

	withService(t, "a track that is not public", func(f *fixture) {
		f.wantCode(errorOf(f.Track(lobby)), protocol.BadArgument)

		for track, want := range map[string]bool{rpc.TrackOn: false, rpc.TrackPublic: true} {
			f.setPolicy(func(p *rpc.Policy) { p.Track = track })
			if got, _ := f.Track(lobby); got != want {
				f.t.Errorf("track %s: public is %t, want %t", track, got, want)
			}
			f.wantCode(errorOf(f.Track(protocol.FeedRoom(lobby))), protocol.BadArgument)
			f.wantCode(errorOf(f.Track("lobby\x00")), protocol.BadRoom)
		}
	})
}

// A request has no connection, so the check for connecting applies to each one.
func TestRequestsNeedAdmissionToConnect(t *testing.T) {
	application := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"allow":false}`)
	}))
	defer application.Close()

	cfg := admission.Default()
	cfg.Deadline = time.Minute
	cfg.Address = application.URL
	cfg.Secret = filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(cfg.Secret, []byte("whsec_"+strings.Repeat("abcd", 8)), 0o600); err != nil {
		t.Fatal(err)
	}

	f := newFixture(t) // outside a bubble, because the check uses a socket
	check, err := admission.New(cfg, "eu", nil, f.svc.log, prometheus.NewRegistry())
	if err != nil {
		t.Fatal(err)
	}
	defer check.Close()
	f.svc.admission = check

	for name, op := range operations {
		want := protocol.Forbidden
		if op.caller().Service { // it is the application itself
			want = protocol.OK
		}
		t.Log(name)
		f.wantCode(op.run(f, op.caller(), lobby), want)
	}

	// An empty list of rooms leaves no room to refuse.
	f.wantCode(errorOf(f.LookAtRooms(t.Context(), member(), nil)), protocol.Forbidden)
}

func TestModeratorsDoNotLearnTheNamesOfOperators(t *testing.T) {
	withService(t, "in the list of sanctions", func(f *fixture) {
		for rank, want := range map[rpc.Rank]string{rpc.Rank_MODERATOR: "bob", rpc.Rank_OPERATOR: ""} {
			sanctions := []*rpc.Sanction{{User: "eve", Actor: "bob", Rank: uint32(rank)}}
			f.respond("ReadSanctions", &rpc.SanctionsResponse{Page: &rpc.Moderation{Sanctions: sanctions}})

			page, err := f.Sanctions(f.t.Context(), moderator(), &wire.Sanctions{Room: lobby})

			f.wantCode(err, protocol.OK)
			if got := page.GetSanctions()[0].GetBy(); got != want {
				f.t.Errorf("a sanction of rank %s is by %q, want %q", rank, got, want)
			}
		}
	})
}

func TestWrongPagesAreNotUsed(t *testing.T) {
	pageWith := func(seq uint64, text string) *rpc.HistoryPage {
		record := protocol.AppendRecord(nil, seq, 1, protocol.AppendBody(nil, "eve", "", protocol.KindHeld, text, []byte(`{"room":"lobby","key":"k"}`)))
		return &rpc.HistoryPage{Start: seq, Count: 1, Records: record, Crc: protocol.CRC(record)}
	}

	withService(t, "a message that cannot be decoded", func(f *fixture) {
		f.respond("ReadHistory", pageWith(1, "\xff"))

		f.wantCode(operations["history"].run(f, moderator(), lobby), protocol.Corrupt)
		f.wantCode(errorOf(f.CommentTexts(f.t.Context(), lobby, []uint64{1})), protocol.Corrupt)
	})

	withService(t, "another message than the requested one", func(f *fixture) {
		f.respond("ReadHistory", pageWith(2, "text"))

		f.wantCode(f.moderate(moderator(), &wire.Moderate{Action: protocol.Approve, Seq: 1}), protocol.Corrupt)
		f.wantCode(errorOf(f.CommentTexts(f.t.Context(), lobby, []uint64{1})), protocol.Unavailable)
	})

	withService(t, "a page of another epoch", func(f *fixture) {
		for epoch, want := range map[string]protocol.Code{protocol.FormatEpoch(999): protocol.EpochChanged, "no epoch": protocol.BadArgument} {
			f.wantCode(errorOf(f.History(f.t.Context(), member(), &wire.History{Room: lobby, Epoch: epoch})), want)
		}
	})
}
