package serve

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/barrage-im/barrage/fleet/serve/enroll"
	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// accepts reports whether the machine accepts a token now.
func (h *host) accepts(token string) bool {
	h.t.Helper()
	status, err := h.post(token, "hello")
	succeed(h.t, err)
	return !strings.HasPrefix(status, unauthorized)
}

func wantAccepted(t *testing.T, what, token string, want bool, hosts ...*host) {
	t.Helper()
	for _, h := range hosts {
		if got := h.accepts(token); got != want {
			t.Errorf("%s on %s: got accepted %t, want %t", what, h.Name, got, want)
		}
	}
}

func TestRotateKey(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	b := newHost(t, "b").start("--join", a.run("serve", "invite"))
	off := newHost(t, "off").start("--join", a.run("serve", "invite"))
	edge := newHost(t, "edge", "--limits-expiry-grace", "1s", "--differs-in", "limits.expiry_grace").start("--join", a.run("serve", "invite", "--role", "edge"))
	a.prints("any one core node", "status")
	oldToken, backup := a.userToken(), a.backup()
	off.Stop(rig.Timeout)

	// A viewer gets its tokens from the site's back end.
	var siteToken atomic.Pointer[string]
	siteToken.Store(&oldToken)
	viewer, err := client.Dial(t.Context(), client.Config{Endpoints: []string{"ws://" + edge.http}, Token: func(context.Context) (string, error) {
		return *siteToken.Load(), nil
	}})
	succeed(t, err)
	defer viewer.Close()
	firstSession := viewer.Session().Session

	if _, err := a.try("serve", "rotate-key", "--finish"); err == nil || !strings.Contains(err.Error(), "no new key yet") {
		t.Errorf("--finish before a rotation: got %v, want a refusal", err)
	}

	a.run("serve", "rotate-key")
	newToken := a.userToken()
	wantAccepted(t, "the old key during the rotation", oldToken, true, a, b, edge)
	wantAccepted(t, "the new key during the rotation", newToken, true, a, b, edge)
	if got := viewer.Session().Session; got != firstSession {
		t.Error("the viewer was disconnected while its key was accepted")
	}

	// Any core machine can finish.
	siteToken.Store(&newToken)
	if out := b.run("serve", "rotate-key", "--finish", "-o", "json"); !strings.Contains(out, `"off"`) {
		t.Errorf("the machine that is off is not named:\n%s", out)
	}
	wantAccepted(t, "the old key", oldToken, false, a, b, edge)
	wantAccepted(t, "the new key", b.userToken(), true, a, b, edge)

	edge.await("true", func() (string, error) {
		_, err := viewer.Ping(t.Context())
		return fmt.Sprint(viewer.Session().Session != firstSession), err
	})

	off.start()
	wantAccepted(t, "the old key after a start", oldToken, false, off)
	wantAccepted(t, "the key of the machine that was off", off.userToken(), true, a, off)
	wantNoSecrets(t, a, edge.dir, a.LogFile, edge.LogFile)

	for _, h := range []*host{a, b, edge} {
		h.Kill()
	}
	off.loseData().start("--restore", backup)
	wantAccepted(t, "the old key after a restore", oldToken, false, off)
	wantAccepted(t, "the new key after a restore", newToken, true, off)
	off.await("the token key was last rotated on", off.log)
}

