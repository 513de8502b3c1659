package chart_test

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// differences match the PATH=VALUE lines that only the chart has, or only a fleet, on purpose.
var differences = map[string]string{
	"Flux and rollouts":                  `^fleet (Namespace|.*(fluxcd\.io|rollout|waves|WAVES|LEVEL_HOLD))`,
	"a fleet may have more nodes":        `^fleet .*projected\.sources\.[78]\.`,
	"a fleet removes members itself":     `^chart Validating\w+/core-replicas`,
	"a fleet keeps old settings in Git":  `^chart ConfigMap/\w+\.metadata\.annotations\.(helm|argocd)`,
	"labels and hashes":                  `\.metadata\.(labels\.(barrage\.im/(cluster|region)|app\.kubernetes\.io/)|annotations\.barrage\.im/(config|template|values))`,
	"the namespace may be shared":        `^chart .*(barrage\.im/release=|Policy/predictor\.spec\.validations\.1)|Role/predictor\.rules|^\w+ core ingress 7000/TCP pods`,
	"Helm users expect these values":     `^chart .*(imagePullPolicy=IfNotPresent|spec\.type=ClusterIP)`,
	"Helm waits for claims, or deletes":  `^chart (Job/backup-volume|PersistentVolumeClaim/backups\.metadata\.annotations\.(helm|argocd))`,
	"a chart has one cluster":            `^fleet .*federation\.env\.BARRAGE_CLUSTER`,
	"a fleet owns its namespace":         `^fleet (PeerAuthentication/default|AuthorizationPolicy/nothing|backup egress 15012)`,
	"a fleet's mesh spans regions":       `^fleet DestinationRule/core\.spec\.trafficPolicy\.(loadBalancer|outlierDetection)`,
	"Istio's analyzers check fleets":     `^fleet .*analyze-suppress`,
	"backups serve no metrics":           `^fleet backup ingress 8090`,
	"the chart pins the shards":          `^chart .*volumeClaimTemplates\.0\.(apiVersion|kind|metadata\.annotations)`,
	"older versions need these from env": `^fleet .*predictor\.env\.BARRAGE_EVENTS_|^chart .*predictor\.yaml\.(events_url|plan\.max)`,
}

// The chart's names have a prefix, and a fleet's nodes are named after their cluster.
var sameNames = strings.NewReplacer(
	`, pod=~"barrage-.*"`, "", `,pod=~"barrage-edge-.*"`, "", `,pod=~"edge-.*"`, "", ",barrage.im/release=barrage", "",
	"federation-webhooks", "webhooks",
	"barrage-monitoring", "barrage", "barrage.chat-", "", "barrage-", "", "core-one", "core", ".cluster.local", "",
)

const ageKey = "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p"

