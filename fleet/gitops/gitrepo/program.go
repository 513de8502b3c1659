package gitrepo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/go-git/go-git/v5/plumbing"
	"github.com/go-git/go-git/v5/storage/filesystem"
)

// program is the Backend on people's machines. It runs git, which knows their credential helpers and agents.
type program struct {
	Options
	store *filesystem.Storage
}

func (p *program) Fetch(ctx context.Context, branch string) (plumbing.Hash, error) {
	// git may write new pack files, which go-git finds only after it has read their indexes again.
	defer p.store.Reindex()

	// A garbage collection in the background would remove packs while they are read.
	if _, err := p.git(ctx, []string{"gc.auto=0", "maintenance.auto=false"}, "", "fetch", "--quiet", "--no-tags", "origin", fetchSpec(branch)); err != nil {
		if strings.Contains(err.Error(), "find remote ref") {
			err = ErrNoBranch
		}
		return plumbing.ZeroHash, err
	}
	return fetched(p.store, branch)
}

func (p *program) DefaultBranch(ctx context.Context) (string, error) {
	out, err := p.git(ctx, nil, "", "ls-remote", "--symref", "origin", "HEAD")

	// The first line is like "ref: refs/heads/master<tab>HEAD".
	target, _, _ := strings.Cut(out, "\tHEAD")
	if branch, found := strings.CutPrefix(target, "ref: refs/heads/"); found {
		return branch, nil
	}
	return "", err
}

func (p *program) Commit(ctx context.Context, c NewCommit) (plumbing.Hash, error) {
	// This command fails if the user has no name or email address configured.
	if _, err := p.git(ctx, nil, "", "var", "GIT_COMMITTER_IDENT"); err != nil {
		c.Author = cmp.Or(c.Author, defaultAuthor)
	}

	var settings []string
	if c.Author != (Author{}) {
		settings = append(settings, "user.name="+c.Author.Name, "user.email="+c.Author.Email)
	}
	if p.Sign != "" {
		settings = append(settings, "gpg.format=ssh", "user.signingkey="+p.Sign, "commit.gpgsign=true")
	}

	args := []string{"commit-tree"}
	for _, parent := range c.Parents {
		args = append(args, "-p", parent.String())
	}

	sign, err := p.git(ctx, settings, "", "config", "--type=bool", "--default=false", "commit.gpgsign")
	if err != nil {
		return plumbing.ZeroHash, err
	}
	if sign == "true" { // commit-tree does not read this setting
		args = append(args, "-S")
	}

	out, err := p.git(ctx, settings, c.Message, append(args, c.Tree.String())...)
	return plumbing.NewHash(out), err
}

func (p *program) Push(ctx context.Context, commit plumbing.Hash, branch string) error {
	_, err := p.git(ctx, nil, "", "push", "--quiet", "origin", pushSpec(commit, branch))
	return err
}

// git runs git in the clone, and returns its output. settings are configuration values such as "gc.auto=0".
func (p *program) git(ctx context.Context, settings []string, stdin string, args ...string) (string, error) {
	options := []string{"--git-dir", p.Dir}
	for _, s := range settings {
		options = append(options, "-c", s)
	}
	return run(ctx, options, stdin, args...)
}

// run runs git. Its error includes git's message.
func run(ctx context.Context, options []string, stdin string, args ...string) (string, error) {
	var out, stderr strings.Builder
	cmd := exec.CommandContext(ctx, "git", slices.Concat(options, args)...)
	cmd.Env = append(os.Environ(), "GIT_TERMINAL_PROMPT=0", "LC_ALL=C")
	cmd.Stdin = strings.NewReader(stdin)
	cmd.Stdout = &out
	cmd.Stderr = &stderr
	cmd.WaitDelay = 5 * time.Second // ssh or an HTTP helper may outlive git, and keep its output open

	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if ctx.Err() != nil {
			return "", ctx.Err()
		}
		// Not wrapped: git's exit code must not become ours.
		return "", fmt.Errorf("git %s: %s: %s", args[0], err.Error(), strings.TrimSpace(stderr.String()))
	}
	return strings.TrimSpace(out.String()), nil
}

// CheckedOut reports whether dir is in a work tree whose history has a commit.
func CheckedOut(ctx context.Context, dir, commit string) bool {
	_, err := run(ctx, []string{"-C", dir}, "", "merge-base", "--is-ancestor", commit, "HEAD")
	return err == nil
}

// WorkTree returns the root of the innermost work tree that contains an absolute path, which need not exist.
// It is empty if there is none. ignored reports whether git ignores the path there.
func WorkTree(ctx context.Context, path string) (root string, ignored bool) {
	for root = path; ; root = filepath.Dir(root) {
		if _, err := os.Lstat(filepath.Join(root, ".git")); err == nil {
			_, err := run(ctx, []string{"-C", root}, "", "check-ignore", "--quiet", path)
			return root, err == nil
		}
		if root == filepath.Dir(root) {
			return "", false
		}
	}
}
