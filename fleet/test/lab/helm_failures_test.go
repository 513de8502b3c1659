//go:build linux

package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"
)

// Upgrades a Helm release of the last version, and then lets further upgrades fail.
func TestHelmFailures(t *testing.T) {
	if os.Getenv("BARRAGE_LAB") == "" || os.Geteuid() != 0 {
		t.Skip("needs root and BARRAGE_LAB=1")
	}
	c := newChartUser(t)
	defer func() {
		if t.Failed() {
			_, _ = c.try(inRelease + "get pods,configmaps; " + inRelease + "get events --field-selector type=Warning | tail -20") // try logs the output
		}
	}()
	c.step("an earlier release upgrades with its volumes and all edges", c.upgradesRelease)
	c.step("old pods survive a typo, and its automatic rollback", c.survivesTypos)
	c.step("no voter restarts while another is down", c.keepsQuorum)
	c.step("more nodes restart nothing, and a rollback leaves them", c.growsSafely)
}

const (
	inRelease   = "kubectl -n barrage "
	helmUpgrade = "helm upgrade barrage fleet/chart -n barrage -f values.yaml "
	coreSettles = inRelease + "rollout status statefulset/barrage-core --timeout 4m"
	coreSetPath = "/apis/apps/v1/namespaces/barrage/statefulsets/barrage-core"
)

// upgradesRelease starts with the last chart whose edges had a fixed number of replicas.
func (c chartUser) upgradesRelease() {
	const (
		oldVersion = "0.3.0"
		oldCommit  = "8ff0775b33f4ed45df21f73f73944e739902db0c"
	)
	c.pack(buildRelease(c.t, c.root+"/bin", oldCommit), oldVersion)
	c.pack(c.root+"/bin/barrage", "1.0.0")
	c.sh(fmt.Sprintf(`mkdir old; git -C %s archive %s fleet/{chart,manifests} | tar -x -C old
cat > values.yaml <<EOF
image: {repository: registry.example.com/barrage, tag: 1.0.0}
core: {resources: {requests: {cpu: 50m}}}
edge: {autoscaling: false, beforeDrainSeconds: 1, drainSeconds: 1, resources: {requests: {cpu: 50m}}}
federation: {replicas: 0}
EOF
helm install barrage old/fleet/chart -n barrage -f values.yaml --set image.tag=%s --wait`, c.root, oldCommit, oldVersion))
	c.follow("3. Send a message")
	const identities = "{.items[*].metadata.uid} {.items[*].spec.volumeName}"
	volumes := c.list("persistentvolumeclaims", identities)
	edges := c.background(inRelease + `get deployment barrage-edge --watch -o 'jsonpath={.spec.replicas}{"\n"}'`)
	c.wait("the edges are watched", func() bool { return edges.output() != "" })
	c.sh("echo 'quorumGuard: true' >> values.yaml; " + helmUpgrade + "--wait; " + inRelease + "get configmap barrage-core")
	c.sh("sed -i 's/autoscaling: false, //' values.yaml; " + helmUpgrade)
	c.wantText(c.publishes("upgraded"), `"Hi"`)
	if now := c.list("persistentvolumeclaims", identities); now != volumes || len(strings.Fields(now)) != 6 || strings.Trim(edges.output(), "2\n") != "" {
		c.t.Errorf("the volumes %s became %s; numbers of edges: %q", volumes, now, edges.output())
	}
}

// publishes sends a message, and returns the room's history.
func (c chartUser) publishes(text string) (history string) {
	c.t.Helper()
	c.within(2*time.Minute, "the message "+text, func() bool {
		history, _ = c.try(strings.Replace(c.command(inRelease+"port-forward service/barrage-edge-api"), "Hi", text, 1))
		return strings.Contains(history, `"`+text+`"`)
	})
	return history
}

func (c chartUser) corePod(i int, template string) string {
	c.t.Helper()
	return c.read("eu", fmt.Sprint("/api/v1/namespaces/barrage/pods/barrage-core-", i), template)
}

