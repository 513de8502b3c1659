package rollout

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Trailers of commits. They are the only record of a rollout.
const (
	trailerRollout = "Fleet-Rollout"
	trailerTitle   = "Fleet-Title"
	trailerVersion = "Fleet-Version"
	trailerWave    = "Fleet-Wave"
	trailerEnd     = "Fleet-End"
	trailerLevel   = "Fleet-Level-Before"
	trailerReshape = "Fleet-Reshape"
)

// How a rollout ends, in trailerEnd.
const (
	endDone     = "done"
	endReverted = "reverted"
)

// Errors of a Repo.
var (
	// ErrConflict means that another commit was pushed in the meantime, and that ours
	// was dropped. Fetch, read the clusters and decide again.
	ErrConflict = errors.New("another commit was pushed in the meantime")
	// ErrRefused means that the remote has rejected the push.
	ErrRefused = errors.New("the remote refuses the push")
	// ErrUnreachable means that the remote does not respond, or does not have the
	// repository or the branch.
	ErrUnreachable = errors.New("the repository cannot be read")
	// ErrNothing means that a commit would change nothing.
	ErrNothing = errors.New("there is nothing to change")
)

// A Repo is a clone of the fleet's repository, in a folder of its own. It is not safe
// for concurrent use. It runs git, which uses its own settings for credentials.
type Repo struct {
	dir, branch string
	sign        string // SSH key file; empty: commits are signed as git's settings say

	signers string // file with the keys of RequireSignatures; empty: signatures are not checked
	minor   func(before, after []byte) bool

	readAt  string // commit at which records were read
	records []*Record
}

// Clone makes a clone in dir, which must be empty or not exist.
func Clone(ctx context.Context, remote, branch, dir, sign string) (*Repo, error) {
	r := &Repo{dir: dir, branch: branch, sign: sign}
	if _, err := git(ctx, "", "clone", "--quiet", "--branch", branch, "--single-branch", "--", remote, dir); err != nil {
		if strings.Contains(err.Error(), "not found in upstream") {
			return nil, fmt.Errorf("%w: %s has no branch %s; correct git.branch, or push the rendered files there. "+
				"To move a running fleet, change only that key, run barrage fleet render, and push that commit to the new branch and then to the old one", ErrUnreachable, redacted(remote), branch)
		}
		return nil, fmt.Errorf("%w: branch %s of %s: %w", ErrUnreachable, branch, redacted(remote), err)
	}
	if _, err := r.git(ctx, "var", "GIT_COMMITTER_IDENT"); err != nil { // no identity is set, for example in a container
		for _, v := range [][2]string{{"user.name", "barrage fleet"}, {"user.email", "fleet@barrage.invalid"}} {
			if _, err := r.git(ctx, "config", v[0], v[1]); err != nil {
				return nil, err
			}
		}
	}
	return r, nil
}

// HasBranch reports whether a remote has a branch, without cloning it.
func HasBranch(ctx context.Context, remote, branch string) (bool, error) {
	out, err := git(ctx, "", "ls-remote", "--", remote, "refs/heads/"+branch)
	if err != nil {
		return false, fmt.Errorf("%w: %s: %w", ErrUnreachable, redacted(remote), cmp.Or(ctx.Err(), err))
	}
	return out != "", nil
}

// redacted is a URL without its password.
func redacted(remote string) string {
	if u, err := url.Parse(remote); err == nil {
		return u.Redacted()
	}
	return remote
}

// run runs git. Its error includes git's message.
func run(ctx context.Context, dir string, stdin io.Reader, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "git", args...)
	cmd.Dir, cmd.Stdin = dir, stdin
	cmd.Env = append(os.Environ(), "GIT_TERMINAL_PROMPT=0", "LC_ALL=C")
	var out, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &stderr
	cmd.WaitDelay = 5 * time.Second // ssh or an HTTP helper may outlive git, and keep its output open
	if err := cmd.Run(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		if errors.Is(err, exec.ErrNotFound) {
			return nil, errors.New("git is not installed")
		}
		if exit, ok := errors.AsType[*exec.ExitError](err); ok {
			err = errors.New(exit.Error()) // git's exit code must not become ours
		}
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, strings.TrimSpace(stderr.String()))
	}
	return out.Bytes(), nil
}

func git(ctx context.Context, dir string, args ...string) (string, error) {
	out, err := run(ctx, dir, nil, args...)
	return strings.TrimRight(string(out), "\n"), err
}

func (r *Repo) git(ctx context.Context, args ...string) (string, error) {
	return git(ctx, r.dir, args...)
}

