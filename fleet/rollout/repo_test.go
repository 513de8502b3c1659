package rollout

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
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
	r, err := Clone(t.Context(), url, "main", filepath.Join(t.TempDir(), "clone"), sign)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func first(version string) Change {
	return Change{
		Folders: []string{"clusters/eu/eu-1"}, Files: map[string][]byte{"clusters/eu/eu-1/b.yaml": []byte(version + "\n")},
		Subject: "fleet: eu gets " + version, Rollout: "r-" + version, Version: version, Wave: 0, Waves: 2,
	}
}

func TestWavesAreCommitsAndComeBack(t *testing.T) {
	url := remote(t)
	r := clone(t, url, "")
	base, err := r.Head(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	one, err := r.Commit(t.Context(), first("v2"))
	if err != nil {
		t.Fatal(err)
	}
	if got := gittest.Git(t, r.dir, "diff", "--name-status", base, one); got != "R100\tclusters/eu/eu-1/a.yaml\tclusters/eu/eu-1/b.yaml" && got != "D\tclusters/eu/eu-1/a.yaml\nA\tclusters/eu/eu-1/b.yaml" {
		t.Errorf("the commit: %s", got)
	}
	// Another user changes another region. Our region stays the same.
	gittest.Write(t, r.dir, "clusters/us/us-1/a.yaml", "by hand\n")
	gittest.Push(t, r.dir, "other")
	other, _ := r.Head(t.Context())
	if got, err := r.Revisions(t.Context(), one, []string{"clusters/eu/eu-1"}); err != nil || !slices.Equal(got, []string{"main@sha1:" + one, "main@sha1:" + other}) {
		t.Errorf("%v %v", got, err)
	}
	if got, err := r.Revisions(t.Context(), one, []string{"clusters/us/us-1"}); err != nil || len(got) != 1 {
		t.Errorf("%v %v", got, err)
	}

	// A new process reads the same records.
	again := clone(t, url, "")
	records, err := again.Rollouts(t.Context())
	if err != nil || len(records) != 1 {
		t.Fatal(records, err)
	}
	rec := records[0]
	if rec.ID != "r-v2" || rec.Version != "v2" || rec.Base != base || len(rec.Moved) != 1 || rec.Moved[0].Commit != one || rec.Moved[0].At.IsZero() || !rec.UnderWay() {
		t.Errorf("%+v", rec)
	}
	undone, err := again.Revert(t.Context(), rec, "fleet: eu goes back", "eu-1: 12 % of publishes are refused")
	if err != nil {
		t.Fatal(err)
	}
	gittest.Git(t, again.dir, "diff", "--quiet", base, undone, "--", "clusters/eu")
	if text := gittest.Git(t, again.dir, "log", "-1", "--format=%B"); !strings.Contains(text, "12 % of publishes") {
		t.Error(text)
	}
	if got := gittest.Git(t, again.dir, "show", undone+":clusters/us/us-1/a.yaml"); got != "by hand" {
		t.Errorf("the other user's change is %q", got)
	}
	if records, err = again.Rollouts(t.Context()); err != nil || records[0].Reverted != undone || records[0].UnderWay() || records[0].Evidence != "eu-1: 12 % of publishes are refused" {
		t.Errorf("%+v %v", records[0], err)
	}
}

// Two rollouts start at the same time. One of them gets an error and has changed
// nothing.
func TestConcurrentCommits(t *testing.T) {
	url := remote(t)
	a, b := clone(t, url, ""), clone(t, url, "")
	if _, err := a.Commit(t.Context(), first("v2")); err != nil {
		t.Fatal(err)
	}
	before, _ := b.Head(t.Context())
	if _, err := b.Commit(t.Context(), first("v3")); !errors.Is(err, ErrConflict) {
		t.Fatalf("%v", err)
	}
	if head, _ := b.Head(t.Context()); head != before {
		t.Error("the loser's clone has a commit that is nowhere else")
	}
	if err := b.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	records, err := b.Rollouts(t.Context())
	if err != nil || len(records) != 1 || records[0].Version != "v2" || !records[0].UnderWay() {
		t.Errorf("%+v %v", records, err)
	}
}

func TestGitErrors(t *testing.T) {
	url := remote(t)
	r := clone(t, url, "")
	if _, err := Clone(t.Context(), url, "mian", filepath.Join(t.TempDir(), "x"), ""); !errors.Is(err, ErrUnreachable) || !strings.Contains(err.Error(), "mian") {
		t.Errorf("no such branch: %v", err)
	}
	if _, err := Clone(t.Context(), url+"x", "main", filepath.Join(t.TempDir(), "x"), ""); !errors.Is(err, ErrUnreachable) {
		t.Errorf("no such repository: %v", err)
	}
	c := first("v2")
	c.Files["clusters/us/us-1/x.yaml"] = nil
	if _, err := r.Commit(t.Context(), c); err == nil || !strings.Contains(err.Error(), "in none of") {
		t.Errorf("a file of another region: %v", err)
	}
	if err := r.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	same := first("v1")
	same.Files = map[string][]byte{"clusters/eu/eu-1/a.yaml": []byte("v1\n")}
	if _, err := r.Commit(t.Context(), same); !errors.Is(err, ErrNothing) {
		t.Errorf("the same again: %v", err)
	}
	gittest.RefusePushes(t, url)
	if _, err := r.Commit(t.Context(), first("v2")); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "commits must be signed") {
		t.Errorf("a hook: %v", err)
	}
	if out := gittest.Git(t, r.dir, "status", "--porcelain"); out != "" {
		t.Errorf("a part of the change is left: %s", out)
	}
	gittest.Write(t, r.dir, "clusters/x", "y")
	gittest.Git(t, r.dir, "add", ".")
	gittest.Git(t, r.dir, "commit", "--quiet", "-m", "by hand\n\nFleet-Rollout: r9\nFleet-Wave: three\n")
	if _, err := r.Rollouts(t.Context()); err == nil || !strings.Contains(err.Error(), "it may have been written by hand") {
		t.Errorf("%v", err)
	}
}

