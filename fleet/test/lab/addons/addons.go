//go:build linux

// Package addons renders the objects that the lab adds to every region's cluster: a DNS
// server. It is pure.
package addons

import (
	"bytes"
	_ "embed"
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
