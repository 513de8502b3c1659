package rollout

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Description is the path of the fleet's description in the repository.
const Description = "fleet/fleet.yaml"

// clusters is the folder of all rendered files.
const clusters = "clusters"

// A Record is one rollout, as recorded in the commits of the repository.
type Record struct {
	ID, Title, Version string
	Base               string // commit before the first wave
	Moved              []Moved
	Waves              int // number of waves in total
	Level              int // level that the previous version understands; 0: not known
	// Reshapes says that it changes members or disks. Moved are then its commits, and
	// Revert must not be used: it would stop nodes that vote.
	Reshapes bool
	// Done is the commit that ended the rollout and kept the version. Reverted is the
	// commit that rolled it back. Both may exist; empty: there is none.
	Done, Reverted string
	Ended          time.Time
	Evidence       string // from the message of the newer of the two
}

// UnderWay reports whether the rollout has not ended.
func (r *Record) UnderWay() bool { return r != nil && r.Reverted == "" && r.Done == "" }

// maxHistory is how many commits are read.
const maxHistory = 2000

// Rollouts returns the rollouts in the repository's history, the newest first. It
// reads the history again only if there is a new commit.
func (r *Repo) Rollouts(ctx context.Context) ([]*Record, error) {
	head, err := r.Head(ctx)
	if err != nil || head == r.readAt {
		return r.records, err
	}
	const field = "%x1f"
	format := "%H" + field + "%P" + field + "%ct" + field
	for _, t := range []string{trailerRollout, trailerTitle, trailerVersion, trailerWave, trailerEnd, trailerLevel, trailerReshape} {
		format += "%(trailers:key=" + t + ",valueonly,separator=%x2c)" + field
	}
	out, err := r.git(ctx, "log", "--max-count="+strconv.Itoa(maxHistory), "--format="+format+"%b%x1e")
	if err != nil {
		return nil, err
	}
	var records []*Record
	byID := map[string]*Record{}
	for entry := range strings.SplitSeq(out, "\x1e") {
		f := strings.Split(strings.TrimSpace(entry), "\x1f")
		if len(f) < 11 || f[3] == "" {
			continue
		}
		rec := byID[f[3]]
		if rec == nil {
			rec = &Record{ID: f[3], Title: f[4], Version: f[5], Reshapes: f[9] != ""}
			byID[f[3]] = rec
			records = append(records, rec)
		}
		if err := rec.add(f); err != nil {
			return nil, err
		}
	}
	// The record of a rollout is incomplete if it began before the oldest commit that
	// was read.
	records = slices.DeleteFunc(records, func(rec *Record) bool { return len(rec.Moved) == 0 || rec.Moved[0].Wave > 0 })
	r.readAt, r.records = head, records
	return records, nil
}

// add adds one commit to the record, from the newest to the oldest. The fields are
// the hash, the parents, the time, the trailers in their order, and the body.
func (r *Record) add(f []string) error {
	seconds, err := strconv.ParseInt(f[2], 10, 64)
	if err != nil {
		return fmt.Errorf("commit %s has no time: %w", f[0], err)
	}
	at := time.Unix(seconds, 0).UTC()
	if f[7] != "" {
		if r.Ended.IsZero() {
			text, _, _ := strings.Cut(f[10], trailerRollout+": ")
			r.Ended, r.Evidence = at, strings.TrimSpace(text)
		}
		if f[7] == endDone {
			r.Done = f[0]
		} else {
			r.Reverted = f[0]
		}
		return nil
	}
	var wave, waves int
	if _, err := fmt.Sscanf(f[6], "%d/%d", &wave, &waves); err != nil || wave < 1 || wave > waves {
		return fmt.Errorf("commit %s of rollout %s has wave %q, want a value such as 1/3; it may have been written by hand", f[0], f[3], f[6])
	}
	r.Waves = max(r.Waves, waves)
	if f[8] != "" {
		if r.Level, err = strconv.Atoi(f[8]); err != nil {
			return fmt.Errorf("commit %s of rollout %s: level %q: want a number", f[0], f[3], f[8])
		}
	}
	r.Base, _, _ = strings.Cut(f[1], " ")
	r.Moved = append([]Moved{{Wave: wave - 1, Commit: f[0], At: at}}, r.Moved...)
	return nil
}

// Revisions returns the revisions, as Flux names them, at which folders are the same
// as in a commit. It checks every commit from that one to the work tree's. It runs
// only two git commands, however many commits there are.
func (r *Repo) Revisions(ctx context.Context, commit string, folders []string) ([]string, error) {
	out, err := r.git(ctx, "rev-list", "--reverse", "--max-count="+strconv.Itoa(maxHistory), commit+"..HEAD")
	if err != nil {
		return nil, err
	}
	commits := append([]string{commit}, strings.Fields(out)...)
	var request bytes.Buffer
	for _, c := range commits {
		for _, f := range folders {
			fmt.Fprintf(&request, "%s:%s\n", c, f)
		}
	}
	trees, err := run(ctx, r.dir, &request, "cat-file", "--batch-check=%(objectname)")
	if err != nil {
		return nil, err
	}
	lines := strings.Split(strings.TrimSpace(string(trees)), "\n")
	if len(lines) != len(commits)*len(folders) {
		return nil, fmt.Errorf("git cat-file returned %d answers to %d questions", len(lines), len(commits)*len(folders))
	}
	for i, l := range lines {
		if strings.HasSuffix(l, " missing") { // the line contains the commit, so two of them would differ
			lines[i] = ""
		}
	}
	var list []string
	for i, c := range commits {
		if slices.Equal(lines[:len(folders)], lines[i*len(folders):(i+1)*len(folders)]) {
			list = append(list, r.branch+"@sha1:"+c)
		}
	}
	return list, nil
}

