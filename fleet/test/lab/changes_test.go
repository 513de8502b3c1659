//go:build linux

package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Paths of the Kubernetes API, and queries for them.
const (
	claims    = "/api/v1/namespaces/barrage/persistentvolumeclaims"
	fleetPods = "/api/v1/namespaces/barrage/pods"
	ofCore    = "?labelSelector=app.kubernetes.io/name%3Dcore"
	ofEdge    = "?labelSelector=app.kubernetes.io/name%3Dedge"
)

// refuses tries changes that would lose the data. The controller may commit nothing, and the status must say why.
func (f *fleet) refuses() {
	f.describe("core: {shards: 2}")
	if out, err := f.try(f.command("barrage fleet plan")); err == nil || !strings.Contains(out, "core keeps the value with which it was created") {
		f.t.Errorf("the plan accepts other shards: %v", err)
	}

	// Somebody merges without reading the plan.
	since := f.renderedHead()
	f.describe("{namespace: chat, objects: []}")
	f.sh(f.command("git commit --quiet -am 'change"))
	change := merged{commit: f.squashes("proposal")}
	f.sh("git show HEAD~:fleet/fleet.yaml > ../running.yaml")
	f.within(2*time.Minute, "the status has the controller's reason", func() bool {
		f.sleep(2 * time.Second)
		out, _ := f.try("barrage fleet status ../running.yaml")
		return strings.Contains(out, "volumes cannot move to another namespace")
	})

	f.reverts(change)
	if log := f.renderedLog(since, "%s -- clusters"); log != "" {
		f.t.Errorf("a refused change was committed:\n%s", log)
	}
}

// grows goes from three voters to five and a learner, and enlarges the disks.
func (f *fleet) grows() {
	f.follow(asOperator)
	volume := f.volume("eu")
	f.reshapes("more voters, a learner and larger disks", nil, `
core: {storage: 2GiB}
regions:
  - {name: us, clusters: [{name: us-1, voters: 2, core: ["core-us.example.com:7000", "core-us-1-1.example.com:7000"]}]}
  - name: ap
    clusters:
      - {name: ap-1, voters: 2, learners: 1, core: ["core-ap.example.com:7000", "core-ap-1-1.example.com:7000", "learner-ap-1-0.example.com:7000"]}
`)
	f.hasMembers("core-ap-1-0 core-ap-1-1 core-eu-1-0 core-us-1-0 core-us-1-1", "learner-ap-1-0")
	for r, want := range map[string]string{"eu": "2Gi", "us": "2Gi 2Gi", "ap": "2Gi 2Gi 2Gi"} {
		if got := f.read(r, claims+ofCore, "{.items[*].status.capacity.storage}"); got != want {
			f.t.Errorf("the disks of %s have %s, want %s", r, got, want)
		}
	}
	if now := f.volume("eu"); now != volume {
		f.t.Errorf("the volume %q was replaced by %q", volume, now)
	}
}

// dropsRegion removes us with its two voters, and the learner.
func (f *fleet) dropsRegion() {
	f.follow(asOperator)
	volume := f.volume("us")
	load := f.reshapes("a region and a learner removed", []string{"us/", "ap/learner-"}, fmt.Sprintf(`
waves: [{regions: [eu], soak: 10s, %[1]s}, {regions: [ap], %[1]s}]
regions:
  - {name: us, $patch: delete}
  - {name: ap, clusters: [{name: ap-1, voters: 2, learners: 0, core: ["core-ap.example.com:7000", "core-ap-1-1.example.com:7000"]}]}
`, gate))
	if load.Moves < 2 {
		f.t.Errorf("the two clients of us were not drained: %d moves, %d reconnects", load.Moves, load.Reconnects)
	}
	f.hasMembers("core-ap-1-0 core-ap-1-1 core-eu-1-0", "")
	f.promises("zone")
	if now := f.volume("us"); now == "" || now != volume {
		f.t.Errorf("the volume %q was not kept: %q", volume, now)
	}
	if listed := f.sh(`curl -fsS "$BARRAGE_ADMIN_API/v1/endpoints"`); strings.Contains(listed, "us.example.com") {
		f.t.Errorf("clients are still told %s", listed)
	}
}

// addsRegion adds us as a new cluster, which takes a vote from ap. It has no folder, and its Flux
// follows nothing. Only its Secrets are left, and the volume of a removed node.
func (f *fleet) addsRegion() {
	f.follow(asOperator)
	f.getsManifests()
	f.suspend("us", "flux-system", true)
	f.sh(`kubectl --context us-1 delete -f clusters/us/us-1/flux-system/gotk-sync.yaml -f clusters/us/us-1/barrage.yaml
git worktree add --quiet --detach ../rendered FETCH_HEAD
(cd ../rendered && git rm --quiet -r clusters/us && git commit --quiet -m 'us is shut down' && git push --quiet origin HEAD:rendered)`)
	bootstrap := func() {
		f.pulls()
		f.bootstraps(f.command("barrage fleet bootstrap fleet/fleet.yaml"))
		f.hooks()
	}
	f.reshapes("a region added, and a voter less in another", []string{"ap/core-ap-1-1"}, threeWaves+`
regions:
  - {name: ap, clusters: [{name: ap-1, voters: 1, core: ["core-ap.example.com:7000"]}]}
  - name: us
    endpoints: ["wss://us.example.com/v1/ws", "quic://quic-us.example.com:443"]
    clusters: [{name: us-1, core: ["core-us.example.com:7000"], voters: 1, min: 2, max: 20}]
`, bootstrap)
	f.hasMembers("core-ap-1-0 core-eu-1-0 core-us-1-0", "")
	f.promises("region")
	f.sh(f.clientsOf("us", "2s"))
	f.sh(`curl -fsS "$BARRAGE_ADMIN_API/v1/endpoints" | grep wss://us.example.com/`)
	f.sh("barrage core compare")
}

