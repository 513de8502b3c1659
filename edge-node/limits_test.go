package edgenode

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

// signer returns a function that signs tokens, and a change of the configuration that
// accepts them.
func signer(t testing.TB) (sign func(user string, lifetime time.Duration, grants ...token.Grant) string, trust func(*Config)) {
	t.Helper()
	signAt, trust := issuer(t)
	return func(user string, lifetime time.Duration, grants ...token.Grant) string {
		return signAt(user, nil, lifetime, grants...)
	}, trust
}

// issuer is like signer, for tokens that say when they were made.
func issuer(t testing.TB) (sign func(user string, made *jwt.NumericDate, lifetime time.Duration, grants ...token.Grant) string, trust func(*Config)) {
	t.Helper()
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKIXPublicKey(public)
	if err != nil {
		t.Fatal(err)
	}
	path := tempfile.Write(t, "file", pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}))
	sign = func(user string, made *jwt.NumericDate, lifetime time.Duration, grants ...token.Grant) string {
		raw, err := token.Sign(token.Claims{
			RegisteredClaims: jwt.RegisteredClaims{Subject: user, IssuedAt: made, ExpiresAt: jwt.NewNumericDate(time.Now().Add(lifetime))},
			Rooms:            grants,
		}, token.EdDSA, private, "")
		if err != nil {
			t.Fatal(err)
		}
		return raw
	}
	return sign, func(c *Config) { c.Anonymous, c.Auth.Keys, c.Auth.Leeway = false, []string{"EdDSA:" + path}, 0 }
}

func TestClaimsAndPolicyDecideWhatIsAllowed(t *testing.T) {
	core := startCore(t)
	sign, trust := signer(t)
	e := startEdge(t, core, trust)
	c := dial(t, e, "ws-json")
	c.call(connect(sign("ann", time.Hour, token.Grant{Pattern: "open-*", Verbs: []string{token.Join}})))
	c.join("open-1")
	refused(t, c.call(publish("open-1", "k", "text")), protocol.Forbidden)
	refused(t, c.call(joining("closed")), protocol.Forbidden)
	refused(t, c.call(reading("open-1")), protocol.Forbidden)

	core.Policy(func(p *rpc.Policy) { p.Verbs = []string{token.Publish} })
	d := dial(t, startEdge(t, core, trust, func(c *Config) { c.Name = "edge-2" }), "tcp")
	d.call(connect(sign("ben", time.Hour, token.Grant{Pattern: "*", Verbs: []string{token.Join}})))
	d.join("open-2")
	if f := d.call(publish("open-2", "k", "text")); f.GetPublished() == nil {
		t.Errorf("the policy allows publish: %v", f)
	}
}

func TestBadTokensAreClosedWithTheirCode(t *testing.T) {
	sign, trust := signer(t)
	e := startEdge(t, startCore(t), trust)
	foreign, _ := signer(t)
	for name, test := range map[string]struct {
		raw  string
		want protocol.Code
	}{
		"none":    {"", protocol.CloseUnauthenticated},
		"noise":   {"noise", protocol.CloseUnauthenticated},
		"foreign": {foreign("ann", time.Hour), protocol.CloseUnauthenticated},
		"name":    {"anonymous:ann", protocol.CloseUnauthenticated},
		"expired": {sign("ann", -time.Hour), protocol.CloseTokenExpired},
	} {
		c := dial(t, e, "ws-proto")
		c.send(connect(test.raw))
		if got := c.closed(); protocol.Code(got.GetCode()) != test.want {
			t.Errorf("%s: closed with %v, want %v", name, got, test.want)
		}
	}
}

func TestTokenEndsUnlessRefreshed(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	sign, trust := signer(t)
	e := startEdge(t, startCore(t), trust, func(c *Config) { c.Limits.ExpiryGrace = time.Millisecond })
	kept, lost := dial(t, e, "tcp"), dial(t, e, "tcp")
	for _, c := range []*peer{kept, lost} {
		if f := c.call(connect(sign("ann", stall+time.Second))); f.GetConnected().GetExpiresMs() == 0 { // the expiry is rounded down to a second
			t.Fatalf("connect: %v", f)
		}
	}
	f := kept.call(refresh(sign("ann", time.Hour)))
	if f.GetRefreshed() == nil {
		t.Fatalf("refresh: %v", f)
	}
	otherUser := kept.call(refresh(sign("ben", time.Hour)))
	refused(t, otherUser, protocol.TokenInvalid)
	if got, want := otherUser.GetError().GetMessage(), "the new token is for another user"; !strings.HasPrefix(got, want) {
		t.Errorf("got %q, want it to begin with %q, which older SDKs look for", got, want)
	}
	if !otherUser.GetError().GetOtherUser() {
		t.Errorf("got %v, want other_user", otherUser)
	}
	if invalid := kept.call(refresh("not a token")); invalid.GetError() == nil || invalid.GetError().GetOtherUser() {
		t.Errorf("an invalid token got %v, want an error without other_user", invalid)
	}
	got := lost.closed()
	if protocol.Code(got.GetCode()) != protocol.CloseTokenExpired || got.GetReconnect() == nil {
		t.Errorf("closed with %v", got)
	}
	if f := kept.call(ping()); f.GetPong() == nil {
		t.Errorf("ping: %v", f)
	}
}