func TestRepeatedRotationLocksNobodyOut(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	oldToken := a.userToken()
	a.publish(oldToken, "old", stored)

	// After a command that was interrupted, tokens.key still has the old key.
	operator, err := pki.Load(filepath.Join(a.dir, "operator"), nil)
	succeed(t, err)
	pins := enroll.PinsOf([]byte(read(t, a.dir, "keys", pki.FileCA)))
	_, err = enroll.TokenKeys(t.Context(), a.core, pins, operator, enroll.KeysRequest{Step: tokenkey.Add, Algorithm: token.ES256})
	succeed(t, err)
	a.fails("still has the old key", "serve", "rotate-key", "--finish")

	a.run("serve", "rotate-key", "--token-algorithm", "ES256")
	newKey := read(t, a.dir, "keys", tokenkey.PrivateFile)
	a.run("serve", "rotate-key")
	if read(t, a.dir, "keys", tokenkey.PrivateFile) != newKey {
		t.Error("the repetition has replaced the new key")
	}
	a.prints("a rotation of the token key is open", "status")

	if _, err := a.try("serve", "rotate-key", "--finish"); err == nil || !strings.Contains(err.Error(), "has not been used") {
		t.Errorf("--finish before the back end has switched: got %v, want a refusal", err)
	}
	wantAccepted(t, "the old key after the refusal", oldToken, true, a)

	newToken := a.userToken()
	a.publish(newToken, "new", stored)
	a.run("serve", "rotate-key", "--finish")
	if out := a.run("serve", "rotate-key", "--finish", "--force"); !strings.Contains(out, "nothing was changed") {
		t.Errorf("--finish without an open rotation says %q", out)
	}

	a.Stop(rig.Timeout)
	wantAccepted(t, "the old key", oldToken, false, a.start())
	wantAccepted(t, "the new key", newToken, true, a)
	a.prints(`"ES256"`, "token", "show", newToken)
}

// consoleAccepts reports whether the machine's console accepts a link of any machine.
func (h *host) consoleAccepts(link string) bool {
	h.t.Helper()
	address, _, _ := strings.Cut(h.run("serve", "console"), "/#token=")
	_, adminToken, _ := strings.Cut(link, "/#token=")

	req, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, address+"/v1/problems", nil)
	succeed(h.t, err)
	req.Header.Set("Authorization", "Bearer "+adminToken)
	res, err := http.DefaultClient.Do(req)
	succeed(h.t, err)
	succeed(h.t, res.Body.Close())
	return res.StatusCode != http.StatusUnauthorized
}

func TestRotationEndsConsoleLinks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	b := newHost(t, "b").start("--join", a.run("serve", "invite"))
	lost := newHost(t, "lost").start("--join", a.run("serve", "invite"))
	a.prints("any one core node", "status")
	oldLink := a.run("serve", "console")
	if _, err := a.try("serve", "console", "--ttl", "25h"); err == nil {
		t.Error("a link may outlast a revocation")
	}

	a.fails("run barrage serve rotate-key --console without --finish", "serve", "rotate-key", "--console", "--finish")

	// A machine that has just failed still counts as serving for a while.
	lost.Kill()
	a.run("serve", "rotate-key", "--console")
	if !b.consoleAccepts(oldLink) {
		t.Error("the old link is refused during the rotation")
	}
	b.prints("a rotation of the console's key is open", "status")
	b.run("serve", "rotate-key", "--console", "--finish")

	for _, h := range []*host{a, b} {
		h.await("false", func() (string, error) { return fmt.Sprint(h.consoleAccepts(oldLink)), nil })
		if !h.consoleAccepts(a.run("serve", "console")) {
			t.Errorf("%s refuses a new link", h.Name)
		}
	}
}

func TestRestoreWithKeysFromBeforeARotation(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	lost, replacement := newHost(t, "a").start(), newHost(t, "a")
	succeed(t, os.CopyFS(filepath.Join(replacement.dir, "keys"), os.DirFS(filepath.Join(lost.dir, "keys"))))
	oldToken := lost.userToken()
	lost.run("serve", "rotate-key")
	lost.run("serve", "rotate-key", "--finish", "--force")
	backup := lost.backup()
	lost.Kill()

	replacement.start("--restore", backup)
	for _, hint := range []string{"the token key has never been rotated", "the console's key has never been rotated", "the CA was created on"} {
		replacement.await(hint, replacement.log)
	}
	replacement.run("serve", "rotate-key")
	replacement.run("serve", "rotate-key", "--finish", "--force")

	wantAccepted(t, "the old key", oldToken, false, replacement)
	wantAccepted(t, "the newest key", replacement.userToken(), true, replacement)
}

