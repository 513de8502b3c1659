package serve

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func (h *host) backup() string {
	file := filepath.Join(h.t.TempDir(), "all.backup")
	h.run("core", "backup", "--out", file)
	return file
}

func (h *host) loseData() *host {
	h.Kill()
	if err := os.RemoveAll(filepath.Join(h.dir, "core")); err != nil {
		h.t.Fatal(err)
	}
	return h
}

func (h *host) addEdge(name string) *host {
	return newHost(h.t, name).start("--join", h.run("serve", "invite", "--role", "edge"))
}

func TestEdgeThatJoinedAfterTheBackupStops(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	backup := a.backup()
	late := a.addEdge("late")
	a.loseData().start("--restore", backup)
	if !late.Wait(rig.Timeout) {
		t.Fatal("the edge keeps serving")
	}
	late.refuses(2, "was restored")
	a.addEdge("late").publish(a.userToken(), "back", stored)
}

func TestEdgeThatWasRemovedAfterTheBackupStaysRemoved(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	gone := a.addEdge("gone")
	backup := a.backup()
	gone.Kill()
	a.run("serve", "remove", "gone")
	a.loseData().start("--restore", backup)
	if list := a.run("serve", "machines"); strings.Contains(list, "gone") {
		t.Fatalf("the edge is a member again:\n%s", list)
	}
	gone.with().Start(t)
	gone.await("not a member", gone.log)
}

func TestEdgeWithoutRecordIsListedAndRemovable(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a, edge := newHost(t, "a").start(), newHost(t, "stray")
	keys := filepath.Join(a.dir, "keys")
	a.run("cert", "issue", "--dir", keys, "--role", "edge", "--name", "stray", "--out", edge.dir)
	edge.flags = []string{
		"edge-node", "--name", "stray", "--region", "local", "--core", a.core, "--tls", edge.dir, "--drain", "1s",
		"--auth-keys", "EdDSA:" + filepath.Join(keys, "tokens.pub"), "--ops-listen", edge.Ops,
		"--listen-api", edge.http, "--listen-http", rig.FreeAddress(t),
	}
	edge.start().publish(a.userToken(), "attached", stored)
	a.prints("stray", "serve", "machines")
	a.run("serve", "remove", "stray")
	edge.publish(a.userToken(), "removed", "503 Service Unavailable")
}

// A backup has no record of itself, so the restored cluster would report a missing one until the next is due.
func TestRestoreIsFollowedByABackup(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	backups := t.TempDir()
	a := newHost(t, "a", "--backup-to", backups, "--backup-keep", "1").start()
	a.await("", func() (string, error) {
		_, err := os.Stat(filepath.Join(a.dir, "last-backup"))
		return "", err
	})
	a.loseData().LogFile += ".restored"
	a.start("--restore", backups).await("stored a backup", a.log)
	if files, _ := filepath.Glob(filepath.Join(backups, "*.backup")); len(files) != 2 {
		t.Errorf("got the backups %q, want the new one and the source of the restore", files)
	}
}

func TestBackupsOfAReplacedClusterAreReported(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	backups := t.TempDir()
	a := newHost(t, "a", "--backup-to", backups, "--backup-keep", "1", "--backup-every", "1s").start()

	if err := os.WriteFile(filepath.Join(backups, "barrage-all-20010101T000000Z-REPLACED.backup"), nil, 0o600); err != nil {
		t.Fatal(err)
	}

	a.await("delete barrage-*-REPLACED.backup", a.log)
}