// addsPlacement adds a placement by a rollout. It gets a shard when a policy chooses it.
func (f *fleet) addsPlacement() {
	f.follow(asOperator)
	f.reshapes("a placement added", nil, "placements: [{name: near-ap, home: ap}]")
	f.sh(`barrage room policy show >../policies-before.yaml
sed -e 's/^policies: \[\]$/policies:/' -e "/^policies:/a\  - {pattern: 'ap-*', placement: near-ap}" ../policies-before.yaml >../policies-placed.yaml
barrage room policy set ../policies-placed.yaml`)
	f.within(2*time.Minute, "a shard of near-ap that is led in ap", func() bool {
		out, _ := f.try("barrage placement show near-ap -o json")
		var p struct {
			AtHome int `json:"at_home"`
			Steps  []string
		}
		return json.Unmarshal([]byte(out), &p) == nil && p.AtHome == 1 && len(p.Steps) == 0
	})
	f.promises("region")
}

// promises checks which loss an edge that has not restarted says that a new message survives.
func (f *fleet) promises(loss string) {
	f.t.Helper()
	if got := f.lobby(f.token("carol", "chat"), `-d '{"text": "hello"}'`); !strings.Contains(got, `"survive":"`+loss) {
		f.t.Errorf("want a message that survives the loss of a %s: %s", loss, got)
	}
}

// reshapes merges a change under load. The pods whose REGION/NAME has a prefix
// in leaving must go, and no other may restart.
func (f *fleet) reshapes(what string, leaving []string, change string, meanwhile ...func()) account {
	f.t.Helper()
	leaves := func(pod string) bool {
		return slices.ContainsFunc(leaving, func(prefix string) bool { return strings.HasPrefix(pod, prefix) })
	}
	staying := slices.DeleteFunc(f.servers(false), leaves)
	f.underLoad(what, func() {
		rollout := f.job(awaitsCommit(f.merges(change).since, reshaped))
		for _, do := range meanwhile {
			do()
		}
		for !rollout.exited() {
			f.pointNames()
			f.sleep(time.Second)
		}
		if err := rollout.wait(); err != nil {
			f.t.Fatalf("the rollout: %v", err)
		}
		f.within(2*time.Minute, fmt.Sprint("no pods ", leaving), func() bool { return !slices.ContainsFunc(f.servers(true), leaves) })
	})
	if restarted := minus(staying, f.servers(false)); len(staying) == 0 || len(restarted) > 0 {
		f.t.Errorf("of %d pods, these have restarted: %q", len(staying), restarted)
	}
	return f.report("load.json")
}

// servers lists the fleet's pods, except those of Jobs and the controller, as REGION/NAME and the container's id.
func (f *fleet) servers(stoppingToo bool) (all []string) {
	f.t.Helper()
	for _, r := range f.regions() {
		for pod := range strings.FieldsSeq(f.read(r, fleetPods+"?labelSelector=!job-name,app.kubernetes.io/name!%3Dcontroller",
			`{range .items[*]}{.metadata.name},{.status.containerStatuses[0].containerID},{.metadata.deletionTimestamp} {end}`)) {
			if stoppingToo || strings.HasSuffix(pod, ",") {
				all = append(all, r+"/"+pod)
			}
		}
	}
	return all
}

// pointNames points a name at each load balancer that has an address.
func (f *fleet) pointNames() {
	f.t.Helper()
	for _, r := range f.regions() {
		inGuide := map[string]string{"core-" + r + "-1-0": "core-" + r, "edge": r, "edge-quic": "quic-" + r}
		for pair := range strings.FieldsSeq(f.read(r, "/api/v1/namespaces/barrage/services", `{range .items[*]}{.metadata.name}={.status.loadBalancer.ingress[*].ip} {end}`)) {
			if service, ip, _ := strings.Cut(pair, "="); ip != "" {
				f.lab("name", cmp.Or(inGuide[service], service)+".example.com", ip)
			}
		}
	}
}

// incarnation ends the id of a node that has joined again.
var incarnation = regexp.MustCompile(`\.\d+`)

// hasMembers waits until exactly these core nodes respond, and each shard of each has them as its members.
func (f *fleet) hasMembers(voters, learners string) {
	f.t.Helper()
	sorted := func(nodes []string) string {
		return incarnation.ReplaceAllString(strings.Join(slices.Sorted(slices.Values(nodes)), " "), "")
	}
	f.wait(fmt.Sprintf("the voters %q and the learners %q", voters, learners), func() bool {
		var status struct {
			Unreachable []string
			Nodes       []struct {
				Shards []struct{ Voters, Nonvoters []string }
			}
		}
		out, err := f.try("barrage core status -o json")
		right := err == nil && json.Unmarshal([]byte(out), &status) == nil &&
			len(status.Unreachable) == 0 && len(status.Nodes) == len(strings.Fields(voters+" "+learners))
		for _, n := range status.Nodes {
			right = right && len(n.Shards) > 0
			for _, s := range n.Shards {
				right = right && sorted(s.Voters) == voters && sorted(s.Nonvoters) == learners
			}
		}
		if !right {
			f.sleep(2 * time.Second)
		}
		return right
	})
}
