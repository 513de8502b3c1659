package cmd

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/render"
	"github.com/barrage-im/barrage/fleet/rollout"
	"github.com/barrage-im/barrage/fleet/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// remote has the flags for reading and writing the repository.
type remote struct {
	Repo    string `yaml:"repo" value:"URL" help:"URL of the repository, as reached from this machine; empty: git.url of the description"`
	Sign    string `yaml:"sign" value:"FILE" help:"SSH key file that signs commits; empty: git's own settings"`
	Signers string `yaml:"signers" value:"FILE" help:"file with the public SSH keys of git.signers; refuses to commit on top of unsigned changes, except for a new version of the image"`
}

// with clones the repository into a temporary folder, calls use, and removes the clone.
func (o remote) with(ctx context.Context, f *spec.Fleet, use func(*rollout.Repo) error) error {
	dir, err := os.MkdirTemp("", "barrage-fleet-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if o.Sign != "" {
		if o.Sign, err = filepath.Abs(o.Sign); err == nil {
			_, err = os.Stat(o.Sign)
		}
		if err != nil {
			return ops.Usagef("--sign: %w", err)
		}
	}
	repo, err := rollout.Clone(ctx, cmp.Or(o.Repo, f.Git.URL), f.Git.Branch, filepath.Join(dir, "fleet"), o.Sign)
	if err != nil {
		return err
	}
	if o.Signers != "" {
		if err := repo.RequireSignatures(o.Signers, onlyVersion); err != nil {
			return ops.Usagef("--signers: %w", err)
		}
	}
	return use(repo)
}

// onlyVersion reports whether two descriptions differ only in the image's tag and
// digest, which image automation changes without a signature.
func onlyVersion(before, after []byte) bool {
	a, err := spec.Parse(rollout.Description, before)
	if err != nil {
		return false
	}
	b, err := spec.Parse(rollout.Description, after)
	if err != nil {
		return false
	}
	b.Version.Tag, b.Version.Digest = a.Version.Tag, a.Version.Digest
	was, err := json.Marshal(a)
	if err != nil {
		return false
	}
	is, err := json.Marshal(b)
	return err == nil && bytes.Equal(was, is)
}

// rolloutFlags are the flags of rollout.
type rolloutFlags struct {
	Plan      planFlags     `yaml:",inline"`
	Every     time.Duration `yaml:"every" help:"time between two checks of the clusters"`
	Again     bool          `yaml:"again" help:"retry a version that was rolled back"`
	PlainHTTP bool          `yaml:"plain_http" help:"allow plain HTTP to an image registry with a public address"`
	Unchecked bool          `yaml:"unchecked" help:"do not check first whether the registry has the image"`
	Messages  canaryFlags   `yaml:",inline"`
	Watch     bool          `yaml:"watch" help:"keep running, and roll out every new description in the repository"`
	Ops       ops.Config    `yaml:"ops"`
}

// minEvery protects the API servers from too many requests.
const minEvery = 100 * time.Millisecond

func (o *rolloutFlags) Validate() error {
	if o.Every < minEvery {
		return fmt.Errorf("every: use %s or more", minEvery)
	}
	return nil
}

func defaultRollout() rolloutFlags {
	return rolloutFlags{Plan: defaultPlan(), Every: 5 * time.Second, Ops: ops.Config{Listen: "off"}}
}

func roll(ctx context.Context, c *cli.Call, o *rolloutFlags) error {
	f, text, err := readText(c)
	if err != nil {
		return err
	}
	if !o.Watch {
		c.Ignoref([]string{"ops-listen"}, "without --watch")
	}
	return o.Plan.Remote.with(ctx, f, func(repo *rollout.Repo) error {
		if o.Watch {
			return o.watch(ctx, repo, c)
		}
		r := &runner{o: *o, repo: repo, f: f, text: text, dir: filepath.Dir(c.Args[0]), logf: logf(c)}
		defer r.close()
		return rollout.Repeat(ctx, o.Every, r.step)
	})
}

// logf returns a function that prints a line with the current time. A rollout continues even if
// its output cannot be written.
func logf(c *cli.Call) func(format string, args ...any) {
	return func(format string, args ...any) {
		now, message := time.Now(), fmt.Sprintf(format, args...)
		if c.JSON {
			_ = json.NewEncoder(c.Out).Encode(map[string]any{"time": now, "msg": message})
			return
		}
		_, _ = fmt.Fprintf(c.Out, "%s  %s\n", human.Time(now), message)
	}
}

// job returns the waves that bring the rendered files to the observer's clusters.
func (o rolloutFlags) job(repo *rollout.Repo, e *observer, made render.Files, logf func(string, ...any)) *rollout.Job {
	f := e.f
	j := &rollout.Job{
		Repo: repo, Timeout: settles(f), Files: made, Version: sum(made), Title: f.Version.Tag,
		LevelPins: render.LevelPins(f, "the rollout of "+cmp.Or(f.Version.Tag, f.Version.Digest)+" is under way"),
		Again:     o.Again, Observe: e.look, Levels: func(ctx context.Context) rollout.Levels { return levels(ctx, f, o.Plan.Kubeconfig) }, Logf: logf, Every: o.Every, Now: time.Now,
		Folders: func(cluster string) string {
			r, c := f.Cluster(cluster)
			return render.Dir(r.Name, c.Name)
		},
	}
	warned := map[string]bool{} // by cluster
	j.Ready = func(ctx context.Context) error {
		err := conflicts(ctx, f, o.Plan.Kubeconfig, func(cluster string, err error) {
			if !warned[cluster] {
				logf("%s is not checked for conflicts: %v", cluster, err)
			}
			warned[cluster] = true
		})
		if err != nil || o.Unchecked {
			return err
		}
		return pullable(ctx, f.Version, o.PlainHTTP)
	}
	if j.Title == "" {
		j.Title = f.Version.Digest[:19]
	}
	for _, w := range f.Waves {
		next := rollout.Wave{Soak: w.Soak}
		for _, r := range w.Regions {
			for _, c := range f.Region(r).Clusters {
				next.Clusters = append(next.Clusters, c.Name)
			}
		}
		j.Waves = append(j.Waves, next)
	}
	return j
}

// dependencyWaits is what a Flux with default flags adds to a wave: each of up to four
// parts in a row notices only after 30 seconds that the previous one is ready.
const dependencyWaits = 4 * 30 * time.Second

// settles returns how long a wave may take to be ready. An existing Flux needs longer, also
// because it finishes the health check of an older revision first.
func settles(f *spec.Fleet) time.Duration {
	for _, r := range f.Regions {
		if slices.ContainsFunc(r.Clusters, func(c spec.Cluster) bool { return c.Flux.Existing }) {
			return f.Settles() + dependencyWaits + f.Flux.Timeout
		}
	}
	return f.Settles()
}

// sum is a hash of the rendered files.
func sum(made render.Files) string {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(made)) {
		fmt.Fprintf(h, "%s %d\n", name, len(made[name]))
		h.Write(made[name])
	}
	return "sha256:" + hex.EncodeToString(h.Sum(nil))
}
