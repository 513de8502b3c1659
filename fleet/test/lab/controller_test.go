//go:build linux

package main

import (
	"fmt"
	"strings"
	"time"
)

const (
	controllerGuide = "../../../docs/guide/controller.md"
	ofController    = "?labelSelector=app.kubernetes.io/name%3Dcontroller"
	controllerLease = "/apis/coordination.k8s.io/v1/namespaces/barrage/leases/controller"
	completed       = " runs everywhere and is healthy"
	reshaped        = "nodes, regions and disks are as described"
	rolledBack      = " was rolled back from eu-1"
)

// installsController follows the controller's guide. It needs only the section start. Afterwards,
// the other functions of this file change nothing but the branch main and the registry.
func (f *fleet) installsController() {
	if isFile(f.hook()) { // the faults may have moved Flux's receivers
		f.hooks()
	}
	f.sh("export GIT_TOKEN=any")
	before := f.servers(false)
	f.follow("1. Split the branches")
	if restarted := minus(before, f.servers(false)); len(restarted) > 0 {
		f.t.Errorf("the migration has restarted %q", restarted)
	}
	f.follow("2. Create its Secrets")
	f.changes = []string{f.printedIn(controllerGuide, "3. Install it"), "{git: {interval: 5s}, flux: {timeout: 3m, images: true, policy: 1.x}}"}
	f.follow("3. Install it")
	if out, err := f.try(f.command("barrage fleet check")); err == nil || !strings.Contains(out, "barrage fleet authorize") {
		f.t.Errorf("the check overlooks the missing kubeconfig: %v", err)
	}
	f.follow("4. Give it access")
	f.follow("When you still need the command")

	token := f.sh("barrage token sign --key ../keys/canary.pem --iss barrage-controller --user barrage-canary:x --service --room '*=owner'")
	if got := f.lobby(strings.TrimSpace(token), ""); !strings.Contains(got, "confined") {
		f.t.Errorf("the canary key opens the lobby: %s", got)
	}
	for _, request := range []string{"get secrets", "create pods", "delete pvc"} {
		if out, _ := f.try("kubectl --context us-1 -n barrage auth can-i --as system:serviceaccount:barrage:controller " + request); !strings.HasPrefix(out, "no") {
			f.t.Errorf("may the controller %s? %s", request, out)
		}
	}
}

// revertsMerge reverts a pull request while its first wave soaks.
func (f *fleet) revertsMerge() {
	since := f.renderedHead()
	has := func() bool {
		return strings.Contains(f.read("eu", "/apis/apps/v1/namespaces/barrage/deployments/predictor", "{.spec.template.spec.containers[0].env}"), "REVERTED")
	}
	f.merges("predictor: {env: {REVERTED: soon}}\n" + strings.Replace(threeWaves, "soak: 10s", "soak: 1h", 1))
	f.within(3*time.Minute, "eu has the merged setting", has)
	f.sh("git revert --no-edit -S -m 1 HEAD && git push --quiet origin HEAD:main")
	f.awaitCommit(since, rolledBack)
	if has() {
		f.t.Error("the rollback is recorded, but eu still has the setting")
	}
	f.onlyFirstWave(since)
}

// pushesBadImage pushes a version that becomes ready, but refuses publishes.
func (f *fleet) pushesBadImage() {
	since, controllers := f.renderedHead(), f.read("eu", fleetPods+ofController, "{.items[*].metadata.name}")
	digest := f.pack(f.planted, "1.8.0", "BARRAGE_PLANT=refuse-publishes")
	f.awaitCommit(since, "1.8.0"+rolledBack)
	if strings.Contains(f.runningImages("eu"), digest) {
		f.t.Error("the rollback is recorded, but eu still runs the image")
	}
	f.onlyFirstWave(since)
	if log := f.sh("git log " + since + "..origin/rendered"); !strings.Contains(log, "publishes are refused") {
		f.t.Error("the rollback has another reason")
	}
	if now := f.read("eu", fleetPods+ofController, "{.items[*].metadata.name}"); now != controllers {
		f.t.Errorf("the failed version has replaced the controllers %s by %s", controllers, now)
	}
	address := f.forward("kubectl --context eu-1 -n barrage port-forward " + f.leadingController() + " :8090")
	f.sh("timeout 60 sh -c 'until curl -fsS http://" + address + `/metrics | grep "^barrage_fleet_rollout_rejected 1"; do sleep 1; done'`)
}

