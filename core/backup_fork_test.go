package core_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"filippo.io/age"

	"github.com/barrage-im/barrage/core/backup/location"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A single is a cluster of one node.
type single struct {
	*cluster

	n *node
}

func startSingle(t *testing.T) single {
	t.Helper()
	c := startCluster(t, 1)
	c.awaitLevel(rpc.Level)
	return single{c, c.nodes[0]}
}

// clone stops the node, copies its directory, and starts both.
func (s single) clone(t *testing.T) single {
	t.Helper()
	s.n.kill(t)
	other := startCluster(t, 0)
	if err := os.CopyFS(other.config(1).Data, os.DirFS(s.n.cfg.Data)); err != nil {
		t.Fatal(err)
	}

	clone := single{other, other.add()}
	s.start(s.n)
	s.ready(s.n)
	return clone
}

// backUp takes a backup in a second of its own, so that the backups in different folders are in order too.
func (s single) backUp(t *testing.T, folder string, flags ...string) error {
	t.Helper()
	second := time.Now().Unix()
	eventually(t, "the next second", func() bool { return time.Now().Unix() > second })
	_, err := run(t, s.backupOf(s.n, append([]string{"--out", folder}, flags...)...)...)
	return err
}

func (s single) mustBackUp(t *testing.T, folder string, flags ...string) {
	t.Helper()
	if err := s.backUp(t, folder, flags...); err != nil {
		t.Fatal(err)
	}
}

func (s single) wantForkReported(t *testing.T, want bool) {
	t.Helper()
	st, err := s.operator(s.n).ClusterStatus(t.Context(), &rpc.StatusRequest{})
	if err != nil {
		t.Fatal(err)
	}

	own := st.GetNodes()[0].GetKnownProblems().GetOwn()
	got := slices.ContainsFunc(own, func(p *rpc.Problem) bool { return p.GetKind() == string(problem.BackupsForked) })
	if got != want {
		t.Errorf("status reports a fork: %t, want %t; its problems are %v", got, want, own)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got the error %v, want one with %q", err, text)
	}
}

func filesIn(t *testing.T, folder, pattern string) []string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(folder, pattern))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

func moveFiles(t *testing.T, to string, files ...string) {
	t.Helper()
	for _, file := range files {
		if err := os.Rename(file, filepath.Join(to, filepath.Base(file))); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCloneStoresAndPrunesNothing(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	key, err := age.GenerateX25519Identity() //nolint:staticcheck // the kind of key that most operators have
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		flags       []string // of the original
		removeMarks bool
	}{
		"full":                         {},
		"encrypted settings":           {flags: []string{"--only", "settings", "--encrypt-to", key.Recipient().String()}},
		"without marks, as from 0.5.0": {removeMarks: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			folder := t.TempDir()
			original := startSingle(t)
			clone := original.clone(t)
			original.mustBackUp(t, folder, c.flags...)
			if c.removeMarks {
				moveFiles(t, t.TempDir(), filesIn(t, folder, "*.mark")...)
			}
			before := filesIn(t, folder, "*.backup")

			wantError(t, clone.backUp(t, folder, "--keep", "1"), filepath.Base(before[0]))
			clone.restart(clone.n)
			clone.wantForkReported(t, true)
			wantError(t, clone.backUp(t, folder, "--keep", "1"), "nothing was stored or deleted")
			if after := filesIn(t, folder, "*.backup"); !slices.Equal(after, before) {
				t.Errorf("the folder has %q, want %q", after, before)
			}

			clone.mustBackUp(t, t.TempDir())
			clone.wantForkReported(t, false)
		})
	}
}

