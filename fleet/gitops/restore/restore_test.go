package restore

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"
	"k8s.io/apimachinery/pkg/runtime"
	k8stesting "k8s.io/client-go/testing"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/datadir"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const (
	wholeBackup    = "../../../core/testdata/backup-level-3/all.backup"
	settingsBackup = "../../../core/testdata/backup-level-3/settings.backup"

	older, newer = "barrage-all-20300101T030700Z-AAAAAAAA.backup", "barrage-all-20300102T030700Z-AAAAAAAA.backup"
)

var local = Sources{Files: []string{wholeBackup}}

func (w *world) data(cluster string) string {
	return filepath.Join(w.dir, "data-core-"+cluster+"-0", "core")
}

// fill gives a node the data of a cluster of its own, and returns that cluster's id.
func (w *world) fill(cluster string) string {
	args := []string{"core", "restore", "--yes", "--from", wholeBackup, "--data", w.data(cluster), "--node", "core-" + cluster + "-0", "--advertise=localhost:7000"}
	w.check(barrage(w.t.Context(), args, nil, io.Discard, io.Discard))
	return w.id(cluster)
}

// id returns the cluster that a node has the data of; empty if it has none.
func (w *world) id(cluster string) string {
	if m, err := datadir.ReadMember(w.data(cluster)); err == nil {
		return m.Cluster
	}
	return ""
}

func (w *world) file(path string) []byte {
	content, err := os.ReadFile(path)
	w.check(err)
	return content
}

func (w *world) schedule(name string, content []byte) {
	w.check(os.MkdirAll(filepath.Join(w.dir, "backups"), 0o700))
	w.check(os.WriteFile(filepath.Join(w.dir, "backups", name), content, 0o600))
}

func TestNewestBackupsAreRestoredFromAnotherCluster(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // the kind of key that most operators have
	w.check(err)
	var encrypted bytes.Buffer
	plain, err := age.Encrypt(&encrypted, key.Recipient())
	w.check(err)
	_, err = plain.Write(w.file(wholeBackup))
	w.check(errors.Join(err, plain.Close()))
	w.schedule(older, []byte("not read"))
	w.schedule(newer, encrypted.Bytes())
	w.schedule("barrage-settings-20300102T035000Z-AAAAAAAA.backup", w.file(settingsBackup))
	w.addPod("ap-1", "edge", "stray")
	followTime = 0

	out, err := w.restore(Restore{Sources: Sources{Identity: []byte(key.String()), Erase: []byte("ann\n")}}, -1)
	w.check(err)
	w.runs()
	for _, want := range []string{newer, "will be missing", "erases 1 user", "WARNING", "core-eu-1-0.core.barrage.svc.eu-1.example.com:7000"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in:\n%s", want, out)
		}
	}
	if w.id("eu-1") == "" {
		t.Error("the first voter has no data")
	}
	if w.has(pods, "ap-1", "stray") || !w.has(pods, "ap-1", "edge") {
		t.Error("exactly the edge of another cluster must be restarted")
	}
}

func TestRestoreResumesAfterKill(t *testing.T) {
	need.Tier(t, need.Slow)
	r := Restore{Sources: Sources{Survivor: "core-us-1-0"}}
	for changes, done := 1, false; !done; changes++ {
		w := newWorld(t)
		before, serving := map[string]string{"us-1": w.fill("us-1"), "ap-1": w.fill("ap-1")}, map[string]bool{}
		w.started = func() { serving[w.id("eu-1")+w.id("us-1")+w.id("ap-1")] = true }
		_, err := w.restore(r, changes)
		done = err == nil
		if !done {
			_, err = w.restore(r, -1)
		}
		w.check(err)
		w.runs()
		if now := w.id("us-1"); now == "" || now == before["us-1"] || len(serving) != 1 || !serving[now] {
			t.Fatalf("killed after %d changes: nodes were started with the clusters %v, and the survivor now has %q", changes, serving, now)
		}
		for cluster, id := range before {
			if aside := datadir.Replaced(w.data(cluster)); len(aside) == 0 || aside[0] != id {
				t.Fatalf("killed after %d changes: %s has set aside %v, not %s", changes, cluster, aside, id)
			}
		}
	}
}

