package pki

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestExpiryNoticeFollowsLifetime(t *testing.T) {
	const day = 24 * time.Hour
	for _, c := range []struct {
		lifetime, left time.Duration
		warns          bool
	}{{365 * day, 29 * day, true}, {365 * day, 31 * day, false}, {day, 8 * time.Hour, false}, {day, 2 * time.Hour, true}, {day, -day, true}} {
		creds, err := issue(t, newCA(t, "c1"), Edge, "e1", c.lifetime).Credentials()
		if err != nil {
			t.Fatal(err)
		}
		if err := creds.CheckExpiry(creds.Expires().Add(-c.left)); (err != nil) != c.warns {
			t.Errorf("%v of %v left: got %v", c.left, c.lifetime, err)
		}
	}
}

func TestUnusableFilesAreReportedUntilRepaired(t *testing.T) {
	dir := t.TempDir()
	keyFile := filepath.Join(dir, FileKey)
	log := slog.New(slog.DiscardHandler)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}

	must(issue(t, newCA(t, "c1"), Edge, "e1", time.Hour).Write(dir))
	key, err := os.ReadFile(keyFile)
	must(err)
	creds, err := Load(dir, log)
	must(err)
	serving, err := OpenServing(filepath.Join(dir, FileCert), keyFile, log)
	must(err)

	now := time.Now()
	creds.now = func() time.Time { return now }

	// The repair changes neither the time nor the size of the file, as with chown.
	modified := now.Add(time.Minute)
	for _, step := range []struct {
		name        string
		key         []byte
		wantProblem bool
	}{{"broken", make([]byte, len(key)), true}, {"repaired", key, false}} {
		must(os.WriteFile(keyFile, step.key, 0o600))
		must(os.Chtimes(keyFile, modified, modified))
		now = now.Add(servingEvery)

		if err := creds.CheckFiles(); (err != nil) != step.wantProblem {
			t.Errorf("%s credentials: got %v, want a problem: %t", step.name, err, step.wantProblem)
		}
		if err := serving.CheckFiles(now); (err != nil) != step.wantProblem {
			t.Errorf("%s certificate for clients: got %v, want a problem: %t", step.name, err, step.wantProblem)
		}
	}
}
