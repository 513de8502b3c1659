package location_test

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"testing/iotest"
	"time"

	"filippo.io/age"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func text(content string, then error) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := io.WriteString(w, backup.Magic+content)
		return errors.Join(err, then)
	}
}

// contents reads all backups at a place.
func contents(t *testing.T, place string, stdin io.Reader, ids ...age.Identity) (all string, _ error) {
	t.Helper()
	found, err := location.Find(t.Context(), place, stdin, t.TempDir(), nil)
	for _, f := range found.Files {
		r, closer, err := f.Open(ids)
		if err != nil {
			return "", err
		}
		content, err := io.ReadAll(r)
		if err = errors.Join(err, closer.Close()); err != nil {
			return "", err
		}
		all += strings.TrimPrefix(string(content), backup.Magic) + " "
	}
	return strings.TrimSpace(all), err
}

func TestFolderKeepsBackupsThatAreNeeded(t *testing.T) {
	dir := t.TempDir()
	testKeep(t, dir, func() int {
		files, _ := os.ReadDir(dir)
		return len(files)
	})
}

func TestFolderReplacesNoBackup(t *testing.T) { testSameName(t, t.TempDir()) }

// testSameName lets a second job finish while the first one is writing, so that neither has the other's file in its listing.
func testSameName(t *testing.T, name string) {
	target := location.Target{Name: name, Progress: func() {}}
	header := backup.Header{Cluster: "A", Content: backup.All, Time: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}

	_, err := target.Store(t.Context(), header, func(w io.Writer) error {
		_, err := target.Store(t.Context(), header, text("fast", nil))
		return text("slow", err)(w)
	})

	if !errors.Is(err, location.ErrNameTaken) {
		t.Errorf("got %v, want %v", err, location.ErrNameTaken)
	}
	if got, err := contents(t, name, nil); got != "fast" {
		t.Errorf("the backup has %q, %v; want that of the job that finished first", got, err)
	}
}

// testKeep is the contract of Target.Keep. count returns how many backups the target has.
func testKeep(t *testing.T, name string, count func() int) {
	target := location.Target{Name: name, Keep: 2, Progress: func() {}}
	for day, step := range []struct {
		header backup.Header
		fails  error
		files  int
		newest string // days
	}{
		{backup.Header{Cluster: "A", Content: backup.All}, nil, 1, "0"},
		{backup.Header{Cluster: "A", Content: backup.Settings}, nil, 2, "0 1"},
		{backup.Header{Cluster: "A", Content: backup.All}, nil, 3, "2 1"},
		{backup.Header{Cluster: "A", Content: backup.All}, nil, 3, "3 1"},
		{backup.Header{Cluster: "A", Content: backup.All}, io.ErrShortWrite, 3, "3 1"},
		// All volumes are lost, and the nodes create an empty cluster.
		{backup.Header{Cluster: "B", Content: backup.All}, nil, 4, "3 5 1"},
		{backup.Header{Cluster: "B", Content: backup.All}, nil, 5, "3 6 1"},
		{backup.Header{Cluster: "B", Content: backup.All}, nil, 5, "3 7 1"},
		// After the restore, the earlier backups stay, because their clusters may still be running.
		{backup.Header{Cluster: "C", RenewedFrom: []string{"B", "A"}, Content: backup.All}, nil, 6, "3 7 8 1"},
		{backup.Header{Cluster: "C", RenewedFrom: []string{"B", "A"}, Content: backup.All}, nil, 7, "3 7 9 1"},
		// Backups of the settings never push out full ones.
		{backup.Header{Cluster: "C", RenewedFrom: []string{"B", "A"}, Content: backup.Settings}, nil, 8, "3 7 9 1 10"},
		{backup.Header{Cluster: "C", RenewedFrom: []string{"B", "A"}, Content: backup.Settings}, nil, 9, "3 7 9 1 11"},
	} {
		step.header.Time = time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)
		if _, err := target.Store(t.Context(), step.header, text(fmt.Sprint(day), step.fails)); !errors.Is(err, step.fails) {
			t.Fatal(err)
		}
		files := count()
		if newest, err := contents(t, target.Name, nil); err != nil || newest != step.newest || files != step.files {
			t.Fatalf("day %d: the newest are %q of %v, %v", day, newest, files, err)
		}
	}
}

func TestMissingIdentityNamesTheFlagOfServe(t *testing.T) {
	_, err := contents(t, location.Pipe, strings.NewReader("age-encryption.org/v1\n"))

	if err == nil || !strings.Contains(err.Error(), "--restore-identity") {
		t.Errorf("got %v, want an error that names --restore-identity", err)
	}
}