// Revert undoes by one commit what a rollout has moved. It restores the folders from
// before the first wave. It also restores the description that they were made from,
// unless another user has changed it since.
func (r *Repo) Revert(ctx context.Context, rec *Record, subject, evidence string) (commit string, err error) {
	from := map[string]string{}
	for _, m := range rec.Moved {
		out, err := r.git(ctx, "diff", "--name-only", "--no-renames", m.Commit+"^1", m.Commit, "--", clusters)
		if err != nil {
			return "", err
		}
		for name := range strings.FieldsSeq(out) {
			parts := strings.SplitN(name, "/", 4)
			from[path.Join(parts[:min(3, len(parts))]...)] = rec.Base
		}
	}
	rolled, _ := r.git(ctx, "rev-parse", rec.Moved[0].Commit+":"+Description) // empty: there is no description
	now, _ := r.git(ctx, "rev-parse", "HEAD:"+Description)
	if rolled != "" && rolled == now {
		before, err := r.described(ctx, rec)
		if err != nil {
			return "", err
		}
		if _, err := r.git(ctx, "cat-file", "-e", before+":"+Description); err == nil {
			from[Description] = before
		}
	}
	for name, at := range from {
		if _, err := r.git(ctx, "rm", "-r", "--quiet", "--ignore-unmatch", "--", name); err != nil {
			return "", err
		}
		if _, err := r.git(ctx, "cat-file", "-e", at+":"+name); err != nil {
			continue // it did not exist
		}
		if _, err := r.git(ctx, "checkout", "--quiet", at, "--", name); err != nil {
			return "", err
		}
	}
	return r.commit(ctx, Change{Subject: subject, Body: evidence, Empty: true, Rollout: rec.ID, Title: rec.Title, Version: rec.Version, End: endReverted})
}

// described returns the commit with the description from which the folders before a
// rollout were made. The last commit before the rollout may already have the new
// description.
func (r *Repo) described(ctx context.Context, rec *Record) (string, error) {
	records, err := r.Rollouts(ctx)
	if err != nil {
		return "", err
	}
	for i := slices.IndexFunc(records, func(o *Record) bool { return o.ID == rec.ID }); ; i++ {
		touched, err := r.git(ctx, "log", "--max-count=1", "--format=%H", records[i].Base, "--", clusters)
		if err != nil || i+1 == len(records) {
			return touched, err
		}
		before := records[i+1]
		last := cmp.Or(before.Reverted, before.Moved[len(before.Moved)-1].Commit)
		if _, err := r.git(ctx, "merge-base", "--is-ancestor", touched, last); touched != "" && err != nil {
			return touched, nil // rendered by hand since then
		}
		if before.Reshapes {
			return last, nil
		}
		if before.Reverted == "" {
			return before.Moved[0].Commit, nil
		}
	}
}

// Show returns a file as it was at a commit.
func (r *Repo) Show(ctx context.Context, commit, name string) ([]byte, error) {
	return run(ctx, r.dir, nil, "cat-file", "blob", commit+":"+name)
}

// ErrOutdated means that the local description lacks a change that is in the
// repository.
var ErrOutdated = errors.New("the repository's description has changed since yours: run git pull, then check yours again")

// CheckUpToDate returns ErrOutdated if the description would undo another user's
// change. It can only detect this if dir is in a clone of the repository.
func (r *Repo) CheckUpToDate(ctx context.Context, text []byte, dir string) error {
	if text == nil {
		return nil
	}
	now, err := r.Show(ctx, "HEAD", Description)
	if err != nil || bytes.Equal(now, text) {
		return nil //nolint:nilerr // there is no change to undo
	}
	newest, err := r.git(ctx, "log", "--max-count=1", "--format=%H", "--", Description)
	if err != nil {
		return err
	}
	roots, err := r.git(ctx, "rev-list", "--max-parents=0", "HEAD")
	if err != nil {
		return err
	}
	first, _, _ := strings.Cut(roots, "\n")
	if _, err := git(ctx, dir, "cat-file", "-e", first); err != nil {
		return nil //nolint:nilerr // dir is not in a clone
	}
	if _, err := git(ctx, dir, "merge-base", "--is-ancestor", newest, "HEAD"); err != nil {
		return fmt.Errorf("%w (%s)", ErrOutdated, short(newest))
	}
	return nil
}
