package rollout

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
)

// remote is a bare repository with one commit on main.
func remote(t *testing.T) string {
	t.Helper()
	bare, work := gittest.New(t)
	gittest.Write(t, work, "clusters/eu/eu-1/a.yaml", "v1\n")
	gittest.Write(t, work, "clusters/us/us-1/a.yaml", "v1\n")
	gittest.Push(t, work, "first")
	return bare
}

func clone(t *testing.T, url, sign string) *Repo {
	t.Helper()
	r, err := Open(t.Context(), gittest.Clone(t, url, sign), RepoOptions{Branch: "main"})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// byHand pushes a file to main with git, signed by key unless that is empty. Its text is also the commit's body.
func byHand(t *testing.T, url, name, text, key string) (commit string) {
	t.Helper()
	work := t.TempDir()
	gittest.Git(t, work, "clone", "--quiet", url, ".")
	gittest.Write(t, work, name, text)
	gittest.Push(t, work, "by hand\n\n"+text, gittest.SignedBy(key)...)
	return gittest.Git(t, work, "rev-parse", "HEAD")
}

func first(version string) Change {
	return Change{
		Folders: []string{"clusters/eu/eu-1"}, Files: map[string][]byte{"clusters/eu/eu-1/b.yaml": []byte(version + "\n")},
		Subject: "fleet: eu gets " + version, Trailers: Trailers{Rollout: "r-" + version, Version: version, Waves: 2},
	}
}

func TestWavesAreCommitsAndComeBack(t *testing.T) {
	url := remote(t)
	r := clone(t, url, "")
	base := r.Head()
	one, err := r.Commit(t.Context(), first("v2"))
	if err != nil {
		t.Fatal(err)
	}
	if got := gittest.Git(t, url, "diff", "--name-status", base, one); got != "R100\tclusters/eu/eu-1/a.yaml\tclusters/eu/eu-1/b.yaml" && got != "D\tclusters/eu/eu-1/a.yaml\nA\tclusters/eu/eu-1/b.yaml" {
		t.Errorf("the commit: %s", got)
	}
	// Another user changes another region. Our region stays the same.
	other := byHand(t, url, "clusters/us/us-1/a.yaml", "by hand\n", "")
	r = clone(t, url, "")
	if got, err := r.Revisions(one, []string{"clusters/eu/eu-1"}); err != nil || !slices.Equal(got, []string{"main@sha1:" + one, "main@sha1:" + other}) {
		t.Errorf("%v %v", got, err)
	}
	if got, err := r.Revisions(one, []string{"clusters/us/us-1"}); err != nil || len(got) != 1 {
		t.Errorf("%v %v", got, err)
	}

	// A new process reads the same records.
	again := clone(t, url, "")
	records, err := again.Rollouts()
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}
	rec := records[0]
	wantEqual(t, "ID", rec.ID, "r-v2")
	wantEqual(t, "version", rec.Version, "v2")
	wantEqual(t, "base", rec.Base, base)
	wantEqual(t, "under way", rec.UnderWay(), true)
	if len(rec.Moved) != 1 {
		t.Fatalf("got %d moves, want 1", len(rec.Moved))
	}
	wantEqual(t, "commit of the move", rec.Moved[0].Commit, one)
	wantEqual(t, "the move lacks a time", rec.Moved[0].At.IsZero(), false)

	back := &Rollback{Fleet: &job(t, url, "v2", &world{}).Fleet, ID: rec.ID, Evidence: "eu-1: 12 % of publishes are refused"}
	if err := errors.Join(Repeat(t.Context(), 0, back.Step), again.Fetch(t.Context())); err != nil {
		t.Fatal(err)
	}
	undone := again.Head()
	gittest.Git(t, url, "diff", "--quiet", base, undone, "--", "clusters/eu")
	if text := gittest.Git(t, url, "log", "-1", "--format=%B"); !strings.Contains(text, "12 % of publishes") {
		t.Error(text)
	}
	if got := gittest.Git(t, url, "show", undone+":clusters/us/us-1/a.yaml"); got != "by hand" {
		t.Errorf("the other user's change is %q", got)
	}
	records, err = again.Rollouts()
	if err != nil {
		t.Fatal(err)
	}
	wantEqual(t, "reverted by", records[0].Reverted, undone)
	wantEqual(t, "under way", records[0].UnderWay(), false)
	wantEqual(t, "evidence", records[0].Evidence, "eu-1: 12 % of publishes are refused")
}

