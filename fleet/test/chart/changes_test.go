package chart_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A cluster has the objects that Helm looks up, by their keys in package fakekube.
type cluster map[string]object

const (
	coreSet    = "chat/statefulsets/barrage-core"
	claims     = "chat/persistentvolumeclaims/"
	coreClaim  = claims + "data-barrage-core-"
	corePod    = "chat/pods/barrage-core-"
	edges      = "chat/deployments/barrage-edge"
	edgeScaler = "chat/horizontalpodautoscalers/barrage-edge"
	metricsAPI = "/apiservices/v1beta1.external.metrics.k8s.io"
)

// serve returns the kubeconfig of an API server with the objects.
func (c cluster) serve(t *testing.T) string {
	api, server := fakekube.Start(t)
	for key, o := range c {
		if o != nil {
			api.Put(key, o)
		}
	}
	return server.Kubeconfig
}

// installed returns a cluster that runs a rendered release.
func installed(t *testing.T, rendered string) cluster {
	t.Helper()
	all := objects(t, rendered)
	c := cluster{
		coreSet: all["StatefulSet/barrage-core"], claims + "barrage-backups": all["PersistentVolumeClaim/barrage-backups"],
		metricsAPI: all["APIService/v1beta1.external.metrics.k8s.io"], edges: all["Deployment/barrage-edge"],
		edgeScaler: all["HorizontalPodAutoscaler/barrage-edge"],
	}
	claim := at(c[coreSet], "spec", "volumeClaimTemplates").([]any)[0]
	for _, i := range []string{"0", "1", "2"} {
		c[coreClaim+i] = object{
			"apiVersion": "v1", "kind": "PersistentVolumeClaim", "spec": at(claim, "spec"), "status": object{"phase": "Bound"},
			"metadata": object{"name": "data-barrage-core-" + i, "annotations": at(claim, "metadata", "annotations")},
		}
		c[corePod+i] = object{"apiVersion": "v1", "kind": "Pod", "status": object{"conditions": []any{object{"type": "Ready", "status": "True"}}}}
	}
	return c
}

