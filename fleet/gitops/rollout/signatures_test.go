package rollout

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// signing returns a clone that signs with key, and trusts only that. Text after "tag:" needs no signature.
func signing(t *testing.T, url, branch, key string) *Repo {
	t.Helper()
	r, err := Open(t.Context(), gittest.Clone(t, url, key), RepoOptions{Branch: branch, Source: "main", Signers: key + ".pub", Minor: func(a, b []byte) bool {
		a, _, _ = bytes.Cut(a, []byte("tag:"))
		b, _, _ = bytes.Cut(b, []byte("tag:"))
		return bytes.Equal(a, b)
	}})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func wantUnsigned(t *testing.T, err error, text string) {
	t.Helper()
	if text == "" && err != nil {
		t.Errorf("got %v, want no error", err)
	}
	if text == "" {
		return
	}

	if !errors.Is(err, ErrUnsigned) {
		t.Fatalf("err: got %q, want it to wrap %q", err, ErrUnsigned)
	}
	if !strings.Contains(err.Error(), text) {
		t.Errorf("error: got %q, want it to contain %q", err.Error(), text)
	}
}

// A signature also approves the commits below it.
func TestSigningRefusesUnsignedBase(t *testing.T) {
	need.Tier(t, need.Slow)
	key, stranger, url := gittest.Key(t), gittest.Key(t), remote(t)
	for _, c := range []struct{ name, text, key, refusal string }{
		{"README.md", "", "", "none of the newest 2 commits"},
		{FleetFile, "name: live\ntag: 1\n", key, ""},
		{FleetFile, "name: live\ntag: 2\n", "", ""},
		{FleetFile, "name: mine\ntag: 2\n", "", FleetFile},
		{FleetFile, "name: live\ntag: 2\n", "", ""},
		{"clusters/us/us-1/a.yaml", "smuggled\n", stranger, "clusters/us/us-1/a.yaml was changed without a signature of the signers"},
		{"README.md", "reviewed\n", key, ""},
	} {
		byHand(t, url, c.name, c.text, c.key)
		_, err := signing(t, url, "main", key).Commit(t.Context(), first("v2"))
		wantUnsigned(t, err, c.refusal)
	}
	r := signing(t, url, "main", stranger)
	r.Signers = key + ".pub"
	if err := r.Fetch(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := r.Commit(t.Context(), first("v3")); err == nil || !strings.Contains(err.Error(), "would not accept") {
		t.Errorf("a key that is not a signer: %v", err)
	}
	head := byHand(t, url, "README.md", "Fleet-Rollout: forged\nFleet-Wave: 1/1\n", "")
	if rec := signing(t, url, "main", key).Unfinished(); rec.Newest == head {
		t.Error("an unsigned commit counts as a rollout")
	}
}

func TestSourceIsVerified(t *testing.T) {
	need.Tier(t, need.Slow)
	key, url := gittest.Key(t), remote(t)
	gittest.Git(t, url, "branch", "rendered", byHand(t, url, FleetFile, "name: live\ntag: 1\n", key))
	for _, c := range []struct{ name, text, key, refusal string }{
		{FleetFile, "name: live\ntag: 2\n", "", ""},
		{"README.md", "nothing reads it", "", ""},
		{FleetFile, "name: mine\ntag: 2\n", "", FleetFile},
		{"secrets/eu-1/a.yaml", "signed", key, ""},
		{"secrets/eu-1/a.yaml", "smuggled", "", "secrets/eu-1/a.yaml"},
	} {
		byHand(t, url, c.name, c.text, c.key)
		r := signing(t, url, "rendered", key)
		_, err := r.Wanted()
		wantUnsigned(t, errors.Join(err, r.CopySecrets(t.Context())), c.refusal)
	}
	if got := gittest.Git(t, url, "show", "rendered:secrets/eu-1/a.yaml"); got != "signed" {
		t.Errorf("the clusters have the secret %q", got)
	}
}

// Flux verifies only the newest commit, so a rollback must stay on top until it has arrived.
func TestUnsignedCommitsDoNotStopRollback(t *testing.T) {
	need.Tier(t, need.Slow)
	key, url, w := gittest.Key(t), remote(t), &world{broken: map[string]bool{"eu-1": true}}
	byHand(t, url, FleetFile, "tag: v1", key)
	byHand(t, url, "clusters/ap/ap-1/a.yaml", "v1", key)
	j := job(t, url, "tag: v2", w)
	j.Repo = signing(t, url, "main", key)
	runUntil := func(text string) {
		t.Helper()
		if err := j.Run(until(t, j, text)); !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
	}
	runUntil("moved to")
	byHand(t, url, "clusters/us/us-1/a.yaml", "smuggled", "")
	runUntil("rolling back")
	if eu, us := content(t, url, "eu-1"), content(t, url, "us-1"); eu != "v1" || us != "v1" {
		t.Errorf("eu has %q, us %q", eu, us)
	}
	w.beforeTag = map[string]bool{"eu-1": true}
	byHand(t, url, FleetFile, "tag: v2", "") // image automation
	runUntil("eu-1 is unknown")
	if !j.Repo.trusted(j.Repo.Head()) || j.Repo.Unfinished() == nil {
		t.Errorf("want a signed head, and an unfinished rollback: %q", gittest.Subjects(t, url))
	}
	w.beforeTag = nil
	if err := j.Run(t.Context()); !errors.Is(err, ErrReverted) {
		t.Error(err)
	}

	newKey := gittest.Key(t)
	byHand(t, url, "README.md", "the key was replaced", newKey)
	j.Repo = signing(t, url, "main", newKey)
	if attempts := j.Repo.Attempts(); len(attempts) == 0 || !attempts[0].Failed {
		t.Errorf("got the attempts %+v after a change of keys, want the failed one", attempts)
	}
}

func TestUnsignedMergeCannotReviveOldFleetFile(t *testing.T) {
	need.Tier(t, need.Slow)
	key, url := gittest.Key(t), remote(t)
	old, newest := byHand(t, url, FleetFile, "name: old", key), byHand(t, url, FleetFile, "name: new", key)
	for tree, refusal := range map[string]string{old: FleetFile, newest: ""} {
		gittest.Git(t, url, "update-ref", "refs/heads/main", gittest.Git(t, url, "commit-tree", "-m", "merge", "-p", old, "-p", newest, tree+"^{tree}"))
		_, err := signing(t, url, "main", key).Wanted()
		wantUnsigned(t, err, refusal)
	}
}

// An earlier fleet file says how to reach a leaving cluster, and is rendered into a signed commit.
func TestEarlierFleetFilesAreVerified(t *testing.T) {
	need.Tier(t, need.Slow)
	key, url := gittest.Key(t), remote(t)
	byHand(t, url, FleetFile, "approved", "")
	byHand(t, url, "README.md", "reviewed", key)
	byHand(t, url, FleetFile, "unsigned", "")
	head := byHand(t, url, FleetFile, "signed", key)
	texts, err := signing(t, url, "main", key).FleetFiles(head)
	if got := string(bytes.Join(texts, []byte(" "))); err != nil || got != "signed approved" {
		t.Errorf("got %q, %v", got, err)
	}
}
