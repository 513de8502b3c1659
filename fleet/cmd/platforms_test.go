package cmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

func TestInitRendersWhatPlatformsNeed(t *testing.T) {
	text := strings.Replace(must(t, "init", "--cloud", "eks,openshift,gke"), "replace this by tokens.pub.pem", "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=", 1)
	f, err := spec.Parse("fleet.yaml", []byte(text+`
backup: {cluster: us-1, storage: 1GiB}
services: {edge: {ip_family_policy: PreferDualStack, external_traffic_policy: Cluster, labels: {dns: public}, app_protocol: {https-ws: HTTPS}}}
`))
	if err != nil {
		t.Fatal(err)
	}
	files, err := render.Render(f, render.Components{})
	if err != nil || len(f.Warnings) > 0 {
		t.Fatal(err, f.Warnings)
	}
	for part, wanted := range map[string][]string{
		"eu/eu-1/base":         {"elbv2.k8s.aws/pod-readiness-gate-inject: enabled", "enforce: restricted"},
		"us/us-1/base":         {"port: 5353", "enforce: restricted"},
		"us/us-1/certificates": {"--issue=core/core-us-1-0,edge/edge,federation/federation,backup/backup\n", "resourceNames:\n  - core-us-1-0-tls\n", "runAsNonRoot: true"},
		"ap/ap-1/edge":         {"ipFamilyPolicy: PreferDualStack", "externalTrafficPolicy: Cluster", "dns: public", "appProtocol: HTTPS\n    name: https-ws"},
		"ap/ap-1/federation":   {"waves: |\n    eu\n    us\n    ap\n"},
	} {
		for _, want := range wanted {
			if !strings.Contains(string(files["clusters/"+part+"/objects.yaml"]), want) {
				t.Errorf("%s lacks %q", part, want)
			}
		}
	}
	for name, content := range files {
		for _, unwanted := range []string{"runAsUser", "runAsGroup", "fsGroup:", "readiness-gate"} {
			if strings.Contains(name, "/us-1/") && strings.Contains(string(content), unwanted) {
				t.Errorf("on OpenShift, %s has %s", name, unwanted)
			}
		}
	}
}

func TestPlatformSettingsAreChecked(t *testing.T) {
	const auto = "certificates: auto"
	for _, c := range []struct{ secrets, more, warning, mistake string }{
		{"decryption: sops", "", "nothing renews the certificates", ""},
		{"{certificates: cert-manager, issuer: own}", "", "every namespace can get", ""},
		{"{certificates: cert-manager, issuer: own, issuer_kind: Issuer}", "", "", ""},
		{"{certificates: cert-manager, issuer: own, issuer_kind: issuer}", "", "", "use Issuer or ClusterIssuer"},
		{auto, "options: {istio_mode: ambient}", "", "with istio: true"},
		{auto, "services: {edge: {class: eks.amazonaws.com/nlb}}", "use 20m or more", ""},
		{auto, "services: {edge: {app_protocol: {ws: HTTP}}}", "", "use https-ws or tls-barrage"},
		{auto, "services: {edge: {ip_family_policy: Dual}}", "", "PreferDualStack"},
		{auto, "services: {federation: {external_traffic_policy: Local}}", "", "with the type LoadBalancer"},
	} {
		warnings, err := validated(t, strings.Replace(beginning, auto, c.secrets, 1)+c.more)
		if (warnings == "") != (c.warning == "") || !strings.Contains(warnings, c.warning) || (err == nil) != (c.mistake == "") || !strings.Contains(fmt.Sprint(err), c.mistake) {
			t.Errorf("%+v: warnings %q, error %v", c, warnings, err)
		}
	}
}
