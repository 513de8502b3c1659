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
// names under cluster.local, and forwards the lab's public names.
func DNS(region plan.Region, image string) ([]byte, error) {
	view := struct {
		plan.Region
		Image, Zone, Public string
	}{region, image, plan.Zone, plan.WorldIP}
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
