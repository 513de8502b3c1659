package gittest

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage/filesystem"
	"github.com/go-git/go-git/v5/storage/memory"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// Clone returns an empty clone. sign is an SSH key file, or empty.
func Clone(t *testing.T, url, sign string) *gitrepo.Clone {
	t.Helper()
	c, err := gitrepo.Open(gitrepo.Options{URL: url, Dir: t.TempDir(), Sign: sign})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Reader returns a clone that reads a bare repository in place, without running git. It cannot fetch or push,
// and may miss what is pushed later.
func Reader(bare string) *gitrepo.Clone {
	return gitrepo.New(bare, filesystem.NewStorage(osfs.New(bare), cache.NewObjectLRUDefault()), nil)
}

// Memory is a remote that shares its objects with its clone, for tests with thousands of commits.
type Memory struct {
	Clone *gitrepo.Clone
	// Pushed is called after a branch has moved. Its error is that of the push, like a lost response.
	Pushed func(branch, before, after string) error

	now   func() time.Time
	store *memory.Storage
	heads map[string]plumbing.Hash
}

// NewMemory returns a remote whose branch main has one commit without files.
func NewMemory(now func() time.Time) *Memory {
	m := &Memory{now: now, store: memory.NewStorage(), Pushed: func(_, _, _ string) error { return nil }}
	m.heads = map[string]plumbing.Hash{"main": m.save(&object.Commit{TreeHash: m.save(&object.Tree{})})}
	m.Clone = gitrepo.New("memory", m.store, m)
	return m
}

func (m *Memory) save(o object.Object) plumbing.Hash {
	encoded := m.store.NewEncodedObject()
	_ = o.Encode(encoded) // to memory
	hash, _ := m.store.SetEncodedObject(encoded)
	return hash
}

// Head returns the newest commit of a branch.
func (m *Memory) Head(branch string) string { return m.heads[branch].String() }

// Fetch implements gitrepo.Backend.
func (m *Memory) Fetch(_ context.Context, branch string) (plumbing.Hash, error) {
	if m.heads[branch].IsZero() {
		return plumbing.ZeroHash, gitrepo.ErrNoBranch
	}
	return m.heads[branch], nil
}

// DefaultBranch implements gitrepo.Backend.
func (m *Memory) DefaultBranch(context.Context) (string, error) { return "main", nil }

// Commit implements gitrepo.Backend.
func (m *Memory) Commit(_ context.Context, c gitrepo.NewCommit) (plumbing.Hash, error) {
	who := object.Signature{Name: "t", Email: "t@example.com", When: m.now()}
	return m.save(&object.Commit{Author: who, Committer: who, Message: c.Message, TreeHash: c.Tree, ParentHashes: c.Parents}), nil
}

// Push implements gitrepo.Backend.
func (m *Memory) Push(_ context.Context, hash plumbing.Hash, branch string) error {
	commit, err := m.Clone.Read(hash.String())
	if err != nil {
		return err
	}
	if !m.heads[branch].IsZero() && commit.Parent() != m.Head(branch) {
		return errors.New("non-fast-forward")
	}
	m.heads[branch] = hash
	return m.Pushed(branch, commit.Parent(), commit.Hash)
}
