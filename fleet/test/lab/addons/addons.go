//go:build linux

// Package addons renders the objects that the lab adds to every region's cluster: a DNS
// server and volumes. It is pure.
package addons

import (
	"bytes"
	_ "embed"
	"strconv"
	"text/template"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

//go:embed dns.yaml
var dns string

var dnsTemplate = template.Must(template.New("dns.yaml").Option("missingkey=error").Parse(dns))

// DNS returns the objects of a region's DNS server. The server resolves the cluster's own
// names under cluster.local and under the region's domain. It forwards names of other
// regions to their servers.
func DNS(lab plan.Lab, region plan.Region, image string) ([]byte, error) {
	type peer struct{ Domain, Servers string }
	view := struct {
		plan.Region
		Image    string
		NodePort int
		Peers    []peer
	}{Region: region, Image: image, NodePort: plan.DNSNodePort}
	for _, other := range lab.Regions {
		if other == region {
			continue
		}
		var servers bytes.Buffer
		for _, n := range other.All() {
			if servers.Len() < 200 { // a few are enough to fail over to
				servers.WriteString(" " + n.IP() + ":" + strconv.Itoa(plan.DNSNodePort))
			}
		}
		view.Peers = append(view.Peers, peer{other.Domain(), servers.String()})
	}
	var out bytes.Buffer
	err := dnsTemplate.Execute(&out, view)
	return out.Bytes(), err
}

//go:embed storage.yaml
var storage string

var storageTemplate = template.Must(template.New("storage.yaml").Option("missingkey=error").Parse(storage))

// Storage returns the objects of a region's volumes. They are folders on the nodes, as in
// a cluster with local disks: data stays on its node, whatever happens to the pod. disk
// returns the folder of a volume.
func Storage(region plan.Region, disk func(n plan.Node, i int) string) ([]byte, error) {
	type volume struct{ Name, Node, Path string }
	var volumes []volume
	for _, n := range region.All() {
		for i := range plan.Disks {
			volumes = append(volumes, volume{n.Name() + "-" + strconv.Itoa(i), n.Name(), disk(n, i)})
		}
	}
	var out bytes.Buffer
	err := storageTemplate.Execute(&out, volumes)
	return out.Bytes(), err
}