// Two rollouts start at the same time. One of them gets an error and has changed
// nothing.
func TestConcurrentCommits(t *testing.T) {
	url := remote(t)
	a, b := clone(t, url, ""), clone(t, url, "")
	if _, err := a.Commit(t.Context(), first("v2")); err != nil {
		t.Fatal(err)
	}
	before := b.Head()
	if _, err := b.Commit(t.Context(), first("v3")); !errors.Is(err, gitrepo.ErrConflict) {
		t.Fatalf("%v", err)
	}
	if head := b.Head(); head != before {
		t.Error("the loser's clone has a commit that is nowhere else")
	}
	if err := b.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	records, err := b.Rollouts()
	if err != nil {
		t.Fatal(err)
	}
	if len(records) != 1 {
		t.Fatalf("got %d rollouts, want 1", len(records))
	}
	wantEqual(t, "version", records[0].Version, "v2")
	wantEqual(t, "under way", records[0].UnderWay(), true)
}

func TestGitErrors(t *testing.T) {
	url := remote(t)
	r := clone(t, url, "")
	c := first("v2")
	c.Files["clusters/us/us-1/x.yaml"] = nil
	if _, err := r.Commit(t.Context(), c); err == nil || !strings.Contains(err.Error(), "in none of") {
		t.Errorf("a file of another region: %v", err)
	}
	if err := r.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	same := first("v1")
	same.Trailers = Trailers{}
	same.Files = map[string][]byte{"clusters/eu/eu-1/a.yaml": []byte("v1\n")}
	if _, err := r.Commit(t.Context(), same); !errors.Is(err, ErrNothing) {
		t.Errorf("the same again: %v", err)
	}
	byHand(t, url, "clusters/x", "Fleet-Rollout: r9\nFleet-Wave: three\n", "")
	r = clone(t, url, "")
	if _, err := r.Rollouts(); err == nil || !strings.Contains(err.Error(), "it may have been written by hand") {
		t.Errorf("%v", err)
	}
}

// git pull can put a rollout's commits behind the second parent of a merge.
func TestRecordsSurviveMerge(t *testing.T) {
	url, work := remote(t), t.TempDir()
	gittest.Git(t, work, "clone", "--quiet", url, ".")
	gittest.Git(t, work, "commit", "--quiet", "--allow-empty", "-m", "mine")
	if err := job(t, url, "v2", &world{}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	gittest.Git(t, work, "pull", "--quiet", "--no-rebase", "--no-edit")
	gittest.Git(t, work, "push", "--quiet")

	records, err := clone(t, url, "").Rollouts()
	if err != nil {
		t.Fatal(err)
	}
	if len(records) != 1 {
		t.Fatalf("got %d rollouts, want 1", len(records))
	}
	wantEqual(t, "moves", len(records[0].Moved), 3)
	wantEqual(t, "under way", records[0].UnderWay(), false)
}

func TestRollbackOfEarlierReleaseIsComplete(t *testing.T) {
	const trailers = "\n\nFleet-Rollout: r1\nFleet-Title: 1.0.2\nFleet-Version: sha256:ab\n"
	records, err := readRecords([]gitrepo.Commit{
		{Hash: "c", Message: "fleet: 1.0.2 was rolled back\n\ntoo slow" + trailers + "Fleet-End: reverted\n"},
		{Hash: "b", Parents: []string{"a"}, Message: "fleet: 1.0.2 for wave 1" + trailers + "Fleet-Wave: 1/3\nFleet-Level-Before: 2\n"},
	}, func(string) bool { return true })
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}

	rec := records[0]
	wantEqual(t, "under way", rec.UnderWay(), false)
	wantEqual(t, "failed", rec.Failed, true)
	wantEqual(t, "reverted by", rec.Reverted, "c")
	wantEqual(t, "base", rec.Base, "a")
	wantEqual(t, "level", rec.Level, 2)
	wantEqual(t, "evidence", rec.Evidence, "too slow")
}

// wantEqual checks one value. what names it in the failure.
func wantEqual[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %+v, want %+v", what, got, want)
	}
}
