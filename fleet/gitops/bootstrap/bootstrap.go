// Package bootstrap sets up a fleet: its keys, both branches, the Secrets, Flux and the controller's access.
//
// It keeps no record of its progress. Each run compares the fleet file with the key folder, the repository
// and the clusters, and plans what is missing. So a run continues after any interruption, and a second run
// changes nothing.
package bootstrap

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/durable"
)

// Options say what to set up, and how to reach it.
type Options struct {
	File    string // the fleet file
	Keys    string // the key folder
	Scratch string // an empty, private directory, which the caller deletes

	Kubeconfig     string
	Repo           string            // the repository's URL from this machine; empty: git.url
	GitCredentials string            // directory with the entries of a Git Secret; empty: the environment has them
	APIServers     map[string]string // addresses under which the controller reaches clusters, by cluster
	Lost           []string          // removed clusters that are gone for good
	Replace        []string          // some of Replaceable
	RecoverKeys    bool              // copy missing keys from the clusters
	PlainHTTP      bool              // allow it for a registry with a public address

	Every   time.Duration // between two checks while waiting
	Timeout time.Duration // of each wait, also for an API server that is slow

	// Ask reads a credential from the user. It returns "" if there is nobody to ask.
	Ask func(ctx context.Context, prompt string, hidden bool) string
	// Unready says what the clusters still wait for; empty: they are ready.
	Unready func(context.Context, *spec.Fleet) string
	// Logf reports progress. Calls may overlap.
	Logf func(format string, args ...any)
}

// checkClusterNames checks the options that name clusters.
func (o Options) checkClusterNames(f *spec.Fleet) error {
	for name := range o.APIServers {
		if _, c := f.Cluster(name); c == nil || name == f.Controller.Cluster {
			return ops.Usagef("--api-server %s: name a cluster of the fleet, other than that of the controller", name)
		}
	}
	for _, name := range o.Lost {
		if _, c := f.Cluster(name); c != nil {
			return ops.Usagef("--lost %s: first merge a fleet file without this cluster", name)
		}
	}
	return nil
}

// A Plan is what a fleet lacks.
type Plan struct {
	Fleet *spec.Fleet // with the keys that bootstrap adds
	Steps []Step
	Notes []string

	wait *waiter
	// obstacle is why the fleet cannot be completed now. Its Secrets need not wait for that, so the plan ends after them.
	obstacle error
}

// A Step is one change. It may be repeated.
type Step struct {
	Text string
	do   func(context.Context) error
}

func (p *Plan) stepf(do func(context.Context) error, format string, args ...any) {
	p.Steps = append(p.Steps, Step{Text: fmt.Sprintf(format, args...), do: do})
}

func (p *Plan) notef(format string, args ...any) {
	if note := fmt.Sprintf(format, args...); !slices.Contains(p.Notes, note) {
		p.Notes = append(p.Notes, note)
	}
}

// Apply takes the steps, and waits until the fleet is ready and its controller reaches every cluster.
func (p *Plan) Apply(ctx context.Context) error {
	for _, step := range p.Steps {
		p.wait.Logf("%s", step.Text)
		if err := step.do(ctx); err != nil {
			return err
		}
	}
	return p.wait.untilReady(ctx)
}