func TestChartEqualsFleetOfOneCluster(t *testing.T) {
	need.Tier(t, need.Slow)
	_, key, err := token.NewKey(token.EdDSA)
	if err != nil {
		t.Fatal(err)
	}
	used := map[string]bool{}
	for i, c := range []struct{ autoscaler, mode, prometheus, monitors, tlsSecret, scheme, backup string }{
		{"none", "forecast-only", "", "false", "", "wss", "storage: 50GiB"},
		{"adapter", "publish", "", "false", "edge-public-tls", "quic", "claim: mine, every: 6h, settings_every: 15m, keep: 3, secrets: [ca], tolerations: [{key: a}]"},
		{"keda", "forecast-only", "", "false", "", "wss", "url_secret: bucket, every: 30m, encrypt_to: [" + ageKey + "]"},
		{"none", "forecast-only", "", "false", "", "wss", "url_secret: bucket"},
		{"none", "forecast-only", "", "false", "", "wss", "bucket: 's3://chat/a b/', endpoint: 'http://s3.storage:8333', keys_secret: keys, keep: 3"},
		{"none", "forecast-only", "", "false", "", "wss", "bucket: 's3://chat', region: eu-west-1, service_account_annotations: {example.com/role: 'arn:a', b: 'true'}"},
		{"keda", "publish", "http://prometheus.monitoring:9090", "true", "edge-public-tls", "quic", "claim: mine, every: 168h, settings_every: 0s"},
	} {
		mesh := []string{"", "sidecar", "ambient"}[i%3]
		fill := strings.NewReplacer(
			"$MESH", mesh, "$ISTIO", strconv.FormatBool(mesh != ""),
			"$AUTOSCALER", c.autoscaler, "$MODE", c.mode, "$PROMETHEUS", c.prometheus, "$MONITORS", c.monitors, "$SECRET", c.tlsSecret, "$SCHEME", c.scheme,
			"$BACKUP", c.backup, "$CHART_BACKUP", strings.NewReplacer("GiB", "Gi", "_a", "A", "_e", "E", "_s", "S", "_t", "T").Replace(c.backup),
			"$TLS", strconv.FormatBool(c.tlsSecret != ""), "$KEY", strconv.Quote(string(key)), "$DIGEST", "sha256:"+strings.Repeat("1", 64),
		)
		fleetFile, values, _ := strings.Cut(fill.Replace(read(t, "testdata/equal.yaml")), "\n---\n")
		sides := map[string][]string{"fleet": normalised(t, fleet(t, fleetFile)), "chart": normalised(t, template(t, values))}
		for side, other := range map[string]string{"fleet": "chart", "chart": "fleet"} {
			for _, pathValue := range sides[side] {
				if _, found := slices.BinarySearch(sides[other], pathValue); found {
					continue
				}
				intended := false
				for reason, pattern := range differences {
					if regexp.MustCompile(pattern).MatchString(side + " " + pathValue) {
						intended, used[reason] = true, true
					}
				}
				if !intended {
					t.Errorf("autoscaler %s: only the %s has %s", c.autoscaler, side, pathValue)
				}
			}
		}
	}
	for reason := range differences {
		if !used[reason] {
			t.Errorf("the difference %q is gone; remove it from the list", reason)
		}
	}
}

// fleet returns the objects of all parts of a fleet file.
func fleet(t *testing.T, fleetFile string) (stream string) {
	t.Helper()
	f, err := spec.Parse("equal.yaml", []byte(fleetFile))
	if err != nil {
		t.Fatal(err)
	}
	files, err := render.Render(f, render.Components{})
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if strings.HasSuffix(name, "/objects.yaml") {
			stream += string(content) + "---\n"
		}
	}
	return stream
}

// normalised returns the sorted PATH=VALUE lines of all objects. Policies count by what they allow.
func normalised(t *testing.T, stream string) (lines []string) {
	t.Helper()
	for name, o := range objects(t, stream) {
		if o["kind"] == "NetworkPolicy" {
			lines = append(lines, allowed(o["spec"])...)
			continue
		}
		for _, pathValue := range pathValues(name, o) {
			lines = append(lines, sameNames.Replace(configHash.ReplaceAllString(pathValue, "")))
		}
	}
	slices.Sort(lines)
	return lines
}

// allowed returns a line for each direction in which a policy isolates a part, and for each peer and port that it allows.
func allowed(policy any) (lines []string) {
	each := func(v any) []any { // a missing list stands for all
		if list, _ := v.([]any); len(list) > 0 {
			return list
		}
		return []any{nil}
	}
	parts := []any{"core", "edge", "federation", "predictor", "backup"}
	if one := at(policy, "podSelector", "matchLabels", "app.kubernetes.io/name"); one != nil {
		parts = []any{one}
	}
	for _, part := range parts {
		for _, direction := range each(at(policy, "policyTypes")) {
			lines = append(lines, fmt.Sprint(part, " limits ", direction))
		}
		for direction, peers := range map[string]string{"ingress": "from", "egress": "to"} {
			rules, _ := at(policy, direction).([]any)
			for _, rule := range rules {
				for _, peer := range each(at(rule, peers)) {
					who := strings.NewReplacer(" barrage.im/release:barrage", "", "map[podSelector", "pods").Replace(fmt.Sprint(peer))
					for _, port := range each(at(rule, "ports")) {
						lines = append(lines, fmt.Sprintf("%s %s %v/%v %s", part, direction, at(port, "port"), at(port, "protocol"), who))
					}
				}
			}
		}
	}
	return lines
}
