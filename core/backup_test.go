package core_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"filippo.io/age"

	"github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// backupOf returns the command line of a backup by a job, with further flags.
func (c *cluster) backupOf(n *node, flags ...string) []string {
	return append([]string{"backup", "--server", n.cfg.Advertise, "--tls", c.certificate(pki.Backup)}, flags...)
}

func (n *node) lastBackup(t *testing.T, content string) float64 {
	t.Helper()
	families, err := n.registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == "barrage_core_backup_last_timestamp_seconds" && m.GetLabel()[0].GetValue() == content {
				return m.GetGauge().GetValue()
			}
		}
	}
	return -1
}

func writeFile(t *testing.T, dir, name, text string) string {
	t.Helper()
	if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return filepath.Join(dir, name)
}

func TestBackupComesOnlyFromNodeThatIsUpToDate(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	behind, dir := c.nodes[2], t.TempDir()
	behind.kill(t)
	e := c.attach(c.nodes[0], 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	for i := range 20 {
		e.publish(room, "ann", fmt.Sprint("k", i), "hello")
	}
	e.published()
	var output string
	take := func(args ...string) func() bool { // it is refused during a long election
		return func() bool {
			out, err := run(t, args...)
			output = out
			return err == nil
		}
	}
	eventually(t, "a backup", take("backup", "--server", behind.cfg.Advertise+","+c.nodes[0].cfg.Advertise, "--tls", c.certificate(pki.Backup), "--out", dir))
	if !strings.Contains(output, "another node was used") {
		t.Errorf("the first node is down, but:\n%s", output)
	}
	c.start(behind)
	eventually(t, "a backup", take(c.backupOf(behind, "--out", dir)...))
	if !strings.Contains(output, "20 messages") {
		t.Errorf("a node that was away gives:\n%s", output)
	}
	c.nodes[0].kill(t)
	c.nodes[1].kill(t)
	refuses(t, "may not have the newest", c.backupOf(behind, "--out", dir)...)
	refuses(t, "may not call", "status", "--server", behind.cfg.Advertise, "--tls", c.certificate(pki.Backup))
	refuses(t, "may not call", "backup", "--out", dir, "--server", behind.cfg.Advertise, "--tls", c.certificate(pki.Edge))
}

func TestBackupsInOneSecondAreAllKept(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	s := startSingle(t)
	folder := t.TempDir()

	s.mustBackUp(t, folder)
	var jobs sync.WaitGroup
	for range 3 {
		jobs.Go(func() {
			if err := s.backUp(t, folder); err != nil {
				t.Error(err)
			}
		})
	}
	jobs.Wait()

	for _, pattern := range []string{"*.backup", ".*.mark"} {
		if files := filesIn(t, folder, pattern); len(files) != 4 {
			t.Errorf("got %q, want 4 files", files)
		}
	}
}

// objectStore behaves like storage behind signed URLs.
func objectStore(t *testing.T) string {
	t.Helper()
	var objects sync.Map
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch stored, _ := objects.Load(r.URL.Path); {
		case r.URL.Path == "/hangs":
			<-r.Context().Done()
		case r.URL.Path == "/moved":
			http.Redirect(w, r, "/?sig=secret", http.StatusFound)
		case r.URL.Query().Get("sig") != "secret":
			http.Error(w, "<Code>AccessDenied</Code>"+r.URL.RawQuery, http.StatusForbidden)
		case r.Method == http.MethodGet:
			fmt.Fprintf(w, "%s", stored)
		case r.ContentLength <= 0:
			w.WriteHeader(http.StatusLengthRequired)
		default:
			objects.Store(r.URL.Path, body)
		}
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func TestBackupCountsOnlyWhenStored(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	n, dir, store := c.nodes[0], t.TempDir(), objectStore(t)
	for why, flags := range map[string][]string{
		"AccessDenied":         {"--out", store + "/b?sig=old-secret"},
		"status 302":           {"--out", store + "/moved?sig=secret"},
		"has accepted nothing": {"--out", store + "/hangs?sig=secret", "--timeout", "5s"},
		"signed URL":           {"--out", "ftp://127.0.0.1/b"},
		"replace the full":     {"--out", store + "/b?sig=secret", "--only", "settings", "--shared-target"},
		"never overwritten":    {"--out", writeFile(t, dir, "notes", "important")},
		"needs a folder":       {"--out", filepath.Join(dir, "b"), "--keep", "2"},
		"not a public key":     {"--out", dir, "--encrypt-to", "AGE-secret"},
		"is empty":             {"--out", dir, "--encrypt-to", ""},
	} {
		if output := refuses(t, why, c.backupOf(n, flags...)...); strings.Contains(output, "secret") {
			t.Errorf("the error has a secret: %s", output)
		}
	}
	offline(t, c.backupOf(n, "--out", dir, "--only", "settings")...)
	offline(t, c.backupOf(n, "--out", store+"/folder/?sig=secret", "--only", "settings", "--shared-target")...)
	if output := offline(t, c.backupOf(n, "--out", store+"/own?sig=secret", "--only", "settings")...); !strings.Contains(output, "another URL") {
		t.Errorf("there is no warning:\n%s", output)
	}
	eventually(t, "the backup to count", func() bool { return n.lastBackup(t, "settings") > 0 })
	if at := n.lastBackup(t, "all"); at != 0 {
		t.Errorf("a backup of everything is recorded at %v", at)
	}

	key, err := age.GenerateX25519Identity() //nolint:staticcheck // the kind of key that most operators have
	if err != nil {
		t.Fatal(err)
	}
	identity := writeFile(t, dir, "key.txt", "# a comment\r\n"+key.String()+"\r\n")
	output := offline(t, c.backupOf(n, "--out-from", writeFile(t, dir, "url", store+"/live/?sig=secret\n"), "--encrypt-to", key.Recipient().String())...)
	object, _, _ := strings.Cut(strings.TrimPrefix(output, "saved and checked "), ": ")
	refuses(t, "--identity", "inspect", object+"?sig=secret")
	offline(t, "inspect", object+"?sig=secret", "--identity", identity)
	c.restart(n)
	eventually(t, "the backup to count after a restart", func() bool { return n.lastBackup(t, "all") > 0 })

	var piped bytes.Buffer
	if err := cmd.Command().Run(t.Context(), c.backupOf(n, "--out", "-"), &piped, io.Discard); err != nil {
		t.Fatal(err)
	}
	offline(t, "inspect", writeFile(t, dir, "piped", piped.String()))
}

func TestBackupBelowLevelWritesNothingNew(t *testing.T) {
	t.Parallel()
	c, n := startFirstRelease(t)
	dir := t.TempDir()
	if output := offline(t, c.backupOf(n, "--out", dir)...); !strings.Contains(output, "has not recorded it") {
		t.Errorf("there is no warning:\n%s", output)
	}
	n.kill(t)

	data := filepath.Join(t.TempDir(), "new")
	offline(t, "restore", "--from", dir, "--data", data, "--yes")
	if output := offline(t, "inspect", data); !strings.Contains(output, "level 1") {
		t.Errorf("the restore has changed the level:\n%s", output)
	}
}

func TestReplicaThatDiffersGivesNoBackup(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	if err := c.nodes[0].Shard(1).SetVerdict(replica.Differs, 1); err != nil {
		t.Fatal(err)
	}

	stream, err := rpc.NewBackupsClient(c.dial(c.nodes[0], pki.Operator, "op")).Take(t.Context(), &rpc.BackupRequest{})
	for err == nil {
		_, err = stream.Recv()
	}

	if !strings.Contains(err.Error(), replica.ErrDiffers.Error()) {
		t.Errorf("the backup ended with %v, want %v", err, replica.ErrDiffers)
	}
}
