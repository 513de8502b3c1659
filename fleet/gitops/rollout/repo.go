package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
)

// Paths in the repository.
const (
	FleetFile = "fleet/fleet.yaml"
	clusters  = "clusters" // all rendered files
	secrets   = "secrets"  // encrypted ones, which Flux applies as they are
)

// ErrNothing means that a commit would change nothing.
var ErrNothing = errors.New("there is nothing to change")

// RepoOptions say how a repository is used.
type RepoOptions struct {
	Branch  string // that the clusters follow
	Source  string // branch of the newest fleet file; empty: Branch
	Signers string // file or directory of public keys; empty: signatures are not checked
	// Minor reports whether a change of the fleet file needs no signature, such as one of the version alone.
	Minor func(before, after []byte) bool
	// Author returns the author that a fleet file asks for, and false if the file cannot be read.
	Author func(fleetFile []byte) (gitrepo.Author, bool)
}

// A Repo is the fleet's repository, as of the last Fetch or Commit. It is not safe for concurrent use.
type Repo struct {
	RepoOptions
	git     *gitrepo.Clone
	heads   map[string]string           // by branch
	logs    map[string][]gitrepo.Commit // by branch, the newest first
	signers *gitrepo.Signers            // nil without Signers
	pushErr error                       // of the last push

	// Of Branch, the newest first.
	records    []*Record
	recordsErr error // why records cannot be read
	raises     []raise
}

// Open fetches a repository.
func Open(ctx context.Context, clone *gitrepo.Clone, o RepoOptions) (*Repo, error) {
	o.Source = cmp.Or(o.Source, o.Branch)
	r := &Repo{RepoOptions: o, git: clone, heads: map[string]string{}, logs: map[string][]gitrepo.Commit{}}

	err := r.Fetch(ctx)
	if errors.Is(err, gitrepo.ErrNoBranch) {
		err = fmt.Errorf("%w; correct git.branch or git.source_branch, or push the rendered files there. "+
			"To give a running fleet a second branch, use barrage fleet migrate. "+
			"To move it, change only git.branch, run barrage fleet render, and push that commit to the new branch and then to the old one", err)
	}
	return r, err
}

// TwoBranches reports whether the fleet file has a branch of its own.
func (r *Repo) TwoBranches() bool { return r.Source != r.Branch }

// Head is the newest commit of the clusters' branch.
func (r *Repo) Head() string { return r.heads[r.Branch] }

func (r *Repo) log() []gitrepo.Commit { return r.logs[r.Branch] }

// Heads returns the newest commits of Branch and Source, in that order.
func (r *Repo) Heads() [2]string { return [2]string{r.Head(), r.heads[r.Source]} }