// Fetch resets the clone to the state of the remote. Commits that were not pushed are
// dropped.
func (r *Repo) Fetch(ctx context.Context) error {
	if _, err := r.git(ctx, "fetch", "--quiet", "origin", r.branch); err != nil {
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	if _, err := r.git(ctx, "reset", "--quiet", "--hard", "FETCH_HEAD"); err != nil {
		return err
	}
	_, err := r.git(ctx, "clean", "-qfd")
	return err
}

// Head is the commit of the work tree.
func (r *Repo) Head(ctx context.Context) (string, error) { return r.git(ctx, "rev-parse", "HEAD") }

// A Change replaces the whole content of some folders.
type Change struct {
	Folders []string          // or files; files in them that are not in Files are removed
	Files   map[string][]byte // by path
	Subject string
	Body    string
	Empty   bool // commit even if nothing changes, to record the message
	// Trailers of a rollout's commit. Without Rollout there are none.
	Rollout, Title, Version string
	Wave, Waves             int    // Wave counts from 0
	End                     string // how the rollout ended; set instead of a wave
	Level                   int    // Record.Level; set for the first wave
	Reshapes                bool   // Record.Reshapes
}

// Commit writes a change, commits and pushes it.
func (r *Repo) Commit(ctx context.Context, c Change) (commit string, err error) {
	for name := range c.Files {
		if !inside(c.Folders, name) {
			return "", fmt.Errorf("%s is in none of %s", name, strings.Join(c.Folders, ", "))
		}
	}
	for _, folder := range c.Folders {
		if err := os.RemoveAll(filepath.Join(r.dir, filepath.FromSlash(folder))); err != nil {
			return "", err
		}
	}
	for name, b := range c.Files {
		at := filepath.Join(r.dir, filepath.FromSlash(name))
		if err := os.MkdirAll(filepath.Dir(at), 0o755); err != nil {
			return "", err
		}
		if err := os.WriteFile(at, b, 0o644); err != nil {
			return "", err
		}
	}
	return r.commit(ctx, c)
}

// Matches reports whether folders contain exactly these files in the work tree.
func (r *Repo) Matches(folders []string, files map[string][]byte) (bool, error) {
	n := 0
	for _, folder := range folders {
		err := filepath.WalkDir(filepath.Join(r.dir, filepath.FromSlash(folder)), func(name string, d fs.DirEntry, err error) error {
			if err != nil || d.IsDir() {
				return err
			}
			rel, err := filepath.Rel(r.dir, name)
			if err != nil {
				return err
			}
			b, err := os.ReadFile(name)
			if want, ok := files[filepath.ToSlash(rel)]; err == nil && (!ok || !bytes.Equal(b, want)) {
				return errDiffers
			}
			n++
			return err
		})
		if errors.Is(err, errDiffers) || errors.Is(err, fs.ErrNotExist) {
			return false, nil
		}
		if err != nil {
			return false, err
		}
	}
	return n == len(files), nil
}

// errDiffers ends the walk of Matches at the first file that differs.
var errDiffers = errors.New("another file")

// inside reports whether name is one of the folders, or is below one.
func inside(folders []string, name string) bool {
	return path.Clean(name) == name && slices.ContainsFunc(folders, func(f string) bool { return name == f || strings.HasPrefix(name, f+"/") })
}

// message returns the message of the commit.
func (c Change) message() string {
	text := c.Subject + "\n"
	if c.Body != "" {
		text += "\n" + strings.TrimSpace(c.Body) + "\n"
	}
	if c.Rollout == "" {
		return text
	}
	last := fmt.Sprintf("%s: %d/%d", trailerWave, c.Wave+1, c.Waves)
	if c.End != "" {
		last = trailerEnd + ": " + c.End
	}
	if c.Reshapes {
		last += "\n" + trailerReshape + ": true"
	}
	if c.Level > 0 {
		last += fmt.Sprintf("\n%s: %d", trailerLevel, c.Level)
	}
	return text + fmt.Sprintf("\n%s: %s\n%s: %s\n%s: %s\n%s\n", trailerRollout, c.Rollout, trailerTitle, c.Title, trailerVersion, c.Version, last)
}

// commit commits the work tree and pushes. If the push fails, the clone is as before.
func (r *Repo) commit(ctx context.Context, c Change) (string, error) {
	if _, err := r.git(ctx, "add", "--all"); err != nil {
		return "", err
	}
	if _, err := r.git(ctx, "diff", "--cached", "--quiet"); err == nil && !c.Empty {
		return "", ErrNothing
	}
	args := []string{"commit", "--quiet", "--allow-empty", "--message", c.message()}
	if r.sign != "" {
		args = append([]string{"-c", "gpg.format=ssh", "-c", "user.signingkey=" + r.sign}, append(args, "--gpg-sign")...)
	}
	before, err := r.Head(ctx)
	if err != nil {
		return "", err
	}
	undo := func(err error) (string, error) {
		_, e := r.git(context.WithoutCancel(ctx), "reset", "--quiet", "--hard", before)
		return "", errors.Join(err, e)
	}
	if err := r.checkSignatures(ctx); err != nil {
		return undo(err)
	}
	if _, err := r.git(ctx, args...); err != nil {
		return undo(err)
	}
	made, err := r.Head(ctx)
	if err != nil {
		return undo(err)
	}
	if _, err := r.git(ctx, "push", "--quiet", "origin", "HEAD:"+r.branch); err != nil {
		switch text := err.Error(); {
		case strings.Contains(text, "fetch first") || strings.Contains(text, "non-fast-forward") || strings.Contains(text, "cannot lock ref"):
			return undo(fmt.Errorf("%w: %w", ErrConflict, err))
		case strings.Contains(text, "rejected") || strings.Contains(text, "denied") || strings.Contains(text, "403"):
			return undo(fmt.Errorf("%w: %w", ErrRefused, err))
		default:
			// The remote may have accepted the push although its response was lost. The
			// next Fetch shows it.
			return undo(fmt.Errorf("%w: %w", ErrUnreachable, err))
		}
	}
	return made, nil
}
