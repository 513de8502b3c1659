//go:build linux

package main

import (
	"fmt"
	"strings"
	"time"
)

const (
	ofController    = "?labelSelector=app.kubernetes.io/name%3Dcontroller"
	controllerLease = "/apis/coordination.k8s.io/v1/namespaces/barrage/leases/controller"
)

// returns reverts the first change, whose rollout has ended. That must go through the waves, and not be a rollback.
func (f *fleet) returns() {
	f.pulls()
	first := merged{commit: strings.TrimSpace(f.sh("git rev-parse HEAD"))}

	f.underLoad("a finished rollout is reverted", func() {
		revert := f.reverts(first)
		f.awaitCommit(revert.since, completed)
		if log := f.renderedLog(revert.since, "%s"); !strings.Contains(log, "for wave") || strings.Contains(log, "roll back") {
			f.t.Errorf("want waves and no rollback for the return:\n%s", log)
		}
	})
	for _, r := range f.regions() {
		if f.allowsSite(r) {
			f.t.Errorf("the edges of %s still have the setting", r)
		}
	}
}

// keepsFailedImageOut merges more edges while the fleet file still names an image that was rolled back.
func (f *fleet) keepsFailedImageOut(failed merged) {
	since := f.renderedHead()
	f.describe("regions: [{name: ap, clusters: [{name: ap-1, max: 25}]}]")
	if out, _ := f.try(f.command("barrage fleet plan")); !strings.Contains(out, "version.attempt") {
		f.t.Error("the plan does not say that the image stays out")
	}

	f.sh(f.command("git commit --quiet -am 'change"))
	f.squashes("proposal")
	f.awaitMaximum("ap", 25)
	if log := f.renderedLog(since, "%s"); strings.Contains(log, "for wave") {
		f.t.Errorf("the failed image has returned:\n%s", log)
	}

	f.reverts(failed)
	f.settled()
}

func (f *fleet) awaitMaximum(region string, edges int) {
	f.t.Helper()
	f.within(3*time.Minute, fmt.Sprint(region, " may have ", edges, " edges"), func() bool {
		return f.read(region, "/apis/autoscaling/v2/namespaces/barrage/horizontalpodautoscalers/edge", "{.spec.maxReplicas}") == fmt.Sprint(edges)
	})
}

// locksUsersOut merges a typo that refuses every user's token. Pods stay ready, and the canary has its own issuer.
func (f *fleet) locksUsersOut() {
	others := f.background(f.clientsOf("us", "20m") + " --clients 20 --rate 5")
	f.job(f.clientsOf("eu", "20m") + " --clients 20 --rate 5 --room eu- --json eu.json") // they will be refused
	f.wait("the users are connected", func() bool { return f.connected("eu") >= 20 && f.connected("us") >= 20 })

	typo := f.merges("edge: {audience: [chta]}")
	f.awaitRollback(typo.since, "locked_out")
	others.stop()

	f.sh(f.clientsOf("eu", "2s"))
	f.reverts(typo)
	f.settled()
}

// revertsMerge reverts a pull request while its first wave soaks. Before that, another region gets more edges.
func (f *fleet) revertsMerge() {
	has := func() bool {
		return strings.Contains(f.read("eu", "/apis/apps/v1/namespaces/barrage/deployments/predictor", "{.spec.template.spec.containers[0].env}"), "REVERTED")
	}
	change := f.merges("predictor: {env: {REVERTED: soon}}\n" + strings.Replace(threeWaves, "soak: 10s", "soak: 1h", 1))
	f.within(3*time.Minute, "eu has the merged setting", has)

	capacity := f.merges("regions: [{name: ap, clusters: [{name: ap-1, max: 30}]}]")
	f.awaitMaximum("ap", 30)
	if log := f.renderedLog(capacity.since, "%s"); strings.Count(log, "\n") != 1 || !strings.Contains(log, raised+"ap-1") {
		f.t.Errorf("want one commit for more edges:\n%s", log)
	}

	revert := f.reverts(change)
	f.awaitUndone(revert.since, withdrawn, "no longer asks")
	if has() {
		f.t.Error("the rollback is recorded, but eu still has the setting")
	}
	f.awaitMaximum("ap", 30)
}

// publishes pushes an image for Flux to find, and calls the webhook as a registry would. Flux polls only every ten minutes.
func (f *fleet) publishes(tag string, env ...string) (digest string) {
	f.t.Helper()
	digest = f.pack(f.planted, tag, env...)
	f.sh("curl -fsS --data '{}' " + f.receiver("eu"))
	return digest
}

// pushesBadImage pushes a version that becomes ready, but refuses publishes.
func (f *fleet) pushesBadImage() {
	since, controllers := f.renderedHead(), f.read("eu", fleetPods+ofController, "{.items[*].metadata.name}")
	digest := f.publishes("1.8.0", "BARRAGE_PLANT=refuse-publishes")
	f.awaitRollback(since, "publishes are refused")
	if strings.Contains(f.runningImages("eu"), digest) {
		f.t.Error("the rollback is recorded, but eu still runs the image")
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
	digest := f.publishes("1.9.0")
	f.within(8*time.Minute, "the image reaches us", func() bool {
		f.sleep(time.Second)
		return strings.Contains(f.runningImages("us"), digest)
	})
	f.killsController()
	f.awaitCommit(since, "1.9.0 for wave 3 of 3")
	f.awaitCommit(since, "1.9.0"+completed)
	f.awaitImage(digest, f.regions()...)
}

func (f *fleet) awaitImage(digest string, regions ...string) {
	f.t.Helper()
	f.within(6*time.Minute, "all pods run the image, also the controllers", func() bool {
		images := f.runningImages(regions...)
		f.sleep(time.Second)
		return strings.Count(images, digest) == strings.Count(images, "sha256:")
	})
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
