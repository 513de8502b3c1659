package controller

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/token"
)

func TestCanariesSignAsTheIssuerOfTheirKey(t *testing.T) {
	newKey := func() (string, []spec.Key) {
		private, public, err := token.NewKey(token.EdDSA)
		if err != nil {
			t.Fatal(err)
		}
		path := filepath.Join(t.TempDir(), "key.pem")
		if err := os.WriteFile(path, private, 0o600); err != nil {
			t.Fatal(err)
		}
		return path, []spec.Key{{Algorithm: token.EdDSA, PEM: string(public)}}
	}
	listed, public := newKey()
	unlisted, _ := newKey()
	accepted := spec.Tokens{
		Signer:  spec.Signer{Issuer: "login", Audience: []string{"chat"}},
		Issuers: []spec.Signer{{Issuer: "partner"}, {Issuer: "ops", Audience: []string{"tests"}, Keys: public}},
	}
	for want, flags := range map[string]CanaryOptions{
		"ops[tests]":  {Key: listed},
		"login[chat]": {Key: unlisted},
		"partner[]":   {Key: listed, Issuer: "partner"},
		"ops[other]":  {Key: listed, Audience: []string{"other"}},
	} {
		if issuer, audience, err := flags.claims(accepted); err != nil || fmt.Sprint(issuer, audience) != want {
			t.Errorf("%s%v, %v; want %s", issuer, audience, err, want)
		}
	}
	if _, _, err := (CanaryOptions{Issuer: "ops"}).claims(accepted); err == nil {
		t.Error("--token-issuer without a key is ignored")
	}
}