// setsImage restarts the container of the first core node, or stops it with an image that does not exist.
func (c chartUser) setsImage(image string, ready bool) {
	c.t.Helper()
	was := c.corePod(0, "{.status.containerStatuses[0].restartCount}")
	c.sh(inRelease + "set image pod/barrage-core-0 core=registry.example.com/" + image)
	c.within(2*time.Minute, "the container has changed", func() bool {
		restarts, is, _ := strings.Cut(c.corePod(0, "{.status.containerStatuses[0].restartCount} {.status.containerStatuses[0].ready}"), " ")
		return is == fmt.Sprint(ready) && (!ready || restarts != was)
	})
}

func (c chartUser) survivesTypos() {
	const typos = helmUpgrade + "--set core.config.typo=1,edge.config.typo=1 --wait --timeout 5s"
	second := c.corePod(1, "{.metadata.uid}")
	edge := strings.Fields(c.sh(inRelease + "get pods -l app.kubernetes.io/name=edge --sort-by .metadata.creationTimestamp -o name | tail -1"))[0]
	c.sh("! " + typos)
	c.sh(inRelease + "delete " + edge)
	c.pack(c.root+"/bin/barrage", "same")
	c.setsImage("barrage:same", true)
	c.sh(inRelease + "wait deployment/barrage-edge --for 'jsonpath={.status.readyReplicas}=2' --timeout 2m")
	c.publishes("despite a typo")
	c.sh("! " + typos + " --rollback-on-failure")
	c.sh(coreSettles)
	c.wantText(c.corePod(1, "{.metadata.uid}"), second)
}

func (c chartUser) keepsQuorum() {
	waits := func(i int) {
		c.within(3*time.Minute, fmt.Sprint("the quorum check blocks node ", i), func() bool {
			for event := range strings.Lines(c.read("eu", "/api/v1/namespaces/barrage/events?fieldSelector=reason%3DFailedDelete", `{range .items[*]}{.message}{"\n"}{end}`)) {
				if strings.Contains(event, fmt.Sprint("barrage-core-", i)) && strings.Contains(event, "barrage-core-0 is not ready") {
					return true
				}
			}
			return false
		})
	}
	second := c.corePod(1, "{.metadata.uid}")
	c.sh("sed -i 's/^core: {/&config: {log: {level: warn}}, /' values.yaml")
	c.sh("kubectl cordon -l kubernetes.io/hostname; " + helmUpgrade) // the upgrade pauses at its first pod
	c.sh(inRelease + "wait statefulset/barrage-core --for 'jsonpath={.status.updatedReplicas}=1' --timeout 2m")
	c.setsImage("barrage:missing", false)
	c.sh("kubectl uncordon -l kubernetes.io/hostname")
	waits(1)
	c.refusal("--set image.tag=same", "barrage-core-0 is not ready")
	c.sh(helmUpgrade + "--set image.tag=same,core.ignoreQuorum=true --dry-run=server > /dev/null")
	c.sh("helm rollback barrage 3 -n barrage")
	waits(2)
	c.publishes("with one node down")
	c.sh("helm rollback barrage -n barrage") // to the new settings again
	c.wantText(c.corePod(1, "{.metadata.uid}"), second)
	const starts = inRelease + `get events --field-selector reason=Scheduled,involvedObject.name=barrage-core-0 -o name`
	before := strings.Count(c.sh(starts), "\n")
	c.follow("Replace a node that is down")
	if n := strings.Count(c.sh(starts), "\n") - before; n != 1 {
		c.t.Errorf("the node needed %d pods to get the latest template", n)
	}
}

func (c chartUser) growsSafely() {
	c.refusal("--set core.replicas=7,edge.config.typo=1 --rollback-on-failure", "change only that value")
	const revisions = inRelease + "get controllerrevisions,replicasets -o name"
	before := c.sh(revisions)
	c.sh(helmUpgrade + "--set core.replicas=5 --wait")
	c.wantText(before, c.sh(revisions))
	c.sh(helmUpgrade + "--set core.replicas=5")
	if left := c.list("configmaps", "{.items[*].metadata.name}"); len(strings.Fields(left)) != 2 {
		c.t.Errorf("want only the current settings of core and edges: %s", left)
	}
	c.wantText(c.sh("! helm rollback barrage 3 -n barrage"), "still votes")
	c.wantText(c.read("eu", coreSetPath, "{.spec.replicas}"), "5")
	c.publishes("with five nodes")
}
