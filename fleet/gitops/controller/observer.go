package controller

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/canary"
	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/gate"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// observer reads the state of a fleet file's clusters, and has their service judged.
type observer struct {
	fleet      *spec.Fleet
	kubeconfig string
	standIn    standIn

	judge        *gate.Judge    // nil: no gate is evaluated
	repo         *rollout.Repo  // set with judge
	fleetFile    []byte         // that is to be rolled out; set with judge
	canaryConfig *canary.Config // nil: no wave wants a canary
	canary       *canary.Canary // nil while no wave has moved

	base    string                   // the commit before the rollout
	layouts map[string]change.Layout // of the rollout, by commit
	rows    []ClusterStatus          // result of the last reading
}

// observer returns an observer for the waves of a rollout. It connects to nothing yet.
func (o Options) observer(repo *rollout.Repo, f *spec.Fleet) (*observer, error) {
	canaryConfig, err := o.Canary.load(f)
	return &observer{fleet: f, kubeconfig: o.Kubeconfig, judge: &gate.Judge{}, repo: repo, canaryConfig: canaryConfig}, err
}

// close ends the canary. The observer can still be used.
func (obs *observer) close() {
	if obs.canary != nil {
		obs.canary.Close()
		obs.canary = nil
	}
}

// observe returns the state of each cluster, by name. moved are the waves whose new files the rollout has
// committed so far.
func (obs *observer) observe(ctx context.Context, moved []rollout.Moved) map[string]rollout.Observation {
	if obs.standIn != nil {
		obs.rows = obs.standIn.readClusters(obs.fleet)
	} else {
		obs.rows = ReadClusters(ctx, obs.fleet, obs.kubeconfig)
	}
	verdicts := obs.evaluate(ctx, moved)

	seen := map[string]rollout.Observation{}
	for _, r := range obs.rows {
		// A cluster that is blocked cannot show whether the version works there.
		seen[r.Cluster] = rollout.Observation{
			Known: r.Known && r.SyncBlocked == "", Why: cmp.Or(r.Why, r.SyncBlocked), Held: r.SyncBlocked != "",
			Parts: r.Parts, Fetched: r.Fetched, CutOff: r.Source, Gate: rollout.Gate(verdicts[r.Cluster]),
		}
	}
	return seen
}

// evaluate reads the edges of all clusters, because those that have not moved are the standard for the others.
func (obs *observer) evaluate(ctx context.Context, moved []rollout.Moved) map[string]gate.Verdict {
	if obs.judge == nil {
		return nil
	}

	// A rollback has no gate, and must not wait for edges that do not respond. Once it has restored the files, the
	// next rollout may begin, and needs a baseline.
	if rec := obs.repo.Unfinished(); rec != nil && rec.Reverting != "" {
		obs.close()
		if !rec.Restored {
			return nil
		}
	}

	if len(moved) > 0 && obs.canary == nil && obs.canaryConfig != nil {
		obs.canaryConfig.Rollout = moved[0].Commit
		obs.canary = canary.Start(ctx, *obs.canaryConfig)
	}
	var account gate.CanaryFunc
	if obs.canary != nil {
		account = func(region string, since time.Time) gate.CanaryResult {
			return gate.CanaryResult(obs.canary.Account(region, since))
		}
	}

	obs.readLayouts(moved)

	readings := make([]gate.Reading, len(obs.rows))
	var group sync.WaitGroup
	for i := range obs.rows {
		group.Go(func() { readings[i] = obs.read(ctx, &obs.rows[i], moved) })
	}
	group.Wait()

	return obs.judge.Observe(time.Now(), readings, account)
}

// readLayouts reads what the clusters ran before the rollout, and what each wave has committed.
func (obs *observer) readLayouts(moved []rollout.Moved) {
	rec := obs.repo.Unfinished()
	if rec == nil {
		return
	}
	if obs.base != rec.Base {
		obs.base = rec.Base
		obs.layouts = map[string]change.Layout{}
	}

	commits := []string{rec.Base}
	for _, m := range moved {
		commits = append(commits, m.Commit)
	}
	for _, commit := range commits {
		if obs.layouts[commit] != nil {
			continue
		}
		if files, err := obs.repo.Files(commit); err == nil { // otherwise the next reading tries again
			obs.layouts[commit], _ = change.Read(files)
		}
	}
}

// read returns a cluster's phase and its health.
func (obs *observer) read(ctx context.Context, row *ClusterStatus, moved []rollout.Moved) gate.Reading {
	wave := row.Wave - 1 // a row counts from 1
	reading := gate.Reading{Cluster: row.Cluster, Region: row.Region, Rules: gate.Rules(obs.fleet.Waves[wave].Gate)}

	if i := slices.IndexFunc(moved, func(m rollout.Moved) bool { return m.Has(wave, row.Cluster) }); i >= 0 {
		reading.Commit = moved[i].Commit
		reading.Before = moved[i].Before
		reading.Hurry = moved[i].Hurry
		reading.Passed = wave != moved[len(moved)-1].Wave
		reading.ChangesAPI = obs.layouts[obs.base].ChangesServerAPI(obs.layouts[reading.Commit], row.Cluster)
		reading.Phase = gate.Changed
		if moved[i].Unsettled(row.Cluster, row.Parts) != "" {
			reading.Phase = gate.Updating
		}
	} else {
		reading.Before = obs.undoneBaseline(wave, row.Cluster)
		reading.Withdrawn, reading.RepeatsAfter = obs.withdrawnAttempt()
	}

	if !row.Known {
		reading.Unreachable = true
		reading.Err = errors.New(row.Why)
		return reading
	}
	if obs.standIn != nil {
		obs.standIn.readHealth(&reading)
		return reading
	}

	api, err := OpenCluster(obs.fleet, obs.kubeconfig, row.Cluster)
	if err != nil {
		reading.Err = err
		return reading
	}
	api.ReadHealth(ctx, spec.OpsPort, &reading)
	return reading
}

// undoneBaseline returns the baseline of a cluster's last wave, if that wave's rollback has not ended.
func (obs *observer) undoneBaseline(wave int, cluster string) string {
	rec := obs.repo.Unfinished()
	if rec == nil || rec.Reverting == "" {
		return ""
	}

	for _, m := range rec.Moved {
		if m.Has(wave, cluster) {
			return m.Before
		}
	}
	return ""
}

const (
	// aftermath is how long the harm of a withdrawn attempt may outlast its rollback, as a backlog does.
	aftermath = 10 * time.Minute
	// maxWatch bounds the wait before a repetition. Each new plan has a new judge, whose watch begins again.
	maxWatch = 30 * time.Minute
)

// withdrawnAttempt returns gate.Reading.Withdrawn and gate.Reading.RepeatsAfter.
func (obs *observer) withdrawnAttempt() (baseline, repeatsAfter string) {
	records, _ := obs.repo.Rollouts() // the step reports the error
	if len(records) == 0 || !records[0].Retried {
		return "", ""
	}

	last := records[0]
	age := time.Since(last.Updated)
	if age <= aftermath {
		baseline = last.Moved[0].Before
	}
	if age <= maxWatch && !last.UnderWay() && isRolloutOf(obs.repo, last, obs.fleetFile) {
		repeatsAfter = last.Evidence
	}
	return baseline, repeatsAfter
}