func TestRefusedRestoreChangesNothing(t *testing.T) {
	noTo := func(word string) func(string) error {
		return func(question string) error {
			if strings.Contains(question, word) {
				return errors.New("no to " + word)
			}
			return nil
		}
	}
	w := newWorld(t)
	before := w.fill("us-1")
	w.schedule(newer, w.file(wholeBackup)[:900])
	for _, c := range []struct {
		r        Restore
		wantText string
		stops    bool
	}{
		{Restore{Sources: local, DryRun: true}, "", false},
		{Restore{Sources: local, Confirm: noTo("aside")}, "no to aside", false},
		{Restore{}, "name them with --backup", false},
		{Restore{Sources: Sources{Backups: []string{older}}}, "has no backup " + older, false},
		{Restore{Sources: Sources{Files: []string{wholeBackup, "gone"}}}, "open gone", false},
		{Restore{Sources: Sources{Survivor: "c1"}}, "no such voter", false},
		{Restore{Sources: Sources{Survivor: "core-us-1-0"}, Confirm: noTo("read")}, "no to read", false},
		{Restore{Sources: Sources{Survivor: "core-us-1-0"}, Confirm: noTo("aside")}, "no to aside", true},
		{Restore{Sources: Sources{Survivor: "core-ap-1-0"}}, "data-core-ap-1-0", true},
	} {
		stopped := false
		w.started = func() { stopped = true }
		_, err := w.restore(c.r, -1)
		if (err == nil) != (c.wantText == "") || err != nil && !strings.Contains(err.Error(), c.wantText) || stopped != c.stops || w.id("us-1") != before {
			t.Errorf("want %q and the same data: %v, stopped %t", c.wantText, err, stopped)
		}
		w.runs()
	}
}

func TestUnreachableClusterIsRefused(t *testing.T) {
	w, down := newWorld(t), "ap-1"
	w.client.PrependReactor("*", "*", func(a k8stesting.Action) (bool, runtime.Object, error) { return a.GetNamespace() == down, nil, io.EOF })
	if _, err := w.restore(Restore{Sources: local}, -1); err == nil || !strings.Contains(err.Error(), "--without ap-1") {
		t.Error(err)
	}
	down = ""
	w.runs()
}

func TestUnfinishedRestoreIsNotTakenForAnother(t *testing.T) {
	w := newWorld(t)
	w.started = func() { w.left = 0 }
	if _, err := w.restore(Restore{Sources: local}, -1); err == nil || !strings.Contains(err.Error(), "Run the command again") {
		t.Fatal(err)
	}
	w.started = func() {}
	if _, err := w.restore(Restore{}, -1); err == nil || !strings.Contains(err.Error(), "repeat that command") {
		t.Errorf("other sources: %v", err)
	}
	w.check(errors.Join(w.store.Delete(claims, "eu-1", "data-core-eu-1-0"), os.RemoveAll(w.data("eu-1"))))
	if _, err := w.restore(Restore{Sources: local}, -1); err != nil || w.id("eu-1") == "" {
		t.Errorf("after another loss, nothing was restored: %v", err)
	}
	w.runs()
}

// backupOfCluster returns wholeBackup with another cluster in its header.
func (w *world) backupOfCluster(cluster string) []byte {
	reader, err := backup.NewReader(bytes.NewReader(w.file(wholeBackup)))
	w.check(err)
	reader.Header.Cluster = cluster

	var content bytes.Buffer
	writer, err := backup.NewWriter(&content, reader.Header)
	w.check(err)
	for _, shard := range reader.Header.Shards {
		w.check(reader.Each(shard.ID, func(key, value []byte) error { return writer.Add(shard.ID, key, value) }))
	}
	w.check(writer.End())
	return content.Bytes()
}

func TestForkedVolumeSuggestsTheBackupFlag(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.schedule(older, w.file(wholeBackup))
	w.schedule("barrage-all-20300102T030700Z-BBBBBBBB.backup", w.backupOfCluster("BBBBBBBB"))

	_, err := w.restore(Restore{DryRun: true}, -1)
	if want := "--backup " + older; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}

	_, err = w.restore(Restore{DryRun: true, Sources: Sources{Backups: []string{older}}}, -1)
	w.check(err)
}

func TestCloneOnTheVolumeIsNotChosenSilently(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	w.schedule(newer, w.backupOfCluster("AAAAAAAA"))

	// The mark of the older file names an audit record that the newer one does not have.
	w.schedule(older, w.backupOfCluster("AAAAAAAA"))
	w.schedule("."+strings.TrimSuffix(older, ".backup")+".1-0000000000000000-RUN-60.mark", nil)

	_, err := w.restore(Restore{DryRun: true}, -1)
	if want := older + " has data that the newest backups"; err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}

	_, err = w.restore(Restore{DryRun: true, Sources: Sources{Backups: []string{newer}}}, -1)
	w.check(err)
}