// Fetch reads the branches and the signers again.
func (r *Repo) Fetch(ctx context.Context) error {
	if r.Signers != "" {
		signers, err := gitrepo.ReadSigners(r.Signers)
		if err != nil {
			return err
		}
		if !signers.Equal(r.signers) {
			r.signers = signers
			r.readLog()
		}
	}

	for _, branch := range slices.Compact([]string{r.Branch, r.Source}) {
		head, err := r.git.Fetch(ctx, branch)
		if err == nil {
			err = r.setHead(branch, head)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// confirm fetches again, and returns ErrConflict if either branch has moved. A push alone would only
// detect a conflict on the branch that it writes to.
func (r *Repo) confirm(ctx context.Context) error {
	before := r.Heads()
	if err := r.Fetch(ctx); err != nil || r.Heads() == before {
		return err
	}
	return gitrepo.ErrConflict
}

func (r *Repo) setHead(branch, head string) error {
	if head == r.heads[branch] {
		return nil
	}

	log, err := r.git.Log(head)
	if err != nil {
		return err
	}
	r.heads[branch] = head
	r.logs[branch] = log
	if branch == r.Branch {
		r.readLog()
	}
	return nil
}

// readLog reads the trailers of the clusters' branch.
func (r *Repo) readLog() {
	r.records, r.recordsErr = readRecords(r.log(), r.trusted)
	r.raises = readRaises(r.log(), r.trusted)
}

// A Change is the content of a commit.
type Change struct {
	// These four fields are applied in order.
	Folders []string          // folders or files to remove
	Files   map[string][]byte // files to write, by path; they must be inside Folders
	Copies  map[string]string // for each path, the commit to copy it from; outer paths are copied first
	Edits   map[string][]byte // more files to write, by path

	Subject string
	Body    string
	Trailers
}

// Commit pushes a change to the clusters' branch. One without trailers must change a file.
func (r *Repo) Commit(ctx context.Context, c Change) (commit string, err error) {
	return r.commit(ctx, c, r.Branch)
}

// commit makes a commit on top of branch. It pushes the commit to otherBranches first, and then to branch.
func (r *Repo) commit(ctx context.Context, c Change, branch string, otherBranches ...string) (commit string, err error) {
	draft := r.git.Draft(r.heads[branch])
	draft.Author = r.author(c)
	unsigned, err := r.unsigned(branch)
	if err != nil {
		return "", err
	}

	// A rollback must neither wait for a review of unsigned changes nor approve them, so it undoes them.
	if len(unsigned.names) > 0 && c.rollsBack() {
		for _, name := range unsigned.names {
			draft.Copy(name, unsigned.since)
		}
		c.Body += fmt.Sprintf("\n\nThis also undoes unsigned changes, which remain in %s: %q", short(r.Head()), unsigned.names)
		unsigned.names = nil
	}

	if err := c.apply(draft); err != nil {
		return "", err
	}
	if draft.Unchanged() && c.Rollout == "" {
		return "", ErrNothing
	}
	if len(unsigned.names) > 0 {
		return "", unsigned.refuse(r.git, unsigned.names[0])
	}

	if commit, err = draft.Commit(ctx, c.message()); err != nil {
		return "", err
	}
	if (c.Rollout != "" || c.Capacity != "") && !r.trusted(commit) {
		return "", errors.New("the signers would not accept this commit; sign it (--sign), and add that key's public half to --signers")
	}

	for _, to := range append(otherBranches, branch) {
		r.pushErr = r.git.Push(ctx, commit, to)
		if r.pushErr != nil {
			return "", r.pushErr
		}
	}
	return commit, r.setHead(branch, commit)
}

// TakePushError returns the error of the last push, and forgets it. A step may report it only as something that it waits for.
func (r *Repo) TakePushError() error {
	err := r.pushErr
	r.pushErr = nil
	return err
}

// author returns the author of a change. The newest fleet file decides, and not the one that is being rolled
// out, because a server that refuses the author would also refuse the rollout that corrects it.
func (r *Repo) author(c Change) gitrepo.Author {
	newest, _ := r.Newest()                   // nil if there is none
	running, _ := r.Show(r.Head(), FleetFile) // the same
	candidates := [][]byte{newest, running}
	if !r.TwoBranches() {
		candidates = [][]byte{c.Files[FleetFile], newest}
	}

	for _, text := range candidates {
		if text == nil || r.Author == nil {
			continue
		}
		if author, ok := r.Author(text); ok {
			return author
		}
	}
	return gitrepo.Author{}
}

func (c Change) apply(draft *gitrepo.Draft) error {
	for _, folder := range c.Folders {
		draft.Remove(folder)
	}
	for name, content := range c.Files {
		if !inside(c.Folders, name) {
			return fmt.Errorf("%s is in none of %s", name, strings.Join(c.Folders, ", "))
		}
		draft.Write(name, content)
	}

	for _, name := range slices.Sorted(maps.Keys(c.Copies)) {
		draft.Copy(name, c.Copies[name])
	}
	for name, content := range c.Edits {
		draft.Write(name, content)
	}
	return nil
}

func (c Change) message() string {
	paragraphs := []string{c.Subject, strings.TrimSpace(c.Body), c.Trailers.text()}
	return strings.Join(slices.DeleteFunc(paragraphs, func(p string) bool { return p == "" }), "\n\n") + "\n"
}

// inside reports whether name is one of the folders, or is below one.
func inside(folders []string, name string) bool {
	return path.Clean(name) == name && slices.ContainsFunc(folders, func(f string) bool { return name == f || strings.HasPrefix(name, f+"/") })
}

func short(s string) string {
	s = strings.TrimPrefix(s, "sha256:")
	return s[:min(len(s), 12)]
}
