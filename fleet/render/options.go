package render

import (
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/manifests"
	"github.com/barrage-im/barrage/fleet/spec"
)

// monitoring has the objects of the Prometheus operator, which say what to scrape and
// when to alert, and the dashboards. It records which parts should run, so that an alert
// also fires for one that has never started.
func (c *cluster) monitoring(running []part) (part, error) {
	var rules struct{ Groups list }
	alerts := strings.ReplaceAll(string(manifests.Alerts), `namespace="barrage"`, fmt.Sprintf("namespace=%q", c.f.Namespace))
	if err := yaml.Unmarshal([]byte(alerts), &rules); err != nil {
		return part{}, fmt.Errorf("alerts: %w", err)
	}
	var expected list
	for _, p := range running {
		expected = append(expected, object{
			"record": "region_kind:barrage_expected", "expr": "vector(1)", "labels": object{"region": c.region.Name, "kind": p.name},
		})
	}
	groups := append(rules.Groups, object{"name": "barrage-expected", "rules": expected})
	return part{name: "monitoring", after: []string{"base"}, objects: []object{{
		"apiVersion": "monitoring.coreos.com/v1", "kind": "PrometheusRule",
		"metadata": object{"name": "barrage", "labels": object{"app.kubernetes.io/part-of": "barrage"}}, "spec": object{"groups": groups},
	}}}, nil
}

// istio has the objects that a service mesh needs for Barrage. docs/guide/fleet.md gives
// the reasons.
func (c *cluster) istio() part {
	p := part{name: "istio", after: []string{"base"}}
	p.objects = append(p.objects, c.otherNodes()...)
	if c.f.Federation.Replicas > 0 {
		// As in the NetworkPolicy, every client may connect. Its token decides what it
		// may do.
		p.objects = append(p.objects, authorize("federation", object{"to": toPort(c.federationProcess().port("listen"))}))
	}
	if port := c.edgeProcess().port("listen.api"); port > 0 && c.apiInMesh() {
		p.objects = append(p.objects, authorize("edge", object{"to": toPort(port)}))
	}
	if c.f.Predictor.Mode != spec.Off && c.f.Federation.Replicas > 0 {
		p.objects = append(p.objects, opsOutsideMesh(eventsService), opsOutsideMesh(forecastService))
	}
	if c.f.Predictor.Mode != spec.Off && c.c.Autoscaler == spec.KEDA {
		p.objects = append(p.objects, authorize("predictor", object{
			"from": list{object{"source": object{"principals": list{"*/sa/keda-operator"}}}}, "to": toPort(c.predictorProcess().port("keda.listen")),
		}))
	}
	return p
}

// authorize lets the mesh accept the connections to a part that a rule describes.
func authorize(part string, rule object) object {
	return made("security.istio.io/v1", "AuthorizationPolicy", part, object{
		"selector": object{"matchLabels": labelled(part)}, "action": "ALLOW", "rules": list{rule},
	})
}

func toPort(number int) list {
	return list{object{"operation": object{"ports": list{strconv.Itoa(number)}}}}
}

// otherNodes describes the core nodes behind load balancers and in other clusters as services outside the mesh.
// There is one entry for each port of nodes with names, and one for each port of
// nodes with IP addresses.
func (c *cluster) otherNodes() (entries []object) {
	names, addresses := map[string][]string{}, map[string][]string{}
	for _, n := range c.f.Nodes() {
		if n.Cluster == c.c.Name && !n.Balanced {
			continue
		}
		if a, err := netip.ParseAddrPort(n.Address); err == nil {
			port := strconv.Itoa(int(a.Port()))
			addresses[port] = append(addresses[port], a.Addr().String())
			continue
		}
		colon := strings.LastIndexByte(n.Address, ':') // spec.Parse has checked the address
		port := n.Address[colon+1:]
		names[port] = append(names[port], n.Address[:colon])
	}
	entry := func(name, port string, of object) object {
		number, _ := strconv.Atoi(port)
		of["location"], of["ports"], of["exportTo"] = "MESH_EXTERNAL", list{object{"name": "tls-core", "number": number, "protocol": "TLS"}}, list{"."}
		return made("networking.istio.io/v1", "ServiceEntry", name+"-"+port, of)
	}
	for _, port := range slices.Sorted(maps.Keys(names)) {
		entries = append(entries, entry("other-cores", port, object{"hosts": names[port], "resolution": "DNS"}))
	}
	for _, port := range slices.Sorted(maps.Keys(addresses)) {
		entries = append(entries, entry("other-core-addresses", port, object{
			"hosts": list{"core-addresses." + c.f.Namespace + ".invalid"}, "addresses": addresses[port], "resolution": "NONE",
		}))
	}
	return entries
}

// annotated is the metadata of a pod. It has a hash of the configuration, so that a
// new configuration replaces the pods. direct are ports that bypass the mesh's proxy.
// Clients' ports do, because edges must see the clients' addresses and connections
// must outlive a proxy. Ports for callers outside any mesh do too.
func (c *cluster) annotated(direct []int, conf ...any) object {
	a := object{"barrage.im/config": sum(conf...)}
	if c.f.Options.ServiceMonitor { // otherwise Prometheus would scrape every pod twice
		for _, k := range []string{"scrape", "port", "path"} {
			a["prometheus.io/"+k] = nil
		}
	}
	if c.f.Options.Istio {
		var ports []string
		for _, p := range direct {
			ports = append(ports, strconv.Itoa(p))
		}
		a["traffic.sidecar.istio.io/excludeInboundPorts"] = strings.Join(ports, ",")
		a["sidecar.istio.io/nativeSidecar"] = "true" // the proxy ends after the process, which needs it to drain
	}
	return object{"annotations": a}
}