func TestOriginalKeepsItsBackupsIfTheCloneStoresFirst(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder := t.TempDir()
	original := startSingle(t)
	original.mustBackUp(t, folder)
	shared := filesIn(t, folder, "*.backup")[0]
	clone := original.clone(t)

	clone.mustBackUp(t, folder, "--keep", "1")
	clone.mustBackUp(t, folder, "--keep", "1")
	if files := filesIn(t, folder, "*.backup"); len(files) != 2 || files[0] != shared {
		t.Fatalf("the folder has %q, want %s and the clone's newest backup", files, shared)
	}

	// Both are told, and so is a restore.
	wantError(t, original.backUp(t, folder), "nothing was stored or deleted")
	original.wantForkReported(t, true)
	wantError(t, clone.backUp(t, folder, "--keep", "1"), "no old ones were deleted")
	clone.wantForkReported(t, true)
	refuses(t, filesIn(t, folder, "*.txt")[0], "restore", "--from", folder, "--dry-run")

	// The runbook's way out.
	moveFiles(t, t.TempDir(), filesIn(t, folder, "*.backup")[1:]...)
	original.mustBackUp(t, folder)
	original.wantForkReported(t, false)
	offline(t, "restore", "--from", folder, "--dry-run")
	if notices := filesIn(t, folder, "*.txt"); len(notices) > 0 {
		t.Errorf("%q remain", notices)
	}
}

func TestOwnBackupsAreNoFork(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 3)
	c.awaitLevel(rpc.Level)
	folder, elsewhere := t.TempDir(), t.TempDir()

	failures := make(chan error)
	for _, n := range c.nodes {
		args := c.backupOf(n, "--out", folder, "--keep", "2")
		go func() {
			// A backup is refused during a long election.
			_, err := run(t, args...)
			for err != nil && strings.Contains(err.Error(), "try again") {
				_, err = run(t, args...)
			}
			failures <- err
		}()
	}
	for range c.nodes {
		if err := <-failures; err != nil {
			t.Errorf("a concurrent backup: %v", err)
		}
	}

	// An operator copies a backup without its mark, and deletes another but not its mark.
	s := single{c, c.nodes[1]}
	s.mustBackUp(t, elsewhere)
	moveFiles(t, t.TempDir(), filesIn(t, folder, "*.backup")[0])
	moveFiles(t, folder, filesIn(t, elsewhere, "*.backup")...)
	c.restart(c.nodes...)

	s.mustBackUp(t, folder, "--only", "settings")
	s.wantForkReported(t, false)
	offline(t, "restore", "--from", folder, "--dry-run")
}

func TestRestoreAsksWhichCopyIsMeant(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder, cloneFolder := t.TempDir(), t.TempDir()
	original := startSingle(t)
	original.mustBackUp(t, folder)
	clone := original.clone(t)
	original.mustBackUp(t, folder, "--only", "settings")
	originalFiles := filesIn(t, folder, "*.backup")

	// The clone's backups hide the original's behind their later dates.
	clone.mustBackUp(t, cloneFolder)
	clone.mustBackUp(t, cloneFolder, "--only", "settings")
	cloneFiles := filesIn(t, cloneFolder, "*.backup")
	refuses(t, "have diverged", "restore", "--dry-run", "--from", cloneFiles[0]+","+originalFiles[1])
	moveFiles(t, folder, filesIn(t, cloneFolder, "*")...)

	for _, marks := range []string{"with marks", "without marks"} {
		message := refuses(t, "have diverged", "restore", "--dry-run", "--from", folder)
		offers := regexp.MustCompile(`--from (\S+)`).FindAllStringSubmatch(message, -1)
		if want := "--from " + originalFiles[1] + "," + originalFiles[0] + "\n"; len(offers) != 2 || !strings.Contains(message, want) {
			t.Errorf("%s: want two offers, and one of them %q:\n%s", marks, want, message)
		}
		for _, offer := range offers {
			offline(t, "restore", "--dry-run", "--from", offer[1])
		}
		moveFiles(t, t.TempDir(), filesIn(t, folder, "*.mark")...)
	}
}

