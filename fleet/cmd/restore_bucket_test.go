package cmd

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/core/backup/location/s3test"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestRestoreDownloadsFromBucket(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, variable := range s3test.Start(t).Env {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	target := location.Target{Name: "s3://" + s3test.Bucket + "/chat/", Progress: func() {}}
	if _, err := target.Store(t.Context(), backup.Header{Cluster: "A", Content: backup.All}, func(w io.Writer) error {
		_, err := io.WriteString(w, "content")
		return err
	}); err != nil {
		t.Fatal(err)
	}
	sources, err := (&restoreFlags{From: []string{target.Name, "restore.go"}}).sources()
	if err != nil {
		t.Fatal(err)
	}
	found, err := downloadBackups(t.Context(), sources.Files, t.TempDir(), nil)
	files := found.Files
	if err != nil || len(files) != 2 || files[1].Path() != "restore.go" {
		t.Fatalf("got %v, %v; want a download and the local file", files, err)
	}
	if got, err := os.ReadFile(files[0].Path()); string(got) != "content" {
		t.Errorf("the download has %q: %v", got, err)
	}
}