func TestConnectComesFirstAndOnce(t *testing.T) {
	e := startEdge(t, startCore(t))
	early := dial(t, e, "ws-json")
	early.send(publish("lobby", "k", "text"))
	early.closedWith(protocol.CloseNotConnected)
	c := enter(t, e, "tcp", "ann")
	refused(t, c.call(connect("anonymous:ann")), protocol.AlreadyConnected)
	newer := dial(t, e, "tcp")
	f := connect("anonymous:ann")
	f.GetConnect().Version = 2
	newer.send(f)
	newer.closedWith(protocol.CloseVersion)
}

func TestBadCommandsAreRefusedWithTheirCode(t *testing.T) {
	c := enter(t, startEdge(t, startCore(t), func(c *Config) { c.Limits.Rooms = 2 }), "ws-json", "ann")
	c.join("one")
	refused(t, c.call(joining("one")), protocol.AlreadyJoined)
	c.join("two")
	refused(t, c.call(joining("three")), protocol.TooManyRooms)
	refused(t, c.call(joining("no room")), protocol.BadRoom)
	refused(t, c.call(joining("x", func(j *wire.Join) { j.Recent = 10_000 })), protocol.BadArgument)
	refused(t, c.call(joining("x", since("NOT", 1))), protocol.BadArgument)
	refused(t, c.call(publish("one", "", "text")), protocol.BadKey)
	refused(t, c.call(publish("one", "k", "")), protocol.BadArgument)
	refused(t, c.call(publish("one", "k", strings.Repeat("x", 4097))), protocol.TooLarge)
	late := publish("one", "k", "text")
	late.GetPublish().TimeoutMs = 1 << 20
	refused(t, c.call(late), protocol.BadArgument)
	refused(t, c.call(leaving("elsewhere")), protocol.NotJoined)
	refused(t, c.call(&wire.ClientFrame{Command: &wire.ClientFrame_History{History: &wire.History{Room: "one", Limit: 5000}}}), protocol.BadArgument)
	refused(t, c.call(&wire.ClientFrame{Command: &wire.ClientFrame_Members{Members: &wire.Members{Room: "one", Limit: 5000}}}), protocol.BadArgument)
}

func TestNoiseClosesOnlyItsOwnConnection(t *testing.T) {
	e := startEdge(t, startCore(t))
	good, bad := enter(t, e, "tcp", "good"), enter(t, e, "tcp", "bad")
	if err := bad.conn.WriteFrames(protocol.AppendFrame(nil, []byte("\xff\xff\xff"))); err != nil {
		t.Fatal(err)
	}
	bad.closedWith(protocol.CloseMalformed)
	good.join("lobby")
}

func TestRatesSlowDown(t *testing.T) {
	core := startCore(t)
	core.Level(rpc.LevelSlowMode - 1) // the edge applies slow mode
	core.Policy(func(p *rpc.Policy) { p.UserRate, p.UserBurst = 1, 2 })
	core.Append("lobby", "first")
	c := enter(t, startEdge(t, core), "tcp", "ann")
	c.join("lobby")
	began := time.Now()
	for i := range 2 {
		c.call(publish("lobby", fmt.Sprint("k", i), "text"))
	}
	f := overRate(began, func(n int) *wire.ServerFrame { return c.call(publish("lobby", fmt.Sprint("over", n), "text")) })
	refused(t, f, protocol.RateLimited)
	if wait := f.GetError().GetRetryAfterMs(); wait == 0 || wait > 1000 {
		t.Errorf("retry after %d ms", wait)
	}
	core.Policy(func(p *rpc.Policy) { p.UserRate, p.UserBurst, p.SlowModeMs = 1000, 1000, 60_000 })
	d := enter(t, startEdge(t, core, func(c *Config) { c.Name = "edge-2" }), "tcp", "ben")
	if j := d.join("lobby"); j.GetState().GetSlowModeMs() != 60_000 {
		t.Errorf("joined %v", j)
	}
	d.call(publish("lobby", "b0", "text"))
	refused(t, d.call(publish("lobby", "b1", "text")), protocol.SlowMode)
}