func TestChangesAreComparedWithWhatRuns(t *testing.T) {
	need.Tier(t, need.Slow)
	const values = "{backup: {storage: 50Gi}, predictor: {enabled: true, autoscaler: adapter}}"
	rendered := template(t, values)
	type steps = []func(cluster)
	set := func(field string, value any, paths ...string) func(cluster) {
		return func(c cluster) {
			keys := strings.Fields(field)
			for _, path := range paths {
				at(c[path], keys[:len(keys)-1]...).(object)[keys[len(keys)-1]] = value
			}
		}
	}
	unready := set("status conditions", []any{object{"type": "Ready", "status": "False"}}, corePod+"1", corePod+"2")
	deleted := set("metadata deletionTimestamp", "2030-01-01T00:00:00Z", coreClaim+"1", coreClaim+"2")
	unbound := set("status phase", "Pending", coreClaim+"1", coreClaim+"2")
	enlarged := set("spec resources requests storage", "1Ti", coreClaim+"0", coreClaim+"1", coreClaim+"2")
	down := func(i string) func(cluster) { return set("status conditions", []any{}, corePod+i) }
	updated := func(n int) func(cluster) { return set("status", object{"replicas": 3, "updatedReplicas": n}, edges) }
	scaler := func(target string) func(cluster) {
		return func(c cluster) {
			delete(c, edgeScaler)
			c["chat/horizontalpodautoscalers/mine"] = object{"spec": object{"scaleTargetRef": object{"name": target}}}
		}
	}
	const fixed = "predictor.autoscaler=none,edge.autoscaling=false"
	noSet := func(c cluster) { delete(c, coreSet) }
	for name, c := range map[string]struct {
		before       steps
		set, refusal string
	}{
		"first installation": {steps{noSet, func(c cluster) {
			c[coreClaim+"0"], c[coreClaim+"1"], c[coreClaim+"2"], c[metricsAPI] = nil, nil, nil, nil
		}}, "core.shards=4", ""},
		"more":                       {steps{updated(3)}, "core.replicas=5", ""},
		"more, and another change":   {nil, "core.replicas=5,edge.config.typo=1", "change only that value"},
		"many more":                  {nil, "core.replicas=7", "first raise core.replicas to 5"},
		"more, one down":             {steps{down("2")}, "core.replicas=5", "barrage-core-2 is not ready"},
		"more, edges stuck":          {steps{updated(1)}, "core.replicas=5", "barrage-edge still has old pods"},
		"fixed edges":                {nil, fixed, ""},
		"scaled externally, found":   {steps{scaler("barrage-edge")}, fixed, ""},
		"fixed, a neighbour scaled":  {steps{scaler("shop")}, fixed, ""},
		"scaled externally":          {steps{scaler("barrage-edge")}, fixed + ",edge.externalAutoscaler=true", ""},
		"scaled twice":               {nil, "edge.externalAutoscaler=true", "set edge.autoscaling to false"},
		"restart of orphans":         {steps{noSet, down("0")}, "image.tag=1.0.1", "barrage-core-0 is not ready"},
		"restart, one down":          {steps{down("0")}, "image.tag=1.0.1", "barrage-core-0 is not ready"},
		"restart, overridden":        {steps{down("0")}, "image.tag=1.0.1,core.ignoreQuorum=true", ""},
		"restart, the first is down": {steps{down("2")}, "image.tag=1.0.1", ""},
		"no restart, one down":       {steps{down("0")}, "backup.storage=1Ti,edge.perPod=100", ""},
		"fewer":                      {nil, "core.replicas=1", "barrage core remove $(barrage core status | grep -o '^barrage-core-2[.0-9]*')"},
		"fewer, only down":           {steps{unready}, "core.replicas=1", "delete pvc data-barrage-core-1"},
		"fewer, still serving":       {steps{deleted}, "core.replicas=1", "lose their majority"},
		"fewer, removed":             {steps{unready, deleted}, "core.replicas=1", ""},
		"fewer, never started":       {steps{unready, unbound}, "core.replicas=1", ""},
		"fewer, on old volumes":      {steps{noSet, unready}, "core.replicas=1", "install with the earlier number"},
		"shards":                     {nil, "core.shards=2", "set core.shards to 1"},
		"shards of old volumes":      {steps{noSet}, "core.shards=2", "set core.shards to 1"},
		"class":                      {nil, "core.storageClass=fast", `set core.storageClass to ""`},
		"smaller":                    {nil, "core.storage=20G", "set core.storage to 20Gi"},
		"larger":                     {nil, "core.storage=1024Gi", "--cascade=orphan"},
		"larger, half done":          {steps{noSet}, "core.storage=1024Gi", "patch pvc data-barrage-core-2"},
		"larger, done":               {steps{noSet, enlarged}, "core.storage=1024Gi", ""},
		"smaller backups":            {nil, "backup.storage=5Gi", "set backup.storage to 50Gi"},
		"class of backups":           {nil, "backup.storageClass=slow", "keep their class"},
		"name":                       {nil, "fullnameOverride=chat", "set fullnameOverride to barrage"},
		"foreign metrics API":        {steps{set("spec service namespace", "shop", metricsAPI)}, "", "belongs to shop/"},
		"during a restore":           {steps{set("metadata annotations", object{"barrage.im/restore-replicas": "3"}, coreSet)}, "", "first finish it"},
	} {
		t.Run(name, func(t *testing.T) {
			api := installed(t, rendered)
			for _, step := range c.before {
				step(api)
			}
			kubeconfig := api.serve(t)
			t.Setenv("KUBECACHEDIR", t.TempDir())
			out, err := helm(t, values, "--dry-run=server", "--is-upgrade", "--disable-openapi-validation", "--kubeconfig="+kubeconfig, "--set="+c.set)
			if (err == nil) != (c.refusal == "") || !strings.Contains(fmt.Sprint(err), c.refusal) {
				t.Errorf("%v; want %q", err, c.refusal)
			}
			if own := objects(t, out)["HorizontalPodAutoscaler/barrage-edge"] != nil; err == nil && own == strings.HasPrefix(name, "scaled externally") {
				t.Errorf("the chart has its own autoscaler: %t", own)
			}
		})
	}
}