func TestRotationWarnsBeforeItRemovesAnAddedKey(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	a.Stop(rig.Timeout)
	_, added, err := token.NewKey(token.EdDSA)
	succeed(t, err)
	accepted := read(t, a.dir, "keys", tokenkey.PublicFile) + string(added)
	succeed(t, os.WriteFile(filepath.Join(a.dir, "keys", tokenkey.PublicFile), []byte(accepted), 0o600))
	a.start()
	if _, err := a.try("serve", "rotate-key", "--finish"); err == nil || !strings.Contains(err.Error(), "no rotation is open") {
		t.Errorf("--finish with a key that was added by hand: got %v, want a refusal", err)
	}

	command := exec.CommandContext(t.Context(), a.Program, "serve", "rotate-key")
	command.Env = append(os.Environ(), a.Env...)
	out, err := command.CombinedOutput()

	if err != nil || !strings.Contains(string(out), "--finish will remove all of these keys") {
		t.Errorf("got %v, and no warning in:\n%s", err, out)
	}
}

func TestRotationDoesNotSpreadAForgottenKey(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	edited := newHost(t, "edited").start()
	forgotten := newHost(t, "forgotten").start("--join", edited.run("serve", "invite"))
	withdrawn := read(t, edited.dir, "keys", tokenkey.PublicFile)

	// An operator replaces the key by hand, but only on one machine.
	private, public, err := token.NewKey(token.EdDSA)
	succeed(t, err)
	edited.Stop(rig.Timeout)
	succeed(t, os.WriteFile(filepath.Join(edited.dir, "keys", tokenkey.PrivateFile), private, 0o600))
	succeed(t, os.WriteFile(filepath.Join(edited.dir, "keys", tokenkey.PublicFile), public, 0o600))
	edited.start()
	forgotten.prints("edges differ in auth.keys", "status")

	if _, err := forgotten.try("serve", "rotate-key"); err == nil || !strings.Contains(err.Error(), "has other keys") {
		t.Errorf("a rotation from differing files: got %v, want a refusal", err)
	}
	if got := read(t, forgotten.dir, "keys", tokenkey.PublicFile); got != withdrawn {
		t.Errorf("the refused rotation has changed the keys to:\n%s", got)
	}
}

func TestOnlyCoreMachinesGetThePrivateKey(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a, other := newHost(t, "a").start(), newHost(t, "a").start()
	ca, err := pki.LoadCA(filepath.Join(a.dir, "keys"))
	succeed(t, err)
	removed, err := ca.Issue(pki.Core, "removed", nil, rig.Timeout)
	succeed(t, err)
	removedDir := t.TempDir()
	succeed(t, removed.Write(removedDir))

	for _, tc := range []struct {
		certificate string
		step        tokenkey.Step
		want        string
	}{
		{filepath.Join(a.dir, "certs", "core"), "", "private"},
		{filepath.Join(a.dir, "certs", "edge"), "", "public"},
		{filepath.Join(a.dir, "operator"), "", "public"},
		{filepath.Join(a.dir, "certs", "edge"), tokenkey.Add, "refused"},
		{filepath.Join(other.dir, "certs", "core"), "", "refused"},
		{filepath.Join(other.dir, "operator"), tokenkey.Add, "refused"},
		{removedDir, "", "refused"},
	} {
		caller, err := pki.Load(tc.certificate, nil)
		succeed(t, err)

		keys, err := enroll.TokenKeys(t.Context(), a.core, enroll.PinsOf(ca.CertPEM()), caller, enroll.KeysRequest{Step: tc.step})

		got := "public"
		if err != nil {
			got = "refused"
		} else if len(keys.Private) > 0 {
			got = "private"
		}
		if got != tc.want {
			t.Errorf("%s, step %q: got %s (%v), want %s", tc.certificate, tc.step, got, err, tc.want)
		}
	}
}
