package serve

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/protocol/peer/outbound/outboundtest"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// One setting reaches every part of a machine. A part that trusts the CA has the proxy too, because both come in one value.
func TestAllPartsTrustPrivateCA(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()

	var requested sync.Map // by the first segment of the path
	services := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		folder, _, _ := strings.Cut(r.URL.Path[1:], "/")
		requested.Store(folder, true)
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"allow":true,"verdict":"pass"}`)
	}))
	t.Cleanup(services.Close)

	dir := t.TempDir()
	file := func(name, text string) string {
		succeed(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
		return filepath.Join(dir, name)
	}
	secret := file("check.secret", "whsec_"+strings.Repeat("A", 32))
	key := filepath.Join(dir, "key.pem")

	h := newHost(t, "a")
	h.run("token", "new-key", "--out", key)
	h.Env = append(h.Env, "AWS_ENDPOINT_URL_S3="+services.URL, "AWS_REGION=eu", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret",
		"AWS_EC2_METADATA_DISABLED=true")
	h.refuses(2, "outbound.ca", "--outbound-ca", secret)
	h.start("--outbound-ca", outboundtest.CAFile(t, services), "--backup-to", "s3://bucket/",
		"--auth-jwks-url", services.URL+"/keys", "--auth-keys", "EdDSA:"+filepath.Join(dir, "key.pub.pem"),
		"--filter-hook-address", services.URL+"/hook", "--filter-hook-secret", secret,
		"--admission-address", services.URL+"/admission", "--admission-secret", secret,
		"--oidc-issuer", services.URL, "--oidc-client-id", "console", "--oidc-roles-admin", "staff", "--webhooks-loopback")

	h.run("webhook", "set", "events", services.URL+"/events")
	h.prints("200", "webhook", "test", "events")

	h.run("room", "policy", "set", file("policies.yaml", `policies: [{pattern: lobby, hook: closed, admission: closed}]`))
	token := h.run("token", "sign", "--key", key, "--user", "ann", "--room", "*=member")
	h.publish(token, "hello", stored)

	console := "http://" + h.flags[slices.Index(h.flags, "--console-listen")+1]
	request, err := http.NewRequestWithContext(t.Context(), http.MethodPost, console+"/signin/start", strings.NewReader(`{"redirect_uri":"`+console+`/"}`))
	succeed(t, err)
	request.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(request)
	succeed(t, err)
	succeed(t, response.Body.Close())

	for _, path := range []string{"keys", "hook", "admission", ".well-known", "bucket"} {
		await.True(t, "a request for "+path, func() bool {
			_, ok := requested.Load(path)
			return ok
		})
	}
}
