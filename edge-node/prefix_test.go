package edgenode

import (
	"net/http"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/wire"
)

func TestConfinedIssuerReachesNoOtherApplication(t *testing.T) {
	secret := []byte("0123456789abcdef0123456789abcdef")
	core := startCore(t)
	b, unconfined := startAPI(t, core, func(c *Config) {
		c.Auth.Issuers = []auth.Issuer{{Issuer: "shop", Prefix: "shop:", Keys: []string{"HS256:" + tempfile.Write(t, "file", secret)}}}
	})
	sign := func(verbs ...string) string {
		c := token.Claims{Rooms: []token.Grant{{Pattern: "*", Role: protocol.RoleOwner, Verbs: verbs}}}
		c.Issuer, c.Subject, c.ExpiresAt = "shop", "shop:ann", jwt.NewNumericDate(time.Now().Add(time.Hour))
		raw, err := token.Sign(c, token.HS256, secret, "")
		if err != nil {
			t.Fatal(err)
		}
		return raw
	}
	core.Append("game:1", "secret")
	b.token = sign(append(token.ServerVerbs(), token.DeleteRoom)...)
	for _, room := range []string{"game:1", "mod:game:1"} {
		b.call(http.MethodDelete, "/v1/rooms/"+room, "").want(t, 403, "forbidden", "confined")
		for _, what := range []string{"messages", "export", "members", "settings", "review", "sanctions"} {
			b.call(http.MethodGet, "/v1/rooms/"+room+"/"+what, "").want(t, 403, "forbidden", "confined")
		}
		if r := events(t, b.edge, "/v1/rooms/"+room+"/events?token="+sign()); r.status != http.StatusForbidden {
			t.Errorf("events of %s: %d", room, r.status)
		}
	}
	b.call(http.MethodPatch, "/v1/rooms/game:1/settings", `{"raid":true}`).want(t, 403, "forbidden", "confined")
	b.post("/v1/rooms/game:1/messages", `{"text":"hi"}`).want(t, 403, "forbidden", "confined")
	b.post("/v1/rooms/shop:1/messages", `{"text":"hi","as":"game:bob"}`).want(t, 403, "forbidden", "confined")
	b.post("/v1/users/game:bob/disconnect", `{"revoke":true}`).want(t, 403, "forbidden", "confined")
	if a := b.post("/v1/rooms/shop:1/messages", `{"text":"hi","as":"shop:bob"}`); a.status != http.StatusOK {
		t.Errorf("its own room: %v", a)
	}
	b.post("/v1/rooms/shop:1/moderation", `{"action":"ban","user":"shop:bob"}`)
	if sent := core.Moderated(); len(sent) != 1 || sent[0].GetApplication() != "shop:" {
		t.Errorf("core got %v, want a ban that names its application", sent)
	}

	ann := dial(t, b.edge, "tcp")
	ann.call(connect(sign()))
	refresh := &wire.ClientFrame{Command: &wire.ClientFrame_Refresh{Refresh: &wire.Refresh{Token: unconfined("shop:ann", time.Hour)}}}
	if reply := ann.call(refresh); protocol.Code(reply.GetError().GetCode()) != protocol.TokenInvalid {
		t.Errorf("refreshed with another prefix: %v", reply)
	}
}
