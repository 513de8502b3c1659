package gitrepo_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

func TestGitHubAppReusesItsToken(t *testing.T) {
	need.Tier(t, need.Slow)
	private, public, err := token.NewKey(token.RS256)
	if err != nil {
		t.Fatal(err)
	}

	var issued atomic.Int32
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		key := func(*jwt.Token) (any, error) { return token.ParsePublic(public, token.RS256) }
		_, err := jwt.Parse(strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer "), key, jwt.WithIssuer("7"), jwt.WithExpirationRequired())
		if err != nil || r.Method+r.URL.Path != "POST/api/v3/app/installations/8/access_tokens" {
			http.Error(w, `{"message": "Integration not found"}`, http.StatusNotFound)
			return
		}
		issued.Add(1)
		fmt.Fprintf(w, `{"token": "secret", "expires_at": %q}`, time.Now().Add(time.Hour).Format(time.RFC3339))
	}))
	defer api.Close()

	bare, work := gittest.New(t)
	gittest.Write(t, work, "file", "1")
	gittest.Push(t, work, "first")
	o := overHTTPS(t, bare)
	o.Dir = t.TempDir()
	secret := map[string]string{"password": "", "githubAppID": "7", "githubAppInstallationID": "8", "githubAppPrivateKey": string(private), "githubAppBaseURL": api.URL + "/api/v3"}
	for entry, value := range secret {
		gittest.Write(t, o.Credentials, entry, value)
	}

	clone := must(gitrepo.Open(o))
	if err := clone.Push(t.Context(), must(clone.Fetch(t.Context(), "main")), "other"); err != nil {
		t.Fatal(err)
	}
	if n := issued.Load(); n != 1 {
		t.Errorf("%d tokens were issued, want 1", n)
	}

	gittest.Write(t, o.Credentials, "githubAppID", "9")
	if _, err := clone.Fetch(t.Context(), "main"); err == nil || !strings.Contains(err.Error(), "Integration not found") {
		t.Errorf("with another App: %v", err)
	}
}
