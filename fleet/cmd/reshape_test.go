package cmd

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/change"
	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/reach"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// shaped describes a fleet by its keys of core and the nodes of eu and us. Empty: there is no such region.
func shaped(core, eu, us string) string {
	var regions, waves string
	for _, r := range [][2]string{{"eu", eu}, {"us", us}} {
		if r[1] != "" {
			regions += fmt.Sprintf("\n  - {name: %s, clusters: [{name: %[1]s-1, domain: %[1]s.test, %s}]}", r[0], r[1])
			waves += fmt.Sprintf("\n  - {regions: [%s]}", r[0])
		}
	}
	return fmt.Sprintf(`name: live
version: {image: registry.example.com/barrage, digest: %q}
git: {url: "https://git.example.com/fleet.git"}
core: {survive: zone, %s}
edge: {jwks: "https://example.com/keys"}
federation: {replicas: 0}
predictor: {mode: "off"}
regions: %s
waves: %s
`, good, core, regions, waves)
}

// until lets the clusters work until done returns true.
func (k *running) until(what string, done func() bool) {
	k.t.Helper()
	for end := time.Now().Add(3 * time.Minute); !done(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			k.t.Fatal("still waiting for " + what)
		}
		for _, pod := range k.reconcile() {
			if members, _ := k.members(); strings.Contains(members, pod) {
				k.t.Fatalf("%s was stopped while it was a member: %s", pod, members)
			}
		}
	}
}

// status returns nil if core does not respond.
func (k *running) status() *rpc.ClusterStatusResponse {
	f, err := spec.Parse("both", []byte(shaped("", "voters: 1", "learners: 1")))
	k.check(err)
	conn, err := reach.Fleet(f, k.kubeconfig).Dial(k.operator, k.t.Output())
	k.check(err)
	defer conn.Close()
	st, _ := rpc.NewOperatorClient(conn).ClusterStatus(k.t.Context(), &rpc.StatusRequest{})
	return st
}

// members returns the voters and learners of the rooms' shard, and the regions' records.
func (k *running) members() (string, []*rpc.Region) {
	st := k.status()
	shards := rpc.NewestShards(st.GetNodes())
	if len(shards) < 2 || shards[1].GetState() != "leader" {
		return "", nil
	}
	return fmt.Sprint(slices.Sorted(slices.Values(shards[1].GetVoters())), shards[1].GetNonvoters()), st.GetState().GetRegions()
}

func (k *running) expect(want string) {
	k.t.Helper()
	k.until(want+" and no record of a region", func() bool {
		members, regions := k.members()
		return members == want && len(regions) == 0
	})
}

// roll rolls out a fleet file, up to a step if last is set. After each action, a new runner takes over.
func (k *running) roll(text, last string) {
	k.t.Helper()
	f, err := spec.Parse("fleet.yaml", []byte(text))
	k.check(err)
	repo, err := rollout.Open(k.t.Context(), gittest.Clone(k.t, k.remote, ""), rollout.RepoOptions{Branch: "main"})
	k.check(err)
	fresh := controller.Runner{Repo: repo, Fleet: f, Text: []byte(text), Dir: k.t.TempDir(), Logf: func(string, ...any) {}}
	fresh.Options.Access = controller.Access{Kubeconfig: k.kubeconfig, OperatorTLS: k.operator}
	r, before := fresh, ""
	k.until("the rollout", func() bool {
		did, err := r.Step(k.t.Context())
		if duringElection(err) {
			return false
		}
		k.check(err)
		if did != before {
			k.t.Log(did)
		}
		before = did
		if !strings.HasPrefix(did, "waiting") {
			fresh.Survey = r.Survey // it depends only on the commit, and takes time
			r = fresh
		}
		return did == last || did == ""
	})
}

// duringElection is true for the refusal that a loaded machine can cause at any time.
func duringElection(err error) bool {
	return err != nil && strings.Contains(err.Error(), "cannot be read")
}

func (k *running) rollBack() (err error) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for first := true; first || duringElection(err) && k.t.Context().Err() == nil; first = false {
			_, err = k.run("rollback", "a mistake", "--tls", k.operator)
		}
	}()
	k.t.Cleanup(func() { <-ended })
	k.until("the rollback", func() bool {
		select {
		case <-ended:
			return true
		default:
			return false
		}
	})
	return err
}

