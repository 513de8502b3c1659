package cmd

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

// quorumFlags are shared by rollout and rollback.
type quorumFlags struct {
	Ignore bool `yaml:"ignore_quorum" help:"restart voters even if a shard may lose its majority; for repairs"`
}

// fleet returns the observer's clusters for a rollout or a rollback.
func (o quorumFlags) fleet(p planFlags, repo *rollout.Repo, e *observer, logf func(string, ...any)) rollout.Fleet {
	f := e.f
	return rollout.Fleet{
		Repo:    repo,
		Timeout: waveTimeout(f),
		Observe: e.observe,
		Logf:    logf,
		Now:     time.Now,
		Pods:    fleetPods{f, p.Kubeconfig},
		Levels:  func(ctx context.Context) rollout.Levels { return levels(ctx, f, p.Kubeconfig) },
		Folders: func(cluster string) string {
			r, c := f.Cluster(cluster)
			return render.Dir(r.Name, c.Name)
		},
		Voters: func(ctx context.Context, now, target map[string][]byte) quorum.State {
			return p.voters(ctx, f, now, target)
		},
		IgnoreQuorum: o.Ignore,
	}
}

// rolloutFlags are the flags of rollout.
type rolloutFlags struct {
	Plan      planFlags     `yaml:",inline"`
	Quorum    quorumFlags   `yaml:",inline"`
	Every     time.Duration `yaml:"every" help:"time between two checks of the clusters"`
	Again     bool          `yaml:"again" help:"retry a version that was rolled back"`
	PlainHTTP bool          `yaml:"plain_http" help:"allow plain HTTP to an image registry with a public address"`
	Unchecked bool          `yaml:"unchecked" help:"do not check first whether the registry has the image"`
	Messages  canaryFlags   `yaml:",inline"`
	Watch     bool          `yaml:"watch" help:"keep running, and roll out every new fleet file in the repository"`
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
		if repo.TwoBranches() {
			r.dir = ""
			if err := checkMerged(repo, text); err != nil {
				return err
			}
			if err := repo.CopySecrets(ctx); err != nil {
				return err
			}
		}
		return rollout.Repeat(ctx, o.Every, r.step)
	})
}

// checkMerged returns an error unless Git asks for a fleet file.
func checkMerged(repo *rollout.Repo, text []byte) error {
	wanted, err := repo.Wanted()
	if err != nil {
		return err
	}

	same, err := equalExcept(text, wanted, func(*spec.Fleet) {})
	if err == nil && !same {
		err = fmt.Errorf("the branch %s has another fleet file; merge your change there, or run git pull", repo.Source)
	}
	return err
}

// logf returns a function that prints a line with the current time. A rollout continues even if
// its output cannot be written.
func logf(c *cli.Call) func(format string, args ...any) {
	return func(format string, args ...any) {
		now := time.Now()
		message := fmt.Sprintf(format, args...)
		if c.JSON {
			_ = json.NewEncoder(c.Out).Encode(map[string]any{"time": now, "msg": message})
			return
		}
		_, _ = fmt.Fprintf(c.Out, "%s  %s\n", human.Time(now), message)
	}
}

// job returns the waves that bring the rendered files to the observer's clusters.
func (o rolloutFlags) job(repo *rollout.Repo, e *observer, files render.Files, logf func(string, ...any)) *rollout.Job {
	f := e.f
	pinReason := "the rollout of " + cmp.Or(f.Version.Tag, f.Version.Digest) + " is under way"
	j := &rollout.Job{
		Fleet:     o.Quorum.fleet(o.Plan, repo, e, logf),
		Manifests: rollout.Manifests{Files: files, LevelPins: render.LevelPins(f, pinReason)},
		Version:   hashFiles(files),
		Title:     f.Version.Tag,
		Same:      sameRollout,
		Again:     o.Again,
	}

	// A new attempt renders the same files, but must not count as the version that has failed.
	if f.Version.Attempt != 0 {
		j.Version += fmt.Sprint("-", f.Version.Attempt)
	}
	if j.Title == "" {
		j.Title = f.Version.Digest[:len("sha256:")+12]
	}

	for _, w := range f.Waves {
		wave := rollout.Wave{Soak: w.Soak}
		for _, r := range w.Regions {
			for _, c := range f.Region(r).Clusters {
				wave.Clusters = append(wave.Clusters, c.Name)
			}
		}
		j.Waves = append(j.Waves, wave)
	}
	return j
}

// dependencyWaits is what a Flux with default flags adds to a wave: each of up to four
// parts in a row notices only after 30 seconds that the previous one is ready.
const dependencyWaits = 4 * 30 * time.Second

// waveTimeout returns how long a wave may take to be ready. An existing Flux needs longer, also
// because it finishes the health check of an older revision first.
func waveTimeout(f *spec.Fleet) time.Duration {
	for _, r := range f.Regions {
		if slices.ContainsFunc(r.Clusters, func(c spec.Cluster) bool { return c.Flux.Existing }) {
			return f.Settles() + dependencyWaits + f.Flux.Timeout
		}
	}
	return f.Settles()
}

// hashFiles returns a hash of the rendered files.
func hashFiles(files render.Files) string {
	h := sha256.New()
	for _, name := range slices.Sorted(maps.Keys(files)) {
		fmt.Fprintf(h, "%s %d\n", name, len(files[name]))
		h.Write(files[name])
	}
	return "sha256:" + hex.EncodeToString(h.Sum(nil))
}