func TestCopiesThatUseTheSameNameAreNoticed(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	folder, cloneFolder := t.TempDir(), t.TempDir()
	original := startSingle(t)
	clone := original.clone(t)
	original.mustBackUp(t, folder)
	for range 3 { // so that the clone's audit log is the longer one
		clone.mustBackUp(t, cloneFolder, "--keep", "1")
	}

	// The clone has replaced the original's backup, but not its mark.
	content, err := os.ReadFile(filesIn(t, cloneFolder, "*.backup")[0])
	if err != nil {
		t.Fatal(err)
	}
	writeFile(t, folder, filepath.Base(filesIn(t, folder, "*.backup")[0]), string(content))
	refuses(t, "two copies", "restore", "--dry-run", "--from", folder)

	// The clone's backups have the names of the next seconds.
	var taken []string
	for ahead := range 4 {
		date := time.Now().Add(time.Duration(ahead) * time.Second).UTC().Format(location.TimeLayout)
		state, _ := original.n.State()
		taken = append(taken, writeFile(t, folder, fmt.Sprintf("barrage-all-%s-%.8s.backup", date, state.GetCluster()), string(content)))
	}
	wantError(t, original.backUp(t, folder), "no old ones were deleted")
	for _, file := range taken {
		if got, _ := os.ReadFile(file); !bytes.Equal(got, content) {
			t.Errorf("%s was replaced", file)
		}
	}
}

func TestRestoreAppliesNoSeqAcrossAFork(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	dir := t.TempDir()
	all, settings := filepath.Join(dir, "all.backup"), filepath.Join(dir, "settings.backup")

	old := startSingle(t)
	e := old.attach(old.n, 7, 1)
	lobby := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.publish(lobby, "ann", "k", "first")
	e.published()
	old.command(old.n, "backup", "--out", all)
	for _, user := range []string{"bob", "liz", "spam"} {
		e.publish(lobby, user, "k", "old")
	}
	e.published()
	old.n.kill(t)

	// The restored cluster uses the seqs 2 to 4 again.
	c, n, _ := restoreFrom(t, all)
	e = c.attach(n, 8, 1)
	for _, user := range []string{"troll", "eve", "spam"} {
		e.publish(lobby, user, "k", "new")
	}
	e.published()
	pinned := c.history(n, lobby, 4)[2]
	head, err := rpc.NewCoreClient(c.dial(n, pki.Edge, "edge")).Head(t.Context(), &rpc.HeadRequest{Room: lobby})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range []*rpc.Moderate{
		{Action: "retract", Seq: 2},
		{Action: "purge", User: "spam"},
		{Action: rpc.ActionConfigure, Configure: &wire.Configure{Set: &wire.Settings{Pinned: &wire.Message{Seq: 3}}}, Message: pinned, Epoch: head.GetEpoch()},
	} {
		m.Room = lobby
		m.Actor = "mod"
		m.Rank = uint32(rpc.Rank_MODERATOR)
		e.send(moderateCommand(t, m))
	}
	e.published()
	if pinOf(t, c, n, lobby) == nil {
		t.Fatal("the message is not pinned")
	}
	c.command(n, "backup", "--out", settings, "--only", "settings")

	c, n, output := restoreFrom(t, settings+","+old.n.cfg.Data)

	c.shows(n, lobby, "ann first", "bob old", "liz old", "spam retracted", "restore (purges spam and 5)")
	if pin := pinOf(t, c, n, lobby); pin != nil {
		t.Errorf("the pin %v names another user's message", pin)
	}
	if !strings.Contains(output, "clearings and retractions of single messages are not repeated") {
		t.Errorf("the plan has no warning:\n%s", output)
	}
}

func pinOf(t *testing.T, c *cluster, n *node, room string) *wire.Message {
	t.Helper()
	m, err := c.operator(n).ReadSettings(t.Context(), &rpc.RoomRequest{Room: room})
	if err != nil {
		t.Fatal(err)
	}
	return m.GetSettings().GetSettings().GetPinned()
}
