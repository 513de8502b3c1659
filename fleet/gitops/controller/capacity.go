package controller

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A capacityRaiser commits higher bounds for the edges and announced events at once, whatever else the
// fleet file asks for, and whatever a rollout is doing. Only a pause stops it.
type capacityRaiser struct {
	repo *rollout.Repo
	logf func(format string, args ...any)

	settledHeads [2]string // the repository's heads when there was last nothing to raise
	hasLocal     bool      // the clusters have got the capacity of the local fleet file
}

// fromGit raises the capacity to that of the fleet file that Git asks for.
func (c *capacityRaiser) fromGit(ctx context.Context) error {
	if c.repo.Heads() == c.settledHeads {
		return nil
	}
	text, err := c.repo.Wanted()
	if err != nil {
		return err
	}

	raises, err := c.pending(text)
	switch {
	case err != nil:
		return err
	case len(raises) > 0:
		return c.commit(ctx, raises, text, false)
	}
	c.settledHeads = c.repo.Heads()
	return nil
}

// fromLocal raises the capacity to that of a fleet file in dir, which Git may not have yet.
func (c *capacityRaiser) fromLocal(ctx context.Context, text []byte, dir string) error {
	raises, err := c.pending(text)
	if err != nil || len(raises) == 0 {
		c.hasLocal = err == nil && c.repo.Paused() == ""
		return err
	}

	// If the local file adds only capacity to Git's, it replaces that. Otherwise a first wave has to
	// bring it, which the job refuses while another rollout is under way.
	committed, _ := c.repo.Newest() // nil counts as another file
	replaces, _ := sameRollout(committed, text)
	if waves, _, err := c.repo.UnderWay(); err != nil || waves != nil && !replaces {
		return err
	}

	if err := c.repo.CheckUpToDate(ctx, text, dir); err != nil {
		return err
	}
	err = c.commit(ctx, raises, text, replaces)
	c.hasLocal = err == nil
	return err
}

// pending returns the capacity that a fleet file adds, if that may be committed now.
func (c *capacityRaiser) pending(text []byte) (render.Raises, error) {
	wanted, err := fleetFiles.parse(text)
	if err != nil || c.repo.Paused() != "" || wanted.Git.Branch != c.repo.Branch {
		return nil, err
	}
	files, err := c.repo.Files(c.repo.Head())
	if err != nil {
		return nil, err
	}
	return raisesFor(c.repo, files, wanted)
}

// commit pushes the raises of a fleet file. If withFleetFile is true, the commit also has that file.
func (c *capacityRaiser) commit(ctx context.Context, raises render.Raises, text []byte, withFleetFile bool) error {
	wanted, err := spec.Parse(rollout.FleetFile, text)
	if err == nil {
		_, err = Validate(wanted)
	}
	if err != nil {
		return err
	}

	files, err := c.repo.Files(c.repo.Head())
	if err != nil {
		return err
	}
	edits, err := raises.Apply(files)
	if err != nil {
		return err
	}
	maps.DeleteFunc(edits, func(name string, content []byte) bool { return bytes.Equal(content, files[name]) })

	running, err := healthyFleet(c.repo)
	if err != nil {
		return err
	}
	complete := c.repo.Unfinished() == nil && running != nil && continuesWith(running, wanted)
	if complete || withFleetFile {
		edits[rollout.FleetFile] = text
	}

	var names []string
	for dir := range raises {
		names = append(names, path.Base(dir))
	}
	slices.Sort(names)
	raise := rollout.Change{Subject: "fleet: raise the capacity of " + strings.Join(names, ", "), Body: strings.Join(raises.Lines(), "\n"), Edits: edits}

	commit, err := c.repo.CommitRaise(ctx, raise, complete)
	if err != nil {
		return fmt.Errorf("raise the capacity of %s: %w", strings.Join(names, ", "), err)
	}
	c.logf("raised the capacity at once by %.12s (%s)", commit, strings.Join(raises.Lines(), "; "))
	return nil
}

// raisesFor returns the capacity that a fleet file adds to rendered files.
func raisesFor(repo *rollout.Repo, files render.Files, wanted *spec.Fleet) (render.Raises, error) {
	running, err := healthyFleet(repo)
	if err != nil {
		return nil, err
	}
	return render.RaisesFor(files, running, wanted)
}

// follow returns the files of a rollout's waves with the capacity that Git's fleet file adds to them. If the
// clusters lack that capacity, it commits the raise and returns ErrConflict: a wave must not bring it, because
// the rollback of that wave would take it away.
func (c *capacityRaiser) follow(ctx context.Context, files map[string][]byte) (map[string][]byte, error) {
	head := c.repo.Head()
	if err := c.fromGit(ctx); err != nil {
		return nil, err
	}
	if c.repo.Head() != head {
		return nil, gitrepo.ErrConflict
	}

	text, err := c.repo.Wanted()
	if err != nil {
		return nil, err
	}
	wanted, err := fleetFiles.parse(text)
	if err != nil {
		return nil, err
	}

	raises, err := render.RaisesFor(files, nil, wanted)
	if err != nil || len(raises) == 0 {
		return files, err
	}
	return raises.Apply(files)
}

// keepRaise implements rollout.Fleet.KeepRaise.
func keepRaise(before, after, files map[string][]byte) (map[string][]byte, error) {
	raises, err := render.RaisesBetween(before, after)
	if err != nil {
		return nil, err
	}
	return raises.Apply(files)
}

// rendersAsBegun reports whether this release renders the unfinished rollout like the one that began it. version is
// that of the files which it renders now. They also differ if the capacity was raised in the meantime.
func (a Access) rendersAsBegun(repo *rollout.Repo, version string) bool {
	rec := repo.Unfinished()
	if version == rec.Version {
		return true
	}

	f, err := fleetFiles.parse(repo.Describing(rec))
	if err != nil {
		return false
	}
	input, err := a.readInput(repo, rec.Base, f)
	if err != nil {
		return false
	}
	begun, err := change.New(input)
	if err != nil {
		return false
	}

	_, files := begun.Waves()
	return rolloutVersion(f, files) == rec.Version
}
