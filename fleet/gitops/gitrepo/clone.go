// Package gitrepo reads, signs and pushes Git commits, with or without the program git.
package gitrepo

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os/exec"
	"regexp"
	"time"

	"github.com/go-git/go-billy/v5/osfs"
	"github.com/go-git/go-git/v5"
	"github.com/go-git/go-git/v5/config"
	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/plumbing/cache"
	"github.com/go-git/go-git/v5/plumbing/object"
	"github.com/go-git/go-git/v5/storage"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// Errors of Fetch and Push.
var (
	// ErrConflict means that the branch has moved. Fetch, and decide again.
	ErrConflict = errors.New("another commit was pushed in the meantime")
	// ErrRefused means that the remote has rejected the push.
	ErrRefused = errors.New("the remote refuses the push")
	// ErrUnreachable means that the remote does not respond, or lacks the repository or the branch.
	ErrUnreachable = errors.New("the repository cannot be read")
	// ErrNoBranch comes together with ErrUnreachable.
	ErrNoBranch = errors.New("there is no such branch")
)

const (
	transferTimeout = 5 * time.Minute
	cacheSize       = 8 * cache.MiByte
)

// An Author is the author and committer of a commit.
type Author struct{ Name, Email string }

// defaultAuthor is used unless the commit has an author, or git has one configured.
var defaultAuthor = Author{"barrage fleet", "fleet@barrage.invalid"}

// A NewCommit is a commit that is about to be stored.
type NewCommit struct {
	Tree    plumbing.Hash
	Parents []plumbing.Hash
	Message string
	Author  Author // zero: the default
}

// A Backend does what needs credentials or keys.
type Backend interface {
	// Fetch stores the objects of a branch, and returns its newest commit.
	Fetch(ctx context.Context, branch string) (plumbing.Hash, error)
	// DefaultBranch returns the branch that a new clone checks out; empty if that branch has no commit.
	DefaultBranch(ctx context.Context) (string, error)
	// Commit stores a commit, and signs it if there is a key.
	Commit(ctx context.Context, c NewCommit) (plumbing.Hash, error)
	// Push creates a branch, or moves it forward.
	Push(ctx context.Context, commit plumbing.Hash, branch string) error
}

// A Clone is a copy of a repository, without a work tree. It is not safe for concurrent use.
type Clone struct {
	store   storage.Storer
	backend Backend
	name    string                     // the repository's name in error messages
	entries map[place]object.TreeEntry // cache of the files and folders that have been looked up
}

// New returns a clone whose backend writes to store.
func New(name string, store storage.Storer, backend Backend) *Clone {
	return &Clone{store: store, backend: backend, name: name, entries: map[place]object.TreeEntry{}}
}

// Options say where a repository is. Their files are read at each use, so they can be replaced.
type Options struct {
	URL         string
	Dir         string // for the clone; it must be empty or not exist
	Credentials string // directory with the entries of Flux's Git Secret; empty: git's own, if git is installed
	Sign        string // file with an SSH key; empty: as git's settings say
}

// Open makes an empty clone.
func Open(o Options) (*Clone, error) {
	store := filesystem.NewStorage(osfs.New(o.Dir), cache.NewObjectLRU(cacheSize))
	repo, err := git.Init(store, nil)
	if err != nil {
		return nil, fmt.Errorf("create a clone in %s: %w", o.Dir, err)
	}
	remote, err := repo.CreateRemote(&config.RemoteConfig{Name: git.DefaultRemoteName, URLs: []string{o.URL}})
	if err != nil {
		return nil, err
	}

	name := o.URL
	if u, err := url.Parse(o.URL); err == nil {
		name = u.Redacted()
	}

	// Prefer the git program, which knows the user's own credentials. Without it, or with explicit credentials, use go-git.
	if _, err := exec.LookPath("git"); err == nil && o.Credentials == "" {
		return New(name, store, &program{o, store}), nil
	}
	return New(name, store, &library{Options: o, store: store, remote: remote}), nil
}

// Fetch returns the newest commit of a branch.
func (c *Clone) Fetch(ctx context.Context, branch string) (head string, err error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()
	hash, err := c.backend.Fetch(ctx, branch)
	if err != nil {
		return "", fmt.Errorf("%w: branch %s of %s: %w", ErrUnreachable, branch, c.name, err)
	}
	return hash.String(), nil
}

// DefaultBranch returns the branch that a new clone checks out; empty if that branch has no commit.
func (c *Clone) DefaultBranch(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()

	branch, err := c.backend.DefaultBranch(ctx)
	if err != nil {
		return "", fmt.Errorf("%w: %s: %w", ErrUnreachable, c.name, err)
	}
	return branch, nil
}

// Servers report why a push has failed only as text.
var (
	conflictText = regexp.MustCompile(`fetch first|non-fast-forward|cannot lock ref|failed to update ref|incorrect old value|object not found`)
	refusalText  = regexp.MustCompile(`rejected|denied|\b403\b|command error on|authorization failed|authentication required|read.only`)
)

// Push moves a branch forward. After ErrUnreachable, only the next Fetch shows whether it has moved.
func (c *Clone) Push(ctx context.Context, commit, branch string) error {
	ctx, cancel := context.WithTimeout(ctx, transferTimeout)
	defer cancel()

	err := c.backend.Push(ctx, plumbing.NewHash(commit), branch)
	switch {
	case err == nil:
		return nil
	case conflictText.MatchString(err.Error()):
		return fmt.Errorf("%w: %w", ErrConflict, err)
	case refusalText.MatchString(err.Error()):
		return fmt.Errorf("%w to %s: %w", ErrRefused, branch, err)
	default:
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
}

func fetchSpec(branch string) string {
	return "+refs/heads/" + branch + ":refs/remotes/origin/" + branch
}

func pushSpec(commit plumbing.Hash, branch string) string {
	return commit.String() + ":refs/heads/" + branch
}

// fetched returns the commit that a branch had at its last fetch.
func fetched(store storage.Storer, branch string) (plumbing.Hash, error) {
	ref, err := store.Reference(plumbing.NewRemoteReferenceName(git.DefaultRemoteName, branch))
	if err != nil {
		return plumbing.ZeroHash, err
	}
	return ref.Hash(), nil
}