func TestRunningFleetIsReshaped(t *testing.T) {
	need.Tier(t, need.Slow)
	const first, larger = "bootstrap: core-eu-1-0, home: eu, ", "storage: 30GiB"
	k := newRunning(t, shaped(first, "voters: 1", "learners: 1"))
	k.expect("[core-eu-1-0] [learner-us-1-0]")

	t.Log("larger disks, and a learner gives way to voters")
	k.roll(shaped(first+larger, "voters: 1", "voters: 2"), "")
	k.expect("[core-eu-1-0 core-us-1-0 core-us-1-1] []")
	for node := range k.pods {
		if size := k.claim(node).Status.Capacity.Storage().String(); size != "30Gi" {
			t.Errorf("%s has %s", node, size)
		}
	}
	if err := k.rollBack(); err == nil || !strings.Contains(err.Error(), "cannot shrink") {
		t.Fatalf("a rollback of larger disks: %v", err)
	}

	t.Log("the removal of a region is turned back halfway")
	k.roll(shaped(first+larger, "voters: 1", ""), "remove the member core-us-1-0")
	k.check(k.rollBack())
	k.until("three voters in active regions", func() bool {
		members, regions := k.members()
		return strings.HasPrefix(members, "[core-eu-1-0 core-us-1-0.2 core-us-1-1") && len(regions) == 0
	})

	t.Log("the home region leaves with the first node, and one voter remains")
	k.roll(shaped(larger, "", "voters: 1"), "")
	k.expect("[core-us-1-0.2] []")
	parts := k.show("clusters/eu/eu-1/barrage.yaml")
	wantEqual(t, "running pods", len(k.pods), 1)
	wantEqual(t, "eu-1 has the part edge", strings.Contains(parts, "barrage-edge"), false)
	wantEqual(t, "eu-1 has the part base", strings.Contains(parts, "barrage-base"), true)
	gittest.Git(t, k.work, "pull", "--quiet", "origin", "main")
	if out := must(t, "render", k.desc, "--out", k.work, "--prune"); !strings.Contains(out, "0 new, 0 changed, 0 removed") {
		t.Errorf("render disagrees with the rollout: %s", out)
	}

	t.Log("it comes back, where its old volume is")
	k.roll(shaped(first+larger, "voters: 1", "voters: 2"), "")
	k.until("the first node under a new id", func() bool {
		members, _ := k.members()
		return strings.HasPrefix(members, "[core-eu-1-0.2 core-us-1-0.2 core-us-1-1.")
	})

	t.Log("the home moves, and a placement is added")
	k.roll(shaped("home: us, "+larger, "voters: 1", "voters: 2")+"placements: [{name: near, survive: zone}]\n", "")
	state := k.status().GetState()
	if home := rpc.FindPlacement(state, rpc.DefaultPlacement).GetHome(); home != "us" || rpc.FindPlacement(state, "near").GetVoters() != 3 {
		t.Errorf("core has %v", state.GetPlacements())
	}
}

func TestRefusedChangeWritesNothing(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	head := w.head()
	w.save(strings.Replace(w.text(), "home: eu", "home: eu\n  shards: 4", 1))
	out, planned := w.run("plan", "--kubeconfig", w.kubeconfig, "-o", "json")
	var plan change.Plan
	if err := json.Unmarshal([]byte(out), &plan); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	wantEqual(t, "refusals", len(plan.Refused), 1)
	if !strings.Contains(fmt.Sprint(plan.Unseen), "core's members") {
		t.Errorf("not seen: got %q, want core's members", plan.Unseen)
	}

	_, rolled := w.run("rollout")
	_, rendered := run(t, "render", w.desc, "--out", w.work)
	for _, err := range []error{planned, rolled, rendered} {
		if refused, _ := errors.AsType[change.Refusals](err); len(refused) != 1 || refused[0].Key != "core.shards" {
			t.Errorf("got %v", err)
		}
	}
	if w.head() != head || gittest.Git(t, w.work, "status", "--short", "clusters") != "" {
		t.Error("something was written")
	}
	must(t, "render", w.desc, "--out", w.work, "--fresh")
}

func TestMissingBranchHasRemedy(t *testing.T) {
	w := newWorld(t)
	w.save(strings.Replace(w.text(), "git:\n", "git:\n  branch: other\n", 1))
	_, err := w.run("plan", "--kubeconfig", w.kubeconfig)
	if err == nil || !strings.Contains(err.Error(), "no such branch; correct git.branch") {
		t.Errorf("got %v", err)
	}
	_, noRepo := gittest.Clone(t, t.TempDir(), "").Fetch(t.Context(), "main")
	var coded interface{ ExitCode() int }
	if errors.As(errors.Join(err, noRepo), &coded) {
		t.Errorf("the command exits with git's %d", coded.ExitCode())
	}
}

func TestPlanReadsRetainedClaimOfBackups(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	api := fakekube.New(t, "eu-1")
	api.Put("barrage/persistentvolumeclaims/backups", `{"spec": {"resources": {"requests": {"storage": "9Gi"}}}}`)
	kubeconfig := fakekube.Serve(t, api).Kubeconfig
	w.save(w.text() + "backup: {cluster: eu-1, storage: 5GiB}\n")
	if out, err := w.run("plan", "--kubeconfig", kubeconfig); err == nil || !strings.Contains(err.Error(), "cannot shrink from 9Gi to 5Gi") {
		t.Errorf("%v: %s", err, out)
	}
}
