package edgenode

import (
	"net/http"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

// startDated is startAPI with a function that makes tokens of a certain age.
func startDated(t *testing.T, core *coretest.Core) (b *backend, aged func(user string, age time.Duration) string) {
	t.Helper()
	sign, trust := issuer(t)
	e := startEdge(t, core, trust, func(c *Config) { c.Listen.API = "127.0.0.1:0" })
	all := token.Grant{Pattern: "*", Role: protocol.RoleModerator, Verbs: token.ServerVerbs()}
	return &backend{t, e, sign("shop", nil, time.Hour, all)}, func(user string, age time.Duration) string {
		return sign(user, jwt.NewNumericDate(time.Now().Add(-age)), time.Hour, token.Grant{Pattern: "*", Role: protocol.RoleMember})
	}
}

func TestRevokedTokensAreRefused(t *testing.T) {
	b, aged := startDated(t, startCore(t))
	old := aged("bob", time.Minute)
	bob, ann := dial(t, b.edge, "tcp"), dial(t, b.edge, "ws-json")
	bob.call(connect(old))
	ann.call(connect(aged("ann", time.Minute)))
	earliestEnd := time.Now().Add(rpc.RevokeFor).UnixMilli()
	a := b.post("/v1/users/bob/disconnect", `{"revoke":true,"reason":"stolen"}`)
	if a.status != 200 || a.body["revoked"] != true {
		t.Fatalf("revoke: %v", a)
	}
	if until, _ := a.body["until_ms"].(float64); int64(until) < earliestEnd || int64(until) > time.Now().Add(rpc.RevokeFor).UnixMilli() {
		t.Errorf("until_ms is %v, want 24 hours after the call", a.body["until_ms"])
	}
	if end := bob.closedWith(protocol.CloseTokenExpired); end.GetMessage() != "stolen" {
		t.Errorf("bob was told %v", end)
	}
	c := dial(t, b.edge, "ws-json")
	c.send(connect(old))
	c.closedWith(protocol.CloseTokenExpired)
	if r := events(t, b.edge, "/v1/rooms/lobby/events?token="+old); r.status != http.StatusUnauthorized {
		t.Errorf("as events: status %d", r.status)
	}
	(&backend{t, b.edge, old}).call(http.MethodGet, "/v1/rooms?name=lobby", "").want(t, 401, "token_invalid", "revoked")

	back, fresh := dial(t, b.edge, "tcp"), aged("bob", 0)
	if f := back.call(connect(fresh)); f.GetConnected() == nil {
		t.Fatalf("with a new token: %v", f)
	}
	refused(t, back.call(refresh(old)), protocol.TokenInvalid)
	if f := back.call(refresh(fresh)); f.GetRefreshed() == nil {
		t.Errorf("refresh with a new token: %v", f)
	}
	if f := ann.call(publish("lobby", "k", "still here")); f.GetPublished() == nil {
		t.Errorf("another user: %v", f)
	}
}

func TestTokensWithoutADateAreRevokedToo(t *testing.T) {
	b, _ := startDated(t, startCore(t))
	if a := b.post("/v1/users/shop/disconnect", `{"revoke":true}`); a.status != 200 { // its own token has no iat
		t.Fatalf("revoke: %v", a)
	}
	await.True(t, "the token is refused", func() bool { return b.call(http.MethodGet, "/v1/rooms?name=lobby", "").status == 401 })
	b.call(http.MethodGet, "/v1/rooms?name=lobby", "").want(t, 401, "token_invalid", "iat")
}

func TestTokensWithADateInMillisecondsAreRevokedToo(t *testing.T) {
	private, public, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	key, _, err := token.ParsePrivate(private)
	if err != nil {
		t.Fatal(err)
	}
	b, _ := startAPI(t, startCore(t), func(c *Config) { c.Auth.Keys = append(c.Auth.Keys, token.EdDSA+":"+tempfile.Write(t, "file", public)) })
	signed, err := token.Sign(token.Claims{RegisteredClaims: jwt.RegisteredClaims{
		Subject: "bob", IssuedAt: jwt.NewNumericDate(time.Unix(time.Now().UnixMilli(), 0)), ExpiresAt: jwt.NewNumericDate(time.Now().Add(time.Hour)),
	}, Rooms: []token.Grant{{Pattern: "*", Role: protocol.RoleMember}}}, token.EdDSA, key, "")
	if err != nil {
		t.Fatal(err)
	}
	look := func() apiResult {
		return (&backend{t, b.edge, signed}).call(http.MethodGet, "/v1/rooms?name=lobby", "")
	}
	if a := look(); a.status != 200 {
		t.Fatalf("before the revocation: %v", a)
	}
	b.post("/v1/users/bob/disconnect", `{"revoke":true}`)
	await.True(t, "the token is refused", func() bool { return look().status == 401 })
	look().want(t, 401, "token_invalid", "in Unix seconds")
}

// An edge that had no connection to core learns later whose tokens were revoked. It does not
// disconnect users who have reconnected with a new token.
func TestRevocationsReachReconnectedEdge(t *testing.T) {
	core := startCore(t)
	b, aged := startDated(t, core)
	old, back, ann := dial(t, b.edge, "tcp"), dial(t, b.edge, "tcp"), dial(t, b.edge, "tcp")
	old.call(connect(aged("bob", time.Hour)))
	back.call(connect(aged("bob", 0)))
	ann.call(connect(aged("ann", time.Hour)))
	core.Stop()
	now := time.Now()
	made, until := now.Add(-2*rpc.DisconnectFor).UnixMilli(), now.Add(time.Hour).UnixMilli()
	core.PushDisconnect(&rpc.Disconnect{User: "ann", MadeMs: made, UntilMs: until})
	core.PushDisconnect(&rpc.Disconnect{User: "bob", MadeMs: made, UntilMs: until, BeforeMs: made})
	serveCore(t, core)
	old.closedWith(protocol.CloseTokenExpired)
	for _, c := range []*peer{back, ann} {
		if f := c.call(ping()); f.GetPong() == nil {
			t.Errorf("a connection that should stay has received %v", f)
		}
	}
}