// NewPlan checks the fleet file and its surroundings, and returns what is missing. It changes nothing.
func NewPlan(ctx context.Context, o Options) (*Plan, error) {
	original, err := os.ReadFile(o.File)
	if err != nil {
		return nil, ops.Usagef("read the fleet file: %w; barrage fleet init writes an example", err)
	}
	keys, err := openKeys(ctx, o)
	if err != nil {
		return nil, err
	}

	// What the file needs depends on whether the fleet runs, but only a valid file says where to look.
	// So it is first completed with keys that are thrown away.
	trial, err := complete(o.File, original, &keyFolder{files: entries{}}, usualBranch, true)
	if err != nil {
		return nil, err
	}

	if err := o.checkClusterNames(trial.fleet); err != nil {
		return nil, err
	}

	p := &Plan{}
	clusters, err := openClusters(ctx, o, trial, p)
	if err != nil {
		return nil, err
	}
	if p.obstacle != nil && (len(o.Replace) == 0 || !clusters.anyStarted()) {
		return nil, fmt.Errorf("nothing was changed, because %w", p.obstacle)
	}
	if trial.addsBranches() && clusters.anyStarted() {
		return nil, errOneBranch
	}
	if !clusters.anyStarted() {
		if err := checkURLHasNoToken(trial.given); err != nil {
			return nil, err
		}
	}
	if err := keys.compare(ctx, clusters, trial.fleet, o.RecoverKeys); err != nil {
		return nil, err
	}

	logins := &logins{Options: o, clusters: clusters, plan: p}
	repo, err := openRepository(ctx, logins, trial, keys)
	if err != nil {
		return nil, err
	}
	if repo.isNew() && clusters.anyStarted() {
		return nil, fmt.Errorf("the fleet runs, but the repository has no branch %s with its manifests; correct git.url and git.branch, or restore the branch", trial.fleet.Git.Branch)
	}

	keys.fleetRuns = !repo.isNew()
	file, err := complete(o.File, original, keys, repo.git.SourceBranch, repo.isNew())
	if err != nil {
		return nil, err
	}
	p.Fleet = file.fleet
	p.wait = &waiter{Options: o, fleet: file.fleet, clusters: clusters, pointed: map[string]bool{}}

	if err := p.fill(ctx, file, keys, repo, logins); err != nil {
		return nil, errors.Join(p.obstacle, err)
	}
	if p.obstacle != nil {
		if len(p.Steps) == 0 {
			return nil, fmt.Errorf("nothing was changed, because %w", p.obstacle)
		}
		p.stepf(func(context.Context) error { return fmt.Errorf("the Secrets above are written, but %w", p.obstacle) }, "stop")
		p.notef("the command stops early, because %v", p.obstacle)
	}

	// Git refuses to pull over a file that it does not know, even if the content is the same.
	if root, ignored := gitrepo.WorkTree(ctx, realPath(o.File)); root != "" && !ignored && repo.isNew() {
		p.notef("to update your clone afterwards, run git add %s, and then git pull", o.File)
	}

	// These come first, because the other steps rely on them. But only now are all keys known.
	return p, p.prependLocalSteps(o, file, keys)
}

// fill adds the steps in the repository and the clusters.
func (p *Plan) fill(ctx context.Context, file *fleetFile, keys *keyFolder, repo *repository, logins *logins) error {
	mayContinue, err := repo.plan(ctx, p, file, logins.clusters.anyStarted())
	if err != nil || !mayContinue {
		return err
	}

	imageProblem, err := logins.readRegistry(ctx, file.fleet, repo.isNew())
	if err != nil {
		return err
	}
	if err := planSecrets(ctx, p, file, keys, logins); err != nil || p.obstacle != nil {
		return err
	}

	// A token that has expired or leaked must not wait until a refused change is reverted.
	secretSteps := len(p.Steps)
	err = p.fillAfterSecrets(ctx, file, keys, repo, logins, imageProblem)
	if err != nil && len(logins.Replace) > 0 && !repo.isNew() {
		p.Steps = p.Steps[:secretSteps]
		p.obstacle = err
		return nil
	}
	return err
}

// fillAfterSecrets adds the steps for Flux, a rollout, and the controller's access.
func (p *Plan) fillAfterSecrets(ctx context.Context, file *fleetFile, keys *keyFolder, repo *repository, logins *logins, imageProblem error) error {
	if err := keys.planOperator(p, file.fleet.Name, time.Now()); err != nil {
		return err
	}

	for _, c := range logins.clusters {
		if err := c.planFlux(ctx, p, repo.manifests(c, file)); err != nil {
			return err
		}
	}
	p.wait.announces = slices.ContainsFunc(logins.clusters, func(c *cluster) bool { return !c.started })

	grant, err := newGrant(ctx, logins.Options, file.fleet, logins.clusters)
	if err != nil {
		return err
	}
	if !repo.isNew() {
		t := &takeover{Options: logins.Options, file: file, keys: keys, imageProblem: imageProblem}
		if err := t.plan(ctx, p, repo); err != nil {
			return err
		}
	}
	grant.plan(p)
	return nil
}

func (p *Plan) prependLocalSteps(o Options, file *fleetFile, keys *keyFolder) error {
	later := p.Steps
	p.Steps = nil

	keys.planWrites(p, o.Keys)

	if !bytes.Equal(file.original, file.text) {
		info, err := os.Stat(o.File)
		if err != nil {
			return err
		}
		write := func(context.Context) error { return durable.Write(o.File, info.Mode()&fs.ModePerm, file.text) }
		p.stepf(write, "add to %s: %s", o.File, list(file.added))
	}

	p.Steps = append(p.Steps, later...)
	return nil
}
