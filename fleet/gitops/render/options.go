package render

import (
	"fmt"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/manifests"
)

// monitoring has the objects of the Prometheus operator, which say what to scrape and
// when to alert, and the dashboards. It records which parts should run, so that an alert
// also fires for one that has never started.
func (c *cluster) monitoring(running []component) (component, error) {
	var rules struct{ Groups list }
	alerts := strings.ReplaceAll(string(manifests.Alerts), `namespace="barrage"`, fmt.Sprintf("namespace=%q", c.fleet.Namespace))
	if err := yaml.Unmarshal([]byte(alerts), &rules); err != nil {
		return component{}, fmt.Errorf("alerts: %w", err)
	}

	var expected list
	for _, p := range running {
		expected = append(expected, object{
			"record": "region_kind:barrage_expected", "expr": "vector(1)", "labels": object{"region": c.region.Name, "kind": p.name},
		})
	}

	groups := append(rules.Groups, object{"name": "barrage-expected", "rules": expected})
	return component{name: "monitoring", after: []string{"base"}, objects: []object{{
		"apiVersion": "monitoring.coreos.com/v1", "kind": "PrometheusRule",
		"metadata": object{"name": "barrage", "labels": object{"app.kubernetes.io/part-of": "barrage"}}, "spec": object{"groups": groups},
	}}}, nil
}

// podMetadata is the metadata of a pod. It has a hash of the configuration, so that a
// new configuration replaces the pods. direct are ports that bypass the mesh's proxy.
// Clients' ports do, because edges must see the clients' addresses and connections
// must outlive a proxy. Ports for callers outside any mesh do too.
func (c *cluster) podMetadata(part string, direct []int, conf ...any) object {
	annotations := object{ConfigAnnotation: shortHash(conf...)}
	if c.fleet.Options.ServiceMonitor { // otherwise Prometheus would scrape every pod twice
		for _, k := range []string{"scrape", "port", "path"} {
			annotations["prometheus.io/"+k] = nil
		}
	}
	return spec.Merge(object{"annotations": annotations}, c.joinMesh(part, direct))
}
