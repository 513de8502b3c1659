package cmd

import (
	"bytes"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/edge-node/auth"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/token"
)

// The edge's own tests show that every route honours the prefix.
func TestRenderedEdgesConfineTheCanaryKey(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	private, public, err := token.NewKey(token.EdDSA)
	check(err)
	key, _, err := token.ParsePrivate(private)
	check(err)
	f, err := spec.Parse("fleet.yaml", []byte(strings.NewReplacer(
		"core:\n", fmt.Sprintf("  source_branch: source\ncontroller: {cluster: eu-1, canary_keys: [{algorithm: EdDSA, pem: %q}]}\ncore:\n", public),
		"edge:\n", "edge:\n  config: {auth: {issuers: [{issuer: shop, keys: ['EdDSA:/etc/barrage/edge/key-0.pem']}]}}\n",
	).Replace(contentOf(t, example))))
	check(err)
	dir, cfg := t.TempDir(), edgenode.Default()
	gittest.Write(t, dir, "key-0.pem", f.Edge.Keys[0].PEM)
	gittest.Write(t, dir, "canary-key-0.pem", string(public))
	for _, s := range render.AllSettings(f) {
		if s.Part == "edge" {
			_, err = config.ParseYAML("edge.yaml", bytes.ReplaceAll(s.File, []byte("/etc/barrage/edge"), []byte(dir)), &cfg)
			check(err)
		} else if bytes.Contains(s.File, []byte("canary")) {
			t.Errorf("%s trusts the key", s.Part)
		}
	}
	verifier, err := auth.New(cfg.Auth, slog.New(slog.DiscardHandler))
	check(err)
	defer verifier.Close()

	const canary = spec.CanaryPrefix + "x"
	for _, issuer := range []string{spec.CanaryIssuer, "", "shop"} {
		for _, user := range []string{canary, "ann", "guest-00000000"} {
			c := token.Claims{Service: true, Admin: "admin", Rooms: []token.Grant{{Pattern: "*", Role: "owner", Verbs: token.ServerVerbs()}}}
			c.Issuer, c.Subject, c.ExpiresAt = issuer, user, jwt.NewNumericDate(time.Now().Add(time.Hour))
			raw, err := token.Sign(c, token.EdDSA, key, "")
			check(err)
			claims, err := verifier.VerifyRequest(t.Context(), raw)
			if want := issuer == spec.CanaryIssuer && user == canary; (err == nil) != want || want && claims.Reaches("lobby") {
				t.Errorf("%s from %q: %+v, %v", user, issuer, claims, err)
			}
		}
	}
}
