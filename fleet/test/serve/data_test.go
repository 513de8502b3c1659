package serve

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func (h *host) log() (string, error) {
	text, err := os.ReadFile(h.LogFile)
	return string(text), err
}

func TestAdoptBackUpAndRestore(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	dev := newHost(t, "dev")
	dev.Args = []string{"dev", "--http", "127.0.0.1:0", "--tcp", "127.0.0.1:0", "--demo", "--delay", "0s"}
	dev.Start(t)
	dev.await("Ctrl-C", dev.log)
	printed := func(pattern string) string {
		return regexp.MustCompile(pattern).FindStringSubmatch(read(t, dev.LogFile))[1]
	}
	dev.http = printed(`http://(\S+)/v1/rooms`)
	devToken, devOperator, list := printed(`TOKEN=(\S+)`), filepath.Join(dev.dir, "operator"), filepath.Join(t.TempDir(), "words.txt")
	if err := os.WriteFile(list, []byte("%list 1\n%name words\nbadword\taction=block\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	dev.run("filter", "push", list, "--server", printed(`CORE_SERVER=(\S+)`), "--tls", devOperator)
	dev.publish(devToken, "adopted", stored)
	dev.prints("demo", "filter", "status", "--server", printed(`CORE_SERVER=(\S+)`), "--tls", devOperator)

	a, backups := newHost(t, "a"), filepath.Join(t.TempDir(), "backups")
	a.refuses(2, "stop the dev server", "--adopt", dev.dir)
	dev.Kill()
	a.refuses(2, "--adopt", "--data", dev.dir)
	a.killWhile([]string{"machine.json", "keys/ca.key"}, "--adopt", dev.dir)
	a.start("--adopt", dev.dir, "--backup-to", backups)
	if status := a.run("filter", "status"); strings.Contains(status, "\ndemo ") {
		t.Errorf("the demo's word list is in production:\n%s", status)
	}
	a.publish(devToken, "no", unauthorized)
	if _, err := a.try("room", "list", "--server", a.core, "--tls", devOperator, "--timeout", "2s"); err == nil {
		t.Error("the dev server's certificate is accepted")
	}
	if _, err := a.try("filter", "push", list, "--set", "other", "--key", filepath.Join(devOperator, "filter.key")); err == nil {
		t.Error("the dev server's key signs word lists")
	}
	a.run("filter", "remove", "other")
	if _, err := rig.Fetch(t.Context(), "http://"+a.http+"/v1/tracks/video:sample/comments"); err == nil || !strings.Contains(err.Error(), "401") {
		t.Errorf("a track without a token: %v", err)
	}
	check := func(h *host) {
		t.Helper()
		h.prints("adopted", "room", "history", "lobby")
		h.prints("in force", "filter", "status")
		h.publish(h.userToken(), "badword", `"blocked"`)
		h.run("webhook", "list")
		h.await(`part="edge"`, func() (string, error) { return rig.Fetch(t.Context(), "http://"+h.Ops+"/metrics") })
	}
	check(a)
	if list := a.run("placement", "list"); strings.Contains(list, "no voter") {
		t.Errorf("the simulated regions remain:\n%s", list)
	}
	a.await("stored a backup", a.log)
	wantNoSecrets(t, a, backups, a.LogFile)
	a.Kill()
	a.refuses(2, "already has data", "--restore", backups)
	if err := os.RemoveAll(filepath.Join(a.dir, "core")); err != nil {
		t.Fatal(err)
	}
	a.refuses(2, "typo", "--restore", backups+"typo")
	a.refuses(1, "words.txt", "--restore", list)
	a.refuses(2, "--restore BACKUP")
	user := a.userToken()
	a.start("--restore", backups).publish(user, "same-keys", stored)
	check(newHost(t, "b").start("--restore", backups))
}

// The backup has the record of b's join, whose token is still valid.
func TestCoreMachineRejoinsAfterRestore(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	b := newHost(t, "b").start("--join", a.run("serve", "invite"))
	backup := a.backup()
	b.Kill()
	a.loseData().start("--restore", backup)
	b.refuses(4, "move "+b.dir+" away, and join again with a token")
	newHost(t, "b").start("--join", a.run("serve", "invite")).publish(a.userToken(), "back", stored)
}