func TestEncryptedBackupDetectsEveryChangedByte(t *testing.T) {
	need.Tier(t, need.Slow)
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // the kind of key that most operators have
	if err != nil {
		t.Fatal(err)
	}
	target := location.Target{Name: filepath.Join(t.TempDir(), "b"), Recipients: location.Recipients{key.Recipient()}, Progress: func() {}}
	_, err = target.Store(t.Context(), backup.Header{}, text("private", nil))
	whole, _ := os.ReadFile(target.Name)
	if got, bad := contents(t, target.Name, nil, key); err != nil || got != "private" || bytes.Contains(whole, []byte("private")) {
		t.Fatal(got, err, bad)
	}
	for at := range whole {
		changed := bytes.Clone(whole)
		changed[at] ^= 1
		if _, err := contents(t, location.Pipe, bytes.NewReader(changed), key); err == nil {
			t.Fatalf("byte %d is not checked", at)
		}
	}
}

func TestPipeCarriesSeveralBackupsAsArchive(t *testing.T) {
	archive := archiveOf(t, fstest.MapFS{"d/a": {Data: []byte("one")}, "d/b": {Data: []byte("two")}})
	if got, err := contents(t, location.Pipe, bytes.NewReader(archive)); got != "one two" {
		t.Error(got, err)
	}
	if _, err := contents(t, location.Pipe, strings.NewReader("")); err == nil {
		t.Error("an empty pipe is accepted")
	}
}

func archiveOf(t *testing.T, files fstest.MapFS) []byte {
	t.Helper()
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err := errors.Join(w.AddFS(files), w.Close()); err != nil {
		t.Fatal(err)
	}
	return archive.Bytes()
}

func TestIncompleteArchiveIsRefused(t *testing.T) {
	whole := archiveOf(t, fstest.MapFS{"a": {Data: []byte(backup.Magic + "one")}, "b": {Data: []byte(backup.Magic + "two")}})
	scratch := t.TempDir()

	// A tar archive has blocks of 512 bytes. These cuts are in contents, in padding, in headers, and between all of them.
	for block := 512; block < len(whole); block += 512 {
		for _, length := range []int{block, block + 1, block + 100} {
			_, err := location.Find(t.Context(), location.Pipe, bytes.NewReader(whole[:length]), scratch, nil)
			if err == nil || !strings.Contains(err.Error(), "standard input is incomplete") {
				t.Errorf("%d of %d bytes: got the error %v, want one that calls the input incomplete", length, len(whole), err)
			}
		}
	}
}

func TestArchiveOfAFolderMayHaveOtherFiles(t *testing.T) {
	folder := fstest.MapFS{
		"backups/barrage-all-20260501T020000Z-3JY5GODH.backup": {Data: []byte(backup.Magic + "nightly")},
		"backups/renamed": {Data: []byte(backup.Magic + "renamed")},
		"backups/._barrage-all-20260501T020000Z-3JY5GODH.backup": {Data: []byte("attributes from macOS")},
		"backups/.barrage-123.partial":                           {Data: []byte(backup.Magic + "unfinished")},
		"backups/SHA256SUMS":                                     {Data: []byte("sums")},

		// A damaged backup must stop the restore.
		"backups/today.backup": {Data: []byte("emptied")},
		"backups/barrage-settings-20260501T030000Z-3JY5GODH.backup": {Data: []byte("damaged")},
	}

	got, err := contents(t, location.Pipe, bytes.NewReader(archiveOf(t, folder)))

	if want := "nightly damaged renamed emptied"; got != want || err != nil {
		t.Errorf("got the backups %q and the error %v, want %q", got, err, want)
	}
}

func TestFolderAndItsArchiveNameTheSameIgnoredFiles(t *testing.T) {
	const (
		pruned     = "barrage-all-20260430T020000Z-3JY5GODH.backup"
		nightly    = "barrage-all-20260501T020000Z-3JY5GODH.backup"
		compressed = "barrage-all-20260502T020000Z-3JY5GODH.backup.gz"
	)
	files := fstest.MapFS{
		nightly:             {Data: []byte(backup.Magic)},
		nightly + ".sha256": {Data: []byte("sum")},
		"._" + compressed:   {Data: []byte("attributes from macOS")},
		compressed:          {Data: []byte("compressed")},
		"README":            {Data: []byte("text")},
		pruned + ".sha256":  {Data: []byte("sum")},
		pruned + ".gz":      {Data: []byte("compressed")},
	}
	dir := t.TempDir()
	if err := os.CopyFS(dir, files); err != nil {
		t.Fatal(err)
	}

	for place, want := range map[string]string{dir: filepath.Join(dir, compressed), location.Pipe: compressed} {
		found, err := location.Find(t.Context(), place, bytes.NewReader(archiveOf(t, files)), t.TempDir(), nil)

		if err != nil || len(found.Files) != 1 || !slices.Equal(found.Ignored, []string{want}) {
			t.Errorf("%s: got %+v and the error %v, want one backup, and %s ignored", place, found, err, want)
		}
	}
}

func TestFolderNamesARenamedBackupOnce(t *testing.T) {
	dir := t.TempDir()
	content := &fstest.MapFile{Data: []byte(backup.Magic)}
	if err := os.CopyFS(dir, fstest.MapFS{"barrage-all-20260501T020000Z-3JY5GODH.backup": content, "a.backup": content, "b": content}); err != nil {
		t.Fatal(err)
	}

	found, err := location.Find(t.Context(), dir, nil, "", nil)

	if want := []string{filepath.Join(dir, "a.backup"), filepath.Join(dir, "b")}; err != nil || !slices.Equal(found.Ignored, want) {
		t.Errorf("got the ignored files %q and the error %v, want %q", found.Ignored, err, want)
	}
}

