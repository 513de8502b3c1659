package controller

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/quorum"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// job returns the waves that bring the rendered files to the observer's clusters.
func (o Options) job(repo *rollout.Repo, obs *observer, files render.Files, logf func(string, ...any)) *rollout.Job {
	f := obs.fleet
	pinReason := "the rollout of " + cmp.Or(f.Version.Tag, f.Version.Digest) + " is under way"
	j := &rollout.Job{
		Fleet:     o.fleet(repo, obs, logf),
		Manifests: rollout.Manifests{Files: files, LevelPins: render.LevelPins(f, pinReason)},
		Version:   rolloutVersion(f, files),
		Title:     f.Version.Tag,
		Same:      continuesIn(repo),
		Again:     o.Again,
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

// rolloutVersion identifies the rollout of a fleet file's rendered files.
func rolloutVersion(f *spec.Fleet, files render.Files) string {
	// A new attempt renders the same files, but must not count as the version that has failed.
	if f.Version.Attempt != 0 {
		return fmt.Sprint(hashFiles(files), "-", f.Version.Attempt)
	}
	return hashFiles(files)
}

// fleet returns the callbacks through which a rollout or a rollback reads and changes the observer's clusters.
func (o Options) fleet(repo *rollout.Repo, obs *observer, logf func(string, ...any)) rollout.Fleet {
	f := obs.fleet
	fleet := rollout.Fleet{
		Repo:    repo,
		Timeout: waveTimeout(f),
		Observe: obs.observe,
		Logf:    logf,
		Now:     time.Now,
		Pods:    fleetPods{f, o.Kubeconfig},
		Levels:  func(ctx context.Context) rollout.Levels { return levels(ctx, f, o.Kubeconfig) },
		Folders: func(cluster string) string {
			r, c := f.Cluster(cluster)
			return render.Dir(r.Name, c.Name)
		},
		Voters: func(ctx context.Context, now, target map[string][]byte) quorum.State {
			return o.voters(ctx, f, now, target)
		},
		IgnoreQuorum: o.IgnoreQuorum,
		KeepRaise:    keepRaise,
		Readdressed:  readdressed,
	}

	if o.standIn != nil {
		obs.standIn = o.standIn
		o.standIn.replaceCore(&fleet)
	}
	return fleet
}

// readdressed implements rollout.Fleet.Readdressed.
func readdressed(before, after map[string][]byte) ([]string, error) {
	oldLayout, errOld := change.Read(before)
	newLayout, errNew := change.Read(after)
	if err := cmp.Or(errOld, errNew); err != nil {
		return nil, err
	}
	return oldLayout.Readdressed(newLayout), nil
}

// dependencyWaits is the extra time that a wave needs if Flux runs with its default flags. Up to four
// Kustomizations depend on each other in a chain, and Flux checks a dependency only every 30 seconds.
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
