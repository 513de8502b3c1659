package serve

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// fails checks that a command is refused with a text.
func (h *host) fails(text string, args ...string) {
	h.t.Helper()
	if _, err := h.try(args...); err == nil || !strings.Contains(err.Error(), text) {
		h.t.Errorf("%v: got %v, want an error with %q", args, err, text)
	}
}

func TestUninviteWithdrawsJoinTokens(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	leaked := a.run("serve", "invite", "--role", "edge")

	a.run("serve", "uninvite")
	a.Stop(rig.Timeout)
	a.start()

	newHost(t, "thief").refuses(2, "was withdrawn", "--join", leaked)
	newHost(t, "edge").start("--join", a.run("serve", "invite", "--role", "edge"))
	a.prints("have joined: a, edge", "serve", "uninvite")
}

func TestReplaceCAWithoutAnOutage(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	b := newHost(t, "b").start("--join", a.run("serve", "invite"))
	c := newHost(t, "c").start("--join", a.run("serve", "invite"))
	edge := newHost(t, "edge").start("--join", a.run("serve", "invite", "--role", "edge"))
	a.prints("any one core node", "status")
	token := a.userToken()
	stolen := t.TempDir()
	succeed(t, os.CopyFS(stolen, os.DirFS(filepath.Join(a.dir, "operator"))))

	// The default name of the cluster is the likeliest slip.
	wrongCA := filepath.Join(t.TempDir(), "wrong")
	newCA := filepath.Join(t.TempDir(), "new")
	a.run("cert", "init", "--dir", wrongCA)
	a.fails("--cluster a", "serve", "replace-ca", wrongCA)
	a.run("cert", "init", "--dir", newCA, "--cluster", "a")

	// A machine that is down holds the switch up, so it is not locked out.
	edge.Stop(rig.Timeout)
	for _, h := range []*host{a, a, b, c} {
		h.run("serve", "replace-ca", newCA)
	}
	a.prints("the CA is being replaced", "status")
	a.fails("is not in use on edge;", "serve", "replace-ca", "--finish", "--timeout", "15s")
	a.run("core", "status", "--server", b.core, "--tls", stolen)

	edge.start()
	for _, h := range []*host{a, a, b, c} {
		h.run("serve", "replace-ca", "--finish")
		if status, err := edge.post(token, h.Name); err != nil || !strings.Contains(status, stored) {
			t.Errorf("a message after the step on %s: got %s, %v", h.Name, status, err)
		}
	}

	// The thief trusts the new CA too, so only the servers can refuse.
	succeed(t, os.WriteFile(filepath.Join(stolen, "ca.crt"), []byte(read(t, stolen, "ca.crt")+read(t, newCA, "ca.crt")), 0o600))
	for _, h := range []*host{a, b, c} {
		h.await("refused", func() (string, error) {
			if _, err := h.try("core", "status", "--server", h.core, "--tls", stolen, "--timeout", "2s"); err != nil {
				return "refused", nil
			}
			return "the old certificate works", nil
		})
	}

	// New connections and new machines use the new CA.
	for _, h := range []*host{edge, a} {
		h.Stop(rig.Timeout)
		h.start().publish(token, "restarted-"+h.Name, stored)
	}
	newHost(t, "later").start("--join", b.run("serve", "invite", "--role", "edge"))
	a.await("finished", func() (string, error) {
		status, err := a.try("status")
		if strings.Contains(status, "the CA") {
			return status, err
		}
		return "finished", err
	})
}

func TestStatusNamesAForgottenWebhookSecret(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	edited := newHost(t, "edited").start()
	forgotten := newHost(t, "forgotten").start("--join", edited.run("serve", "invite"))

	edited.Stop(rig.Timeout)
	succeed(t, os.WriteFile(filepath.Join(edited.dir, "keys", "webhooks.secret"), []byte(rand.Text()+rand.Text()), 0o600))
	edited.start()

	forgotten.prints("edges differ in keys/webhooks.secret", "status")
}

func TestRemovedEdgeStaysOutWhenItsNameIsUsedAgain(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for _, role := range []string{"edge", "core"} {
		t.Run("by a new "+role, func(t *testing.T) {
			a := newHost(t, "a").start()
			stolen := newHost(t, "reused").start("--join", a.run("serve", "invite", "--role", "edge"))
			stolen.Kill()

			a.run("serve", "remove", "reused")
			replacement := newHost(t, "reused").start("--join", a.run("serve", "invite", "--role", role))
			replacement.publish(a.userToken(), "replacement", stored)

			stolen.with().Start(t)
			stolen.await("was removed from the cluster", stolen.log)
			stolen.publish(a.userToken(), "stolen", "503 Service Unavailable")
		})
	}
}

func TestRestoreOnAFormerEdgeMachine(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	lost := newHost(t, "lost").start()
	newHost(t, "survivor").start("--join", lost.run("serve", "invite", "--role", "edge")).Kill()
	backup := filepath.Join(t.TempDir(), "backup")
	lost.run("core", "backup", "--out", backup)
	lost.Kill()

	// The restore removes all machines of the backup, and so also the name of this one.
	restored := newHost(t, "survivor")
	succeed(t, os.CopyFS(filepath.Join(restored.dir, "keys"), os.DirFS(filepath.Join(lost.dir, "keys"))))
	restored.start("--restore", backup)

	restored.publish(restored.userToken(), "restored", stored)
}

func TestAuditLogHasOnlyRemovalsThatHappened(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	audited := func(h *host) bool { return strings.Contains(h.run("room", "audit"), "remove_machine") }

	a.fails("", "serve", "remove", "a")
	if audited(a) {
		t.Error("the audit log says that the last core machine was removed")
	}

	// The command's own machine cannot record its removal any more.
	b := newHost(t, "b").start("--join", a.run("serve", "invite"))
	c := newHost(t, "c").start("--join", a.run("serve", "invite"))
	c.prints("any one core node", "status")
	a.run("serve", "remove", "a")
	if !audited(b) {
		t.Error("the audit log lacks the removal")
	}

	// Core's own remedy does not bring a machine back.
	a.warns("join again with a new token", "status")
}

func TestReplaceCANeverReturnsToTheOldOne(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	founded := time.Now().Unix()
	oldKeys := t.TempDir()
	succeed(t, os.CopyFS(oldKeys, os.DirFS(filepath.Join(a.dir, "keys"))))
	edge := newHost(t, "edge").start("--join", a.run("serve", "invite", "--role", "edge"))
	edge.Stop(rig.Timeout) // so that the switch waits

	await.True(t, "a certificate's time differs", func() bool { return time.Now().Unix() > founded })
	newCA := filepath.Join(t.TempDir(), "new")
	a.run("cert", "init", "--dir", newCA, "--cluster", "a")
	a.run("serve", "replace-ca", newCA)

	// A machine that joins now trusts both CAs, but has only the old key.
	newcomer := newHost(t, "newcomer").start("--join", a.run("serve", "invite"))
	newcomer.fails("has not been given the new CA", "serve", "replace-ca", "--finish")
	newcomer.prints("a replacement cannot be cancelled", "serve", "replace-ca", oldKeys)

	edge.start()
	newcomer.run("serve", "replace-ca", newCA)
	a.run("serve", "replace-ca", "--finish")
	a.fails("is older than the present one", "serve", "replace-ca", oldKeys)
}