// pushesImage pushes a good version, and kills the leading controller in the second wave.
func (f *fleet) pushesImage() {
	since := f.renderedHead()
	digest := f.pack(f.planted, "1.9.0")
	f.within(8*time.Minute, "the image reaches us", func() bool {
		f.sleep(time.Second)
		return strings.Contains(f.runningImages("us"), digest)
	})
	f.killsController()
	f.awaitCommit(since, "1.9.0"+completed)
	f.within(6*time.Minute, "all pods run the image, also the controllers", func() bool {
		images := f.runningImages(f.regions()...)
		f.sleep(time.Second)
		return strings.Count(images, digest) == strings.Count(images, "sha256:")
	})
}

// mergesChange merges a pull request that needs waves, rights on volumes, and an operator's certificate.
func (f *fleet) mergesChange() {
	f.follow(asOperator)
	since := f.renderedHead()
	f.merges(`
core: {storage: 3GiB}
placements: [{name: near-us, home: us}]
objects: [{apiVersion: v1, kind: ConfigMap, metadata: {name: merged, namespace: barrage}}]`)
	f.awaitCommit(since, completed)
	f.awaitCommit(since, reshaped)
	for _, r := range f.regions() {
		size := f.read(r, claims+"/data-core-"+r+"-1-0", "{.status.capacity.storage}")
		if object := f.read(r, "/api/v1/namespaces/barrage/configmaps/merged", "{.metadata.name}"); object == "" || size != "3Gi" {
			f.t.Errorf("%s has the object %q, and a disk of %s", r, object, size)
		}
	}
	f.sh("barrage placement show near-us")
	f.sh(`git fetch --quiet origin && [ $(git rev-parse HEAD) = $(git rev-parse origin/main) ] # the controller never writes main`)
}

// merges does what a Git server does with a pull request: only the merge commit is signed.
func (f *fleet) merges(change string) {
	f.t.Helper()
	f.describe(change)
	f.sh(`git checkout --quiet -B proposal && git commit --quiet --no-gpg-sign -m 'a proposal' fleet && git checkout --quiet -
git merge --quiet --no-ff -S -m 'merge a proposal' proposal && git push --quiet origin HEAD:main`)
}

func (f *fleet) renderedHead() string {
	f.t.Helper()
	return strings.TrimSpace(f.sh("git fetch --quiet origin && git rev-parse origin/rendered"))
}

// awaitCommit waits for a later commit of the controller with this text in its subject.
func (f *fleet) awaitCommit(since, text string) {
	f.t.Helper()
	f.sh(fmt.Sprintf(`timeout 640 sh -c 'until git fetch --quiet origin && git log --format=%%s %s..origin/rendered | grep -F %q; do sleep 1; done'`, since, text))
}

func (f *fleet) onlyFirstWave(since string) {
	f.t.Helper()
	if log := f.sh("git log --format=%s " + since + "..origin/rendered -- clusters/us clusters/ap"); log != "" {
		f.t.Errorf("later waves were changed:\n%s", log)
	}
}

// runningImages lists the images of the fleet's pods, except those of Jobs and those that are stopping.
func (f *fleet) runningImages(regions ...string) (images string) {
	f.t.Helper()
	for _, r := range regions {
		for pod := range strings.FieldsSeq(f.read(r, fleetPods+"?labelSelector=!job-name", "{range .items[*]}{.spec.containers[0].image},{.metadata.deletionTimestamp} {end}")) {
			if strings.HasSuffix(pod, ",") {
				images += pod
			}
		}
	}
	return images
}

func (f *fleet) leadingController() string {
	f.t.Helper()
	return f.read("eu", controllerLease, "{.spec.holderIdentity}")
}

// killsController kills the leader without warning, so that it cannot release the Lease. Its pod is
// deleted too, because a restarted container would still be the holder.
func (f *fleet) killsController() {
	f.t.Helper()
	leader := f.leadingController()
	_, container, found := strings.Cut(f.read("eu", fleetPods+"/"+leader, "{.status.containerStatuses[0].containerID}"), "://")
	if !found {
		f.t.Fatalf("the leader %q has no container", leader)
	}
	f.sh(`kill -KILL $(find /sys/fs/cgroup -path '*/barrage-lab-*/` + container + `/cgroup.procs' -exec cat {} + 2> /dev/null | sort -u)`)
	f.kubectl("eu", "", "-n", "barrage", "delete", "pod", leader, "--now", "--wait=false")
	f.wait("another controller leads", func() bool {
		now := f.leadingController()
		return now != "" && now != leader
	})
}
