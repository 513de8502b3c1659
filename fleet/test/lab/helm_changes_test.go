//go:build linux

package main

import (
	"encoding/json"
	"strings"
	"time"
)

// restores takes a backup, destroys the volumes of all core nodes, and brings the release back.
func (c chartUser) restores() {
	for _, command := range readTutorial(c.t, backupRunbook) {
		c.sh(strings.NewReplacer("--context eu-1 ", "", "cronjob/", "cronjob/barrage-").Replace(command.text))
	}
	c.losesVolumes("eu")
	c.sh("barrage fleet restore --release barrage --namespace barrage --yes")
	c.wantText(c.sh(c.command("kubectl -n barrage port-forward service/barrage-edge-api")), `"Hello"`)
}

// refusal returns why the chart refuses an upgrade.
func (c chartUser) refusal(flags, cause string) string {
	c.t.Helper()
	out, err := c.try(c.command("helm upgrade") + " " + flags)
	if err == nil || !strings.Contains(out, cause) {
		c.t.Fatalf("upgrade %s: %v; want %q", flags, err, cause)
	}
	return out
}

func (c chartUser) refusesHarm() {
	c.refusal("--set core.shards=2", "keeps its first number of shards")
	c.refusal("--set core.storage=1Gi", "cannot shrink")
	c.refusal("--set core.storageClass=fast", "keep their class")
	c.refusal("--set fullnameOverride=chat", "with an empty one")
}

// changesCore goes from three core nodes to one with a larger disk, by the commands in the chart's refusals.
func (c chartUser) changesCore() {
	c.sh(c.command("mkdir -p -m 700 operator") + "\n" + c.command("for f in ca.crt"))
	core := c.forward("barrage fleet connect --release barrage --namespace barrage --listen 127.0.0.1:0")
	c.sh("export BARRAGE_CORE_SERVER=" + core + "; echo 'core: {replicas: 1, storage: 30Gi}' >> values.yaml")
	c.talking(func() {
		c.sh(indented(c.refusal("", "could lose their majority")))
		c.sh(indented(c.refusal("", "does not enlarge")))
		c.sh(c.command("helm upgrade"))
		c.within(2*time.Minute, "one core volume, which is larger", func() bool {
			return c.read("eu", claims+ofCore, "{.items[*].status.capacity.storage}") == "30Gi"
		})
		c.hasMembers("barrage-core-0", "")
	})
	c.sh("unset BARRAGE_CORE_SERVER; sed -i '/^core:/d' values.yaml")
}

// addsShard requests a second shard, and three replicas of each, in a release of five core nodes.
func (c chartUser) addsShard() {
	core := c.forward("barrage fleet connect --release barrage --namespace barrage --listen 127.0.0.1:0")
	c.sh("sed -i 's/^core: {/core: {placements: {default: {voters: 3, shards: 2}}, /' values.yaml")
	c.talking(func() {
		c.sh(c.command("helm template"))
		c.sh("kubectl -n barrage wait job -l app.kubernetes.io/name=placements --for condition=complete --timeout 2m")
		c.within(2*time.Minute, "two shards with three voters each", func() bool {
			out, _ := c.try("barrage placement show default -o json --server " + core)
			var p struct {
				Steps  []string
				Shards []struct{ Voters []any } `json:"shard_details"`
			}
			return json.Unmarshal([]byte(out), &p) == nil && len(p.Steps) == 0 && len(p.Shards) == 2 && len(p.Shards[0].Voters) == 3 && len(p.Shards[1].Voters) == 3
		})
	})
	c.wantText(c.sh(c.command("kubectl -n barrage port-forward service/barrage-edge-api")), `"Hello"`)
}

// indented returns the commands in a message of the chart.
func indented(message string) (script string) {
	for line := range strings.Lines(message) {
		if strings.HasPrefix(line, "  ") {
			script += line
		}
	}
	return script
}
