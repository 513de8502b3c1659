package e2e

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// The tests of this file drive the console with Chromium. With BARRAGE_CONSOLE_SCREENSHOTS they also
// write pictures into that folder.

// tourTime only stops a browser that hangs. A tour of the console has dozens of waits, and each has its own timeout.
const tourTime = 10 * time.Minute

// A consoleRig is a dev server, and a key for admin tokens.
type consoleRig struct {
	*dev
	dir string
}

func startConsoleRig(t *testing.T, flags ...string) *consoleRig {
	t.Helper()
	r := &consoleRig{startDev(t, flags...), t.TempDir()}
	r.operator.RunLocal(t, "token", "new-key", "--out", filepath.Join(r.dir, "admin.pem"))
	r.operator.AwaitLevel(t, rpc.LevelSettings)
	return r
}

// office starts a federation process with a certificate of its own, and returns its console's URL.
func (r *consoleRig) office(t *testing.T, name string, flags ...string) string {
	t.Helper()
	secure := filepath.Join(r.dir, name)
	r.operator.RunLocal(t, "cert", "issue", "--dir", filepath.Join(r.operator.Dir, "..", "ca"), "--role", "federation", "--name", name, "--out", secure)
	_, api := rig.StartFederation(t, name, []string{r.operator.Server}, secure, filepath.Join(r.dir, "admin.pub.pem"), flags...)
	return "http://" + api + "/"
}

// token makes an admin token for a user who has the name of the role.
func (r *consoleRig) token(t *testing.T, role string) string {
	t.Helper()
	return strings.TrimSpace(r.operator.RunLocal(t, "token", "sign", "--key", filepath.Join(r.dir, "admin.pem"), "--user", role, "--admin", role))
}

func TestConsole(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := browser(t)
	r := startConsoleRig(t, "--regions", "eu,us,ap")
	url := r.office(t, "office", "--webhooks-secret", filepath.Join(r.operator.Dir, "..", "federation", "webhooks.secret"), "--webhooks-loopback")
	link := regexp.MustCompile(`http://\S+/#token=\S+`).FindString(r.Output(t))
	scriptWithin(t, tourTime, node, append([]string{"console.mjs", url, r.token(t, "admin"), r.token(t, "operator"), r.token(t, "viewer"), link}, r.pages...)...)
}

// TestDemo follows a newcomer. Its console is that of a second federation process, which knows no
// predictor, like one in another region.
func TestDemo(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := browser(t)
	r := startConsoleRig(t, "--demo")
	if out := r.operator.Run(t, "core", "status"); !regexp.MustCompile(`(?m)^eu +active +(yes|no): `).MatchString(out) {
		t.Errorf("core status does not say whether eu can be lost:\n%s", out)
	}
	scriptWithin(t, tourTime, node, "console/demo.mjs", r.office(t, "office"), r.token(t, "operator"), r.pages[0])
}

// TestConsoleForModerators signs in at a real identity provider, which has a private certificate
// CA. Requests take turns between two federation processes. It also works in a room.
func TestConsoleForModerators(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := browser(t)
	r := startConsoleRig(t)
	provider, secure := rig.FreeAddress(t), filepath.Join(r.dir, "provider")
	ca, err := pki.NewCA("staff", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := ca.Issue(pki.Public, "provider", []string{"127.0.0.1"}, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	if err := certificate.Write(secure); err != nil {
		t.Fatal(err)
	}
	const secret = "a secret: with +/% in it"
	oidc := []string{
		"--oidc-issuer", "https://" + provider, "--oidc-client-id", "console", "--oidc-client-secret-file", tempfile.Write(t, "secret", secret+"\n"),
		"--oidc-ca", filepath.Join(secure, pki.FileCA), "--oidc-scopes", "profile,email,groups", "--oidc-groups-claim", "access.groups",
		"--oidc-roles-viewer", "staff", "--oidc-roles-moderator", "mods",
	}
	first, second := r.office(t, "first", oidc...), r.office(t, "second", oidc...)
	t.Run("sign-in", func(t *testing.T) {
		t.Parallel()
		script(t, node, "console/signin.mjs", provider, secure, secret, r.token(t, "viewer"), first, second)
	})
	t.Run("room", func(t *testing.T) {
		t.Parallel()
		backEnd := regexp.MustCompile(`TOKEN=(\S+)`).FindStringSubmatch(r.Output(t))[1]
		script(t, node, "console/room.mjs", first, r.token(t, "moderator"), r.pages[0], backEnd)
	})
}