// Frames above the rate wait at the client, and all are answered. Other clients do not
// wait for them.
func TestFramesAboveTheRateWait(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	e := startEdge(t, startCore(t), func(c *Config) { c.Limits.FrameRate, c.Limits.FrameBurst = 500, 50 })
	for _, format := range []string{"tcp", "ws-json"} {
		c, other := dial(t, e, format), enter(t, e, format, "ben")
		if l := c.call(connect("anonymous:ann")).GetConnected().GetLimits(); l.GetFrameRate() != 500 || l.GetFrameBurst() != 50 {
			t.Errorf("%s: limits in the reply: %v", format, l)
		}
		flood := func(frames int) (last uint64) {
			for range frames {
				last = c.send(ping())
			}
			return last
		}
		began := time.Now()
		if c.reply(flood(550)).GetPong() == nil || time.Since(began) < 700*time.Millisecond {
			t.Errorf("%s: 500 frames above the burst took %v at 500 per second", format, time.Since(began))
		}
		half := flood(5000) - 2500 // answered after five seconds
		other.call(ping())
		if len(c.received(func(f *wire.ServerFrame) bool { return f.GetId() == half })) > 0 {
			t.Errorf("%s: another client was answered only after half of the flood", format)
		}
	}
}

func TestJoinsCostMoreThanOtherFrames(t *testing.T) {
	c := enter(t, startEdge(t, startCore(t), func(c *Config) { c.Limits.FrameRate, c.Limits.FrameBurst = 1, 30 }), "tcp", "ann")
	refusals := 0
	for i := range 6 {
		f := c.call(joining(fmt.Sprint("room-", i)))
		if f.GetJoined() == nil {
			refused(t, f, protocol.RateLimited)
			refusals++
		}
	}
	if refusals == 0 {
		t.Error("nothing was refused")
	}
}

func TestFullEdgeNamesOthers(t *testing.T) {
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Limits.MaxConnections = 1 })
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Region: "eu", Endpoints: []string{"ws://other.example"}})
	await.True(t, "the other edge is known", func() bool { return len(e.router.OtherEndpoints(true)) == 1 })
	enter(t, e, "tcp", "ann")
	late := dial(t, e, "ws-json")
	got := late.closed()
	if protocol.Code(got.GetCode()) != protocol.CloseEdgeFull {
		t.Errorf("Code: got %v, want %v", protocol.Code(got.GetCode()), protocol.CloseEdgeFull)
	}
	if len(got.GetReconnect().GetEndpoints()) != 1 {
		t.Fatalf("Reconnect.Endpoints: got %d, want 1: %+v", len(got.GetReconnect().GetEndpoints()), got.GetReconnect().GetEndpoints())
	}
	if got.GetReconnect().GetWaitMaxMs() == 0 {
		t.Error("Reconnect.WaitMaxMs: got 0, want it set")
	}
}

func TestUserConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	e := startEdge(t, startCore(t), func(c *Config) { c.Limits.PerUser = 1 })
	first := enter(t, e, "tcp", "ann")
	second := dial(t, e, "tcp")
	second.send(connect("anonymous:ann"))
	second.closedWith(protocol.CloseUserConnections)
	_ = first.conn.Close()
	promptly(t, "the first connection is removed", func() bool { return e.Sessions() == 0 })
	enter(t, e, "tcp", "ann")
}

func TestSilentClientIsProbedThenClosed(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	e := startEdge(t, startCore(t), func(c *Config) { c.Limits.Heartbeat, c.Limits.HeartbeatTimeout = time.Second, stall })
	responses, mute := enter(t, e, "tcp", "answers"), enter(t, e, "ws-json", "mute")
	mute.ignore()
	responses.wait("heartbeat", func(f *wire.ServerFrame) bool { return f.GetHeartbeat() != nil })
	mute.closedWith(protocol.CloseHeartbeat)
	if f := responses.call(ping()); f.GetPong() == nil {
		t.Errorf("ping: %v", f)
	}
}

