package rooms

import (
	"cmp"
	"context"
	"log/slog"
	"net"
	"path"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/edge-node/hub"
	"github.com/barrage-im/barrage/edge-node/upstream"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

const lobby = "lobby"

// A fixture is a Service with an in-memory core. The room lobby has one message.
type fixture struct {
	Backend
	t    *testing.T
	core *coretest.Core

	scripted sync.Map // by the name of a method of core: the response or error that replaces its own
}

// withService runs a subtest with a new fixture, in a synctest bubble.
func withService(t *testing.T, name string, test func(*fixture)) {
	t.Helper()
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(newFixture(t)) })
	})
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{t: t, core: coretest.New()}
	f.core.Append(lobby, "hello")
	log := slog.New(slog.DiscardHandler)

	listener := bufconn.Listen(1 << 16)
	server := grpc.NewServer(grpc.UnaryInterceptor(f.intercept))
	rpc.RegisterCoreServer(server, f.core)
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)

	dial := func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }
	client, err := upstream.Start(upstream.Config{Nodes: []string{"127.0.0.1:1"}, Edge: "edge", Region: "eu", Dial: dial}, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)

	tails, err := hub.New(hub.Config{}, client, log, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tails.Close)

	f.svc, err = New(Limits{}, Options{Core: client, Hub: tails, Log: log})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.svc.Close)

	// coretest lacks these methods.
	f.respond("ReadTrack", &rpc.TrackPage{})
	f.respond("ReadSanctions", &rpc.SanctionsResponse{})
	f.respond("DeleteRoom", &rpc.DeleteRoomResponse{})
	f.respond("EraseUser", &rpc.EraseUserResponse{})

	await.True(t, "the connection to core", client.Connected)
	return f
}

func (f *fixture) intercept(ctx context.Context, req any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
	scripted, _ := f.scripted.Load(path.Base(info.FullMethod))
	switch response := scripted.(type) {
	case nil:
		return handle(ctx, req)
	case error:
		return nil, response
	case func() any:
		return response(), nil
	default:
		return response, nil
	}
}

// respond makes a method of core return a message, an error, or the result of a func() any.
func (f *fixture) respond(method string, response any) { f.scripted.Store(method, response) }

var errCoreDown = status.Error(codes.Unavailable, "core is down")

func (f *fixture) setPolicy(change func(*rpc.Policy)) {
	f.core.Policy(change)
	synctest.Wait()
}

func (f *fixture) setLevel(level uint32) {
	f.core.Level(level)
	synctest.Wait()
}

// sanction mutes or bans a user in the lobby, as an operator.
func (f *fixture) sanction(action, user string) {
	f.core.Moderate(&rpc.Moderate{Room: lobby, Action: action, User: user, Rank: uint32(rpc.Rank_OPERATOR)})
}

// configure changes the lobby's settings, as an operator.
func (f *fixture) configure(settings *wire.Settings) {
	change := &wire.Configure{Room: lobby, Set: settings}
	f.core.Moderate(&rpc.Moderate{Room: lobby, Action: rpc.ActionConfigure, Configure: change, Rank: uint32(rpc.Rank_OPERATOR)})
}

// send publishes one message. Its room, key and text have defaults.
func (f *fixture) send(claims *auth.Claims, p Post) Outcome {
	p.Room = cmp.Or(p.Room, lobby)
	if p.Key == nil {
		p.Key = []byte("key")
	}
	if p.Text == nil {
		p.Text = []byte("text")
	}
	return f.Post(f.t.Context(), claims, []Post{p})[0]
}

func (f *fixture) moderate(claims *auth.Claims, m *wire.Moderate) *protocol.Error {
	m.Room = cmp.Or(m.GetRoom(), lobby)
	return errorOf(f.Moderate(f.t.Context(), claims, m))
}

func (f *fixture) wantCode(err *protocol.Error, want protocol.Code) {
	f.t.Helper()
	got := protocol.OK
	if err != nil {
		got = err.Code
	}
	if got != want {
		f.t.Errorf("got %s (%v), want %s", got.Name(), err, want.Name())
	}
}

// wantPublished checks what the lobby has after its first message.
func (f *fixture) wantPublished(want ...string) {
	f.t.Helper()
	if got := f.core.Texts(lobby)[1:]; !slices.Equal(got, want) {
		f.t.Errorf("the room has %q, want %q", got, want)
	}
}

func errorOf[T any](_ T, err *protocol.Error) *protocol.Error { return err }

// annWith returns the claims of the user ann, with verbs in all rooms.
func annWith(verbs ...string) *auth.Claims {
	return &auth.Claims{User: "ann", Rooms: []token.Grant{{Pattern: "*", Verbs: verbs}}}
}

func member() *auth.Claims { return annWith(token.Join, token.Publish, token.History, token.Members) }

func moderator() *auth.Claims {
	claims := member()
	claims.Rooms[0].Role = protocol.RoleModerator
	return claims
}

func backEnd() *auth.Claims {
	claims := annWith(token.Publish, token.Speak, token.History, token.Moderate, token.Manage, token.DeleteRoom)
	claims.Service = true
	return claims
}
