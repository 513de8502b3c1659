package serve

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// unitEnvironment returns the variables of Barrage that the shipped unit sets.
func unitEnvironment(t *testing.T) (variables []string) {
	unit := read(t, "../../../docs/examples/systemd/barrage.service")
	for _, match := range regexp.MustCompile(`(?m)^Environment=(BARRAGE_\S+)$`).FindAllStringSubmatch(unit, -1) {
		variables = append(variables, match[1])
	}
	return variables
}

// wipe stops a machine, and deletes its data.
func (h *host) wipe() {
	h.Kill()
	succeed(h.t, os.RemoveAll(h.dir))
}

func (h *host) wantEmptyDirectory() {
	h.t.Helper()
	if entries, _ := os.ReadDir(h.dir); len(entries) > 0 {
		h.t.Errorf("the refused start has left %v", entries)
	}
}

func TestServiceCreatesAClusterOnlyAfterInit(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a")
	a.Env = append(a.Env, unitEnvironment(t)...)

	a.refuses(2, "barrage serve init")
	a.wantEmptyDirectory()

	t.Log("init can be repeated until the cluster exists")
	a.run("serve", "init")
	a.run("serve", "init")
	a.start().publish(a.userToken(), "kept", stored)
	a.Kill()
	if _, err := a.try("serve", "init"); err == nil || !strings.Contains(err.Error(), "already belongs to a cluster") {
		t.Errorf("init in a member's directory: got %v, want a refusal", err)
	}
	a.start().prints("kept", "room", "history", "lobby")

	t.Log("a machine can still join")
	b := newHost(t, "b")
	b.Env = append(b.Env, unitEnvironment(t)...)
	b.start("--join", a.run("serve", "invite", "--role", "edge"))

	t.Log("the permission is lost with the data, also for a restore that is left in the settings")
	backup := a.backup()
	a.wipe()
	a.refuses(2, "--restore")
	a.refuses(2, "barrage serve init", "--restore", backup)
	a.run("serve", "init")
	a.start("--restore", backup).prints("kept", "room", "history", "lobby")
}

func TestFirstStartRefusesBesideBackups(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	backups := t.TempDir()
	a := newHost(t, "a", "--backup-to", backups).start()
	a.publish(a.userToken(), "kept", stored)
	a.run("core", "backup", "--out", backups+"/")

	b := newHost(t, "b", "--backup-to", backups)
	b.refuses(2, "--join")
	b.wantEmptyDirectory()
	b.start("--join", a.run("serve", "invite", "--role", "edge"))
	b.Kill()

	a.wipe()
	a.refuses(2, "--restore "+backups)
	a.wantEmptyDirectory()

	t.Log("init does not override that, and does not hinder the restore")
	a.run("serve", "init")
	a.refuses(2, "--restore "+backups)
	a.start("--restore", backups).prints("kept", "room", "history", "lobby")
	a.await("all keys are new", a.log)
	a.await("push your word lists again", a.log)
}

func TestFirstStartRefusesBesideBackupsInABucket(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprint(w, `<ListBucketResult><Contents><Key>chat/barrage-all-20260501T020000Z-3JY5GODH.backup</Key></Contents></ListBucketResult>`)
	}))
	defer bucket.Close()

	a := newHost(t, "a", "--backup-to", "s3://bucket/chat")
	a.Env = append(a.Env, "AWS_ENDPOINT_URL_S3="+bucket.URL, "AWS_REGION=eu", "AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret",
		"AWS_EC2_METADATA_DISABLED=true")

	a.refuses(2, "has the backups of a cluster")
	a.wantEmptyDirectory()
}

// A unit of 0.5.0 creates a cluster, with a CA of its own, at the address of a member that has lost its data.
func TestBothClustersReportTheOther(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	b := newHost(t, "b").start("--join", a.run("serve", "invite"))
	c := newHost(t, "c").start("--join", b.run("serve", "invite"))

	c.wipe()
	c.start()

	a.prints("the member's address "+c.core+" leads to a core node of another cluster", "status")
	c.prints("takes this node for one of its members", "status")
	c.prints("two-clusters.md", "status")
}

func TestFirstStartWarnsIfItCannotListTheBackups(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	notAFolder := filepath.Join(t.TempDir(), "file")
	succeed(t, os.WriteFile(notAFolder, nil, 0o600))

	a := newHost(t, "a", "--backup-to", notAFolder+"/").start()

	a.await("without knowing whether backup.to has the backups", a.log)
}