func TestArchiveIsReadToTheEndOfItsStream(t *testing.T) {
	first := archiveOf(t, fstest.MapFS{"a": {Data: []byte("one")}})
	second := archiveOf(t, fstest.MapFS{"b": {Data: []byte("two")}})
	padding := make([]byte, 8192)

	got, err := contents(t, location.Pipe, bytes.NewReader(slices.Concat(first, padding, second, padding)))
	if want := "one two"; got != want || err != nil {
		t.Errorf("two archives: got %q and the error %v, want %q", got, err, want)
	}

	for wantErr, stream := range map[string]io.Reader{
		"other data follows": bytes.NewReader(slices.Concat(first, bytes.Repeat([]byte(backup.Magic), 100))),
		"is incomplete":      bytes.NewReader(slices.Concat(first, second[:600])),
		"the line is dead":   iotest.ErrReader(errors.New("the line is dead")),
	} {
		if _, err := contents(t, location.Pipe, stream); err == nil || !strings.Contains(err.Error(), wantErr) {
			t.Errorf("got the error %v, want one with %q", err, wantErr)
		}
	}
}

func TestLinkToABackupInAnArchiveIsRefused(t *testing.T) {
	archive := archiveOf(t, fstest.MapFS{
		"barrage-all-20260501T020000Z-3JY5GODH.backup": {Data: []byte(backup.Magic)},
		"barrage-all-20260502T020000Z-3JY5GODH.backup": {Data: []byte("../elsewhere"), Mode: fs.ModeSymlink},
	})

	_, err := contents(t, location.Pipe, bytes.NewReader(archive))

	if err == nil || !strings.Contains(err.Error(), "symbolic link") {
		t.Errorf("got the error %v, want one about the symbolic link", err)
	}
}

func TestArchiveOfAFolderKeepsItsMarksAndNotices(t *testing.T) {
	const cluster = "3JY5GODH"
	archive := archiveOf(t, fstest.MapFS{
		"backups/.barrage-all-20260501T020000Z-3JY5GODH.1207-5f0c2a9be1d4c377-QX4T7BNM2K-43200.mark": {},
		"backups/barrage-all-20260501T020000Z-3JY5GODH.backup":                                       {Data: []byte(backup.Magic)},
		"backups/barrage-fork-3JY5GODH-1207-0000000000000001.txt":                                    {Data: []byte("another copy")},
	})

	found, err := location.Find(t.Context(), location.Pipe, bytes.NewReader(archive), t.TempDir(), nil)
	files := found.Files
	if err != nil || len(files) != 1 {
		t.Fatalf("got the files %v and the error %v, want only the backup", files, err)
	}

	listing := files[0].Listing
	if backups := listing.Backups(cluster); len(backups) != 1 || len(backups[0].Marks) != 1 {
		t.Errorf("got the backups %v, want one with its mark", backups)
	}
	if notices := listing.Notices(cluster); len(notices) != 1 {
		t.Errorf("got the notices %v, want one", notices)
	}
}

func TestReadableBackupDoesNotFollowAnEncryptedOne(t *testing.T) {
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // the kind of key that most operators have
	if err != nil {
		t.Fatal(err)
	}
	folder := t.TempDir()

	// The steps share the folder, and each is a day after the one before.
	for day, step := range []struct {
		name        string
		header      backup.Header
		target      location.Target
		wantRefusal bool
	}{
		{name: "the first backup", header: backup.Header{Cluster: "A", Content: backup.All}},
		{name: "encryption begins", header: backup.Header{Cluster: "A", Content: backup.All}, target: location.Target{Recipients: location.Recipients{key.Recipient()}}},
		{name: "the key is forgotten", header: backup.Header{Cluster: "A", Content: backup.All}, wantRefusal: true},
		{name: "the other job lacks the key", header: backup.Header{Cluster: "A", Content: backup.Settings}, wantRefusal: true},
		{name: "after a restore", header: backup.Header{Cluster: "B", RenewedFrom: []string{"A"}, Content: backup.All}, wantRefusal: true},
		{name: "an unrelated cluster", header: backup.Header{Cluster: "C", Content: backup.All}},
		{name: "encryption ends on purpose", header: backup.Header{Cluster: "B", RenewedFrom: []string{"A"}, Content: backup.All}, target: location.Target{Unencrypted: true}},
		{name: "the schedule goes on", header: backup.Header{Cluster: "B", RenewedFrom: []string{"A"}, Content: backup.All}},
	} {
		step.target.Name = folder
		step.target.Progress = func() {}
		step.header.Time = time.Date(2026, 1, 1+day, 0, 0, 0, 0, time.UTC)

		_, err := step.target.Store(t.Context(), step.header, text("secret", nil))

		if refused := err != nil; refused != step.wantRefusal {
			t.Errorf("%s: got the error %v, want a refusal: %t", step.name, err, step.wantRefusal)
		}
	}
}