// signer makes a new SSH key. Its public key is in a file beside it.
func signer(t *testing.T) string {
	t.Helper()
	need.Program(t, "ssh-keygen")
	key := filepath.Join(t.TempDir(), "key")
	if out, err := exec.CommandContext(t.Context(), "ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key).CombinedOutput(); err != nil {
		t.Fatalf("%s %v", out, err)
	}
	return key
}

// Commits are signed by the given key, and verified as Flux would do it.
func TestCommitsAreSigned(t *testing.T) {
	need.Tier(t, need.Slow)
	key := signer(t)
	url := remote(t)
	public, err := os.ReadFile(key + ".pub")
	if err != nil {
		t.Fatal(err)
	}
	signers := gittest.Write(t, t.TempDir(), "signers", "t@example.com "+string(public))
	r := clone(t, url, key)
	commit, err := r.Commit(t.Context(), first("v2"))
	if err != nil {
		t.Fatal(err)
	}
	gittest.Git(t, r.dir, "-c", "gpg.ssh.allowedSignersFile="+signers, "verify-commit", commit)
	if _, err := git(t.Context(), r.dir, "-c", "gpg.ssh.allowedSignersFile="+signers, "verify-commit", commit+"^"); err == nil {
		t.Error("a commit without a signature is verified")
	}
}

// A signature also approves the commits below it. So nothing is signed on top of
// unsigned changes until one of the signers has approved them.
func TestSigningRefusesUnsignedBase(t *testing.T) {
	need.Tier(t, need.Slow)
	key, stranger := signer(t), signer(t)
	url := remote(t)
	r := clone(t, url, key)
	tagged := func(before, after []byte) bool {
		beforeTag := func(b []byte) string { s, _, _ := strings.Cut(string(b), "tag:"); return s }
		return beforeTag(before) == beforeTag(after)
	}
	if err := r.RequireSignatures(key+".pub", tagged); err != nil {
		t.Fatal(err)
	}
	other := clone(t, url, "")
	push := func(name, text string, sign ...string) {
		t.Helper()
		if err := other.Fetch(t.Context()); err != nil {
			t.Fatal(err)
		}
		gittest.Write(t, other.dir, name, text)
		gittest.Push(t, other.dir, "by "+name, sign...)
	}
	by := func(key string) []string {
		return []string{"-c", "gpg.format=ssh", "-c", "user.signingkey=" + key, "-c", "commit.gpgsign=true"}
	}
	version := 1
	commits := func() error {
		t.Helper()
		if err := r.Fetch(t.Context()); err != nil {
			t.Fatal(err)
		}
		version++
		before, _ := r.Head(t.Context())
		_, err := r.Commit(t.Context(), first("v"+strconv.Itoa(version)))
		if head, _ := r.Head(t.Context()); err != nil && (head != before || gittest.Git(t, r.dir, "status", "--porcelain") != "") {
			t.Error("a part of the change is left")
		}
		return err
	}
	refused := func(what, names string) {
		t.Helper()
		if err := commits(); !errors.Is(err, ErrUnsigned) || !strings.Contains(err.Error(), names) {
			t.Errorf("%s: %v", what, err)
		}
	}

	refused("a repository that nobody has signed", "none of the newest 1 commits")
	push(Description, "name: live\ntag: 1\n", by(key)...)
	if err := commits(); err != nil {
		t.Errorf("on top of a signature: %v", err)
	}
	push(Description, "name: live\ntag: 2\n")
	if err := commits(); err != nil {
		t.Errorf("on top of a new tag: %v", err)
	}
	push(Description, "name: mine\ntag: 2\n")
	refused("a description that nobody has signed", Description)
	push(Description, "name: live\ntag: 2\n")
	if err := commits(); err != nil {
		t.Errorf("after it was put back: %v", err)
	}
	push("clusters/us/us-1/a.yaml", "smuggled\n", by(stranger)...)
	refused("a signature of somebody else", "clusters/us/us-1/a.yaml was changed without a signature of the signers")
	push("README.md", "looked at\n", by(key)...)
	if err := commits(); err != nil {
		t.Errorf("after a signer has approved it: %v", err)
	}

	for text, wantText := range map[string]string{"": "no public SSH key", "# one\n-----BEGIN OPENSSH PRIVATE KEY-----\n": ":2: this is not a public SSH key"} {
		bad := gittest.Write(t, t.TempDir(), "bad", text)
		if err := r.RequireSignatures(bad, tagged); err == nil || !strings.Contains(err.Error(), wantText) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
