package signin_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/signin"
	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
)

// The settings in the guide give a role to a user with the claims that each provider documents.
func TestRecipesOfTheGuide(t *testing.T) {
	ca := must(pki.NewCA("test", time.Now()))
	recipes := guide.Read(t, "../../docs/guide/identity-providers.md").In("yaml")
	for heading, id := range map[string]object{
		"Keycloak":           {"groups": []string{"/trust-and-safety"}, "azp": "console", "email_verified": true},
		"Microsoft Entra ID": {"groups": nil, "email": nil, "roles": []string{"Chat.Moderator"}, "preferred_username": "mia@example.com"},
		"Google":             {"groups": nil, "email_verified": true, "hd": "example.com"},
		"Auth0":              {"groups": nil, "sub": "auth0|42", "https://example.com/roles": []string{"chat-moderator"}},
	} {
		recipe := recipes.Under(heading).Code(t)
		path := filepath.Join(t.TempDir(), "recipe.yaml")
		if err := os.WriteFile(path, []byte(recipe), 0o600); err != nil {
			t.Fatal(err)
		}
		cfg := struct {
			OIDC signin.Config `yaml:"oidc"`
		}{signin.Default()}
		if _, _, err := config.Load(&cfg, []string{"--config", path}, nil); err != nil {
			t.Fatalf("%s: %v", heading, err)
		}
		mock := provider(t, id, nil)
		cfg.OIDC.Issuer, cfg.OIDC.ClientID, cfg.OIDC.SecretFile = mock.Issuer, mock.ClientID, ""
		s := service(cfg.OIDC, ca, pki.Federation)
		session, why := finish(t, s)
		if caller, err := s.Verify(session); err != nil || caller.User != "mia@example.com" || caller.Role.String() != "moderator" {
			t.Errorf("%s: got %+v %s", heading, caller, why)
		}
	}
}