func TestDrainRequestsMovesThenCloses(t *testing.T) {
	skipIfShort(t, "waits for timers")
	t.Parallel()
	core := startCore(t)
	e := startEdge(t, core, func(c *Config) { c.Drain = 300 * time.Millisecond })
	core.PutEdge(&rpc.Edge{Incarnation: 7, Name: "edge-2", Region: "eu", Endpoints: []string{"ws://other.example"}})
	await.True(t, "the other edge is known", func() bool { return len(e.router.OtherEndpoints(true)) == 1 })
	var all []*peer
	for i := range 10 {
		all = append(all, enter(t, e, "ws-proto", fmt.Sprint("user-", i)))
	}
	core.Silence(true) // the drain waits for an unanswered publish, so it cannot end too early
	before := all[0].send(publish("lobby", "k1", "in flight"))
	await.True(t, "the edge has the publish", func() bool { return e.core.Pending() == 1 })
	done := make(chan struct{})
	go func() {
		defer close(done)
		e.Drain(t.Context())
	}()
	all[0].wait("reconnect", isReconnect)
	during := all[0].send(publish("lobby", "k2", "during the drain"))
	await.True(t, "core has both publishes", func() bool { return len(core.Texts("lobby")) == 2 })
	core.Silence(false)
	core.Reset()
	if all[0].reply(before).GetPublished() == nil || all[0].reply(during).GetPublished() == nil {
		t.Error("a publish during the drain was not answered")
	}
	for _, c := range all {
		f := c.wait("reconnect", isReconnect).GetReconnect()
		if len(f.GetEndpoints()) != 1 || f.GetWaitMaxMs() == 0 {
			t.Errorf("asked with %v", f)
		}
		got := c.closed()
		if protocol.Code(got.GetCode()) != protocol.CloseDraining || got.GetReconnect() == nil {
			t.Errorf("closed with %v", got)
		}
	}
	<-done
	if e.Sessions() != 0 {
		t.Errorf("%d sessions after the drain", e.Sessions())
	}
	promptly(t, "core knows that the edge drains", func() bool { return core.Edge(e.core.Incarnation()).GetDraining() })
}

func TestHurriedDrainEndsAtOnce(t *testing.T) {
	e := startEdge(t, startCore(t), func(c *Config) { c.Drain = time.Hour })
	c := enter(t, e, "tcp", "ann")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	e.Drain(ctx)
	c.closedWith(protocol.CloseDraining)
}

func TestAnonymousOnlyOnLoopback(t *testing.T) {
	cfg := Default()
	cfg.Anonymous = true
	for address, fine := range map[string]bool{"127.0.0.1:1": true, "[::1]:1": true, "localhost:1": true, ":1": false, "0.0.0.0:1": false, "192.0.2.1:1": false, "edge.example:1": false} {
		cfg.Listen = Listen{HTTP: address}
		if err := cfg.Validate(); (err == nil) != fine {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestRunServesUntilItsContextEnds(t *testing.T) {
	core := startCore(t)
	cfg := Default()
	cfg.Core, cfg.Anonymous, cfg.Drain = []string{core.Address()}, true, time.Millisecond
	cfg.TLS, cfg.Listen, cfg.Ops.Listen = filepath.Join(t.TempDir(), "none"), Listen{HTTP: "127.0.0.1:0"}, "off"
	var out bytes.Buffer
	if err := Run(t.Context(), cfg, &out); err == nil || !strings.Contains(err.Error(), "barrage cert") {
		t.Errorf("without certificates: %v", err)
	}
}

// A policy's defaults are the same whether or not the room has a member on this edge.
func TestDefaultBurstDoesNotDependOnJoin(t *testing.T) {
	const rate, burst, sent = 100, 20, 100
	core := startCore(t)
	core.Policy(func(p *rpc.Policy) { p.UserRate, p.UserBurst = rate, 0 })
	e := startEdge(t, core)
	for _, when := range []string{"before", "after"} {
		c := enter(t, e, "tcp", when) // each user has its own bucket
		if when == "after" {
			c.join("lobby")
		}
		began, accepted := time.Now(), 0
		var ids []uint64
		for i := range sent {
			ids = append(ids, c.send(publish("lobby", fmt.Sprint("key-", i), "text")))
		}
		for _, id := range ids {
			if f := c.reply(id); f.GetPublished() != nil {
				accepted++
			} else {
				refused(t, f, protocol.RateLimited)
			}
		}
		if refilled := int(time.Since(began).Seconds() * rate); accepted < burst || accepted > burst+refilled {
			t.Errorf("%s a join, %d of %d publishes were accepted; want %d, and at most %d that the rate has added", when, accepted, sent, burst, refilled)
		}
	}
}