func TestRootLeavesFilesToTheOwner(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Root(t, "to give files to another user")
	t.Parallel()
	const service = 54321
	a := newHost(t, "a").start()
	backup := a.backup()
	a.loseData()
	if err := os.Chown(a.dir, service, service); err != nil {
		t.Fatal(err)
	}
	unrelated := filepath.Join(a.dir, "notes.txt")
	if err := os.WriteFile(unrelated, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()
	succeed(t, os.Chown(folder, service, service))
	a.start("--restore", backup, "--backup-to", folder).await("stored a backup", a.log)

	edge := newHost(t, "edge")
	succeed(t, os.Mkdir(edge.dir, 0o700))
	succeed(t, os.Chown(edge.dir, service, service))
	edge.start("--join", a.run("serve", "invite", "--role", "edge")).await("resolved", func() (string, error) {
		text, err := os.ReadFile(filepath.Join(edge.dir, "addresses.json"))
		return string(text), err
	})

	for _, h := range []*host{edge, a} {
		h.Stop(rig.Timeout)
		succeed(t, filepath.Walk(h.dir, func(path string, info fs.FileInfo, err error) error {
			if err != nil {
				return err
			}
			if uid := info.Sys().(*syscall.Stat_t).Uid; (uid == service) == (path == unrelated) {
				t.Errorf("%s belongs to user %d", path, uid)
			}
			return nil
		}))
	}

	for _, file := range backupsIn(t, folder) {
		info, err := os.Stat(file)
		succeed(t, err)
		if uid := info.Sys().(*syscall.Stat_t).Uid; uid != service {
			t.Errorf("%s belongs to user %d, want %d", file, uid, service)
		}
	}
}

func TestUnusableBackupFolderIsAProblemBeforeTheNextBackup(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder := filepath.Join(t.TempDir(), "backups")
	a := newHost(t, "a", "--backup-to", folder).start()
	a.await("stored a backup", a.log)
	a.Stop(rig.Timeout)

	// Unlike permissions, a file in the folder's place stops root too.
	succeed(t, os.RemoveAll(folder))
	succeed(t, os.WriteFile(folder, nil, 0o600))
	a.start()

	a.prints("the backup to "+folder+" failed", "status")
}

func TestFinishedRestoreCanBeRepeated(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	a := newHost(t, "a").start()
	backup := a.backup()
	a.loseData().start("--restore", backup).publish(a.userToken(), "newer", stored)
	a.Kill()

	moved := backup + ".moved"
	succeed(t, os.Rename(backup, moved))
	a.refuses(2, "already has data", "--restore", moved)
	a.start("--restore", backup).prints("newer", "room", "history", "lobby")
	a.await("keeps its present data", a.log)

	a.Kill()
	succeed(t, os.Rename(moved, backup))
	a.refuses(2, "already has data", "--restore", backup, "--restore-time", "backup")
	a.loseData().start("--restore", backup)
	if rooms := a.run("room", "list"); strings.Contains(rooms, "lobby") {
		t.Errorf("the second restore has kept newer data:\n%s", rooms)
	}
}

func TestJoinReplacesNoKey(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	token := newHost(t, "a").start().run("serve", "invite", "--role", "edge")
	b := newHost(t, "b")
	own := filepath.Join(b.dir, "keys", "tokens.pub")
	succeed(t, os.MkdirAll(filepath.Dir(own), 0o700))
	succeed(t, os.WriteFile(own, []byte("another key"), 0o600))

	b.refuses(2, "other keys than the cluster (tokens.pub)", "--join", token)
	succeed(t, os.Remove(own))
	b.start("--join", token)
}

func TestBackupCountsIfPruningFails(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	backups := t.TempDir()
	a := newHost(t, "a").start()
	a.run("core", "backup", "--out", backups)
	a.Kill()

	// Not even root can remove a folder that has content.
	files, err := filepath.Glob(filepath.Join(backups, "*.backup"))
	succeed(t, err)
	older := regexp.MustCompile(`\d{8}T`).ReplaceAllString(filepath.Base(files[0]), "20200101T")
	succeed(t, os.MkdirAll(filepath.Join(backups, older, "content"), 0o700))

	a.start("--backup-to", backups, "--backup-keep", "1", "--backup-every", "1s").await("could not be removed", a.log)
	if count := strings.Count(read(t, a.LogFile), "stored a backup"); count < 2 {
		t.Errorf("%d backups count, want also the second, which is the first to prune", count)
	}
}
