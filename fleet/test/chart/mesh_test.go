package chart_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A load balancer has no certificate of the mesh.
func TestBalancedConsoleBypassesTheMesh(t *testing.T) {
	need.Tier(t, need.Slow)
	fleetFile := strings.ReplaceAll(read(t, "../lab/mesh/testdata/fleet.yaml"), "MODE", "sidecar")
	for service, direct := range map[string]bool{"{type: ClusterIP}": false, "{type: LoadBalancer, annotations: {a: b}}": true} {
		for side, stream := range map[string]string{
			"fleet": fleet(t, fleetFile+"services: {federation: "+service+"}"),
			"chart": template(t, "{istio: {mode: sidecar}, federation: {service: "+service+"}}"),
		} {
			got := normalised(t, stream)
			for _, pathValue := range []string{
				"PeerAuthentication/federation.spec.portLevelMtls.8070.mode=DISABLE",
				"DestinationRule/federation.spec.trafficPolicy.tls.mode=DISABLE",
				"Deployment/federation.spec.template.metadata.annotations.traffic.sidecar.istio.io/excludeInboundPorts=8070,8090",
			} {
				if slices.Contains(got, pathValue) != direct {
					t.Errorf("%s with %s: %s should be %t", side, service, pathValue, direct)
				}
			}
		}
	}
}
