package cmd

import (
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"

	openapi "k8s.io/kube-openapi/pkg/validation/spec"
	"k8s.io/kube-openapi/pkg/validation/strfmt"
	jsonschema "k8s.io/kube-openapi/pkg/validation/validate"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// validated runs validate on a new fleet file, and returns its warnings and errors.
func validated(t *testing.T, fleetFile string) (warnings string, err error) {
	t.Helper()
	fleetFile = strings.Replace(fleetFile, "replace this by tokens.pub.pem", "MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=", 1)
	var stderr bytes.Buffer
	err = Command().Run(t.Context(), []string{"validate", gittest.Write(t, t.TempDir(), "fleet.yaml", fleetFile)}, io.Discard, &stderr)
	return stderr.String(), err
}

func TestCloudFleetFilesAreValid(t *testing.T) {
	need.Tier(t, need.Slow)
	for clouds, want := range map[string]string{"eks,gke,aks": "internet-facing", "ack": "zone-maps"} {
		text := must(t, "init", "--cloud", clouds)
		if warnings, _ := validated(t, text); strings.Contains(warnings, "placeholders") != (clouds == "ack") {
			t.Errorf("%s: warnings %q", clouds, warnings)
		}
		text = strings.ReplaceAll(text, "VSWITCH-", "vsw-")
		if warnings, err := validated(t, text); err != nil || warnings != "" || strings.Count(text, "\n        storage_class:") != 3 || !strings.Contains(text, want) {
			t.Errorf("%s: %v %s", clouds, err, warnings)
		}
	}
	for _, clouds := range []string{"aws", "eks,gke"} {
		if _, err := run(t, "init", "--cloud", clouds); err == nil {
			t.Errorf("%s is accepted", clouds)
		}
	}
}

func TestMistakesAreFoundBeforeAClusterSeesThem(t *testing.T) {
	const top, edge, cluster = "\n\n", "\nedge:\n", "context: us-1\n"
	for _, c := range []struct{ after, line, wantText string }{
		{edge, "  config: {limits: {per_usr: 1}}", "edge.config.limits.per_usr: unknown key; did you mean per_user?"},
		{edge, "  config: {lease: 1ms}", "edge.config.lease: 1ms: use"},
		{edge, "  config: {region: mars}", "edge.config.region: the fleet sets this key"},
		{edge, "  config: {listen: {api: '127.0.0.1:9000'}}", "a pod listens on all addresses"},
		{edge, "  config: {listen: {api: ':8090'}}", "ops.listen has port 8090 too"},
		{edge, "  config: {filter: {keys: [/etc/barrage/secrets/words/a.pub]}}", "the Secret words is not mounted"},
		{edge, "  env: {BARRAGE_HOLD: '5'}", "edge.env.BARRAGE_HOLD: \"5\" has no unit"},
		{edge, "  secret_env: {BARRAGE_HOLT: a/b}", "edge.secret_env.BARRAGE_HOLT: the process has no such key"},
		{edge, "  env: {BARRAGE_LISTEN_API: ':9000'}", "set listen.api under config"},
		{edge, "  secret_env: {A: b}", "want the name of a Secret and of its entry"},
		{edge, "  admission: {address: 'https://example.com', secret: s, connect: maybe}", "edge.admission: connect"},
		{edge, "  jwks_allow: [10.0.0.0/8]", "set jwks too"},
		{top, "backup: {storage: 5GiB}", "name a cluster"},
		{top, "backup: {cluster: eu-1, bucket: 's3://chat/', storage: 5GiB}", "exactly one of"},
		{top, "backup: {cluster: eu-1, bucket: chat}", "want s3://BUCKET/PREFIX/"},
		{top, "backup: {cluster: eu-1, bucket: 's3://chat/', endpoint: example.com}", "want https://HOST"},
		{top, "backup: {cluster: eu-1, claim: a, keys_secret: b}", "are for a bucket"},
		{top, "backup: {cluster: eu-1}", "exactly one of"},
		{top, "backup: {cluster: eu-1, claim: a, url_secret: b}", "exactly one of"},
		{top, "backup: {cluster: eu-1, claim: a, every: 5h}", "hours that divide a day"},
		{top, "backup: {cluster: eu-1, claim: a, settings_every: 24h}", "less than backup.every"},
		{top, "backup: {cluster: eu-1, claim: a, keep: 0}", "use 1 or more"},
		{top, "backup: {cluster: eu-1, claim: a, encrypt_to: [AGE-SECRET-KEY-1]}", "not a public key of age"},
		{top, "backup: {cluster: eu-1, claim: a, tolerations: [{effect: Never}]}", "use NoSchedule"},
		{top, "backup: {cluster: eu-1, url_secret: 'https://example.com/'}", "not the URL itself"},
		{top, "backup: {cluster: eu-1, url_secret: b, keep: 3}", "nothing is deleted at a URL"},
		{edge, "  filter_keys: [filter.pub]", "want the contents of filter.pub"},
		{cluster, "        processes: {core: {config: {heartbeat: 1h}}}", "regions[1].clusters[0].processes.core.config.heartbeat: 1h"},
		{cluster, "        services: {core-eu-1-0: {class: x}}", "there is no such Service here"},
		{cluster, "        flux: {namespace: other}", "set existing: true"},
		{edge, "  tolerations: [{key: 'pool=chat:NoSchedule'}]", "Kubernetes refuses the key"},
		{edge, "  origins: ['https://www.example.com/']", "listen.origins"},
		{edge, "  memory: 127Mi", "use 128MiB or more"},
		{top, "namespace: kube-system", "isolate all other pods"},
		{top, "patches: [{target: {kind: Deployment}, patch: {spec: {template: {spec: {containers: [{name: barrage}]}}}}}]", "the container barrage has no image"},
		{top, "services: {edge-api: {class: x}}", "set type: LoadBalancer"},
		{top, "patches: [{target: {name: egde}, patch: {metadata: {labels: {a: b}}}}]", "fleet.yaml:6: patches[0]: no object matches"},
		{top, "patches: [{target: {kind: Deployment}, patch: {spec: {replica: 1}}}]", `unknown field "spec.replica"`},
		{top, "patches: [{patch: [{op: remove, path: /spec}]}]", "target is missing"},
		{top, "objects: [{apiVersion: v1, kind: Service, metadata: {name: edge}}]", "there is already a Service edge"},
		{top, "objects: [{apiVersion: v1, kind: Secret, metadata: {name: s}, stringData: {a: b}}]", "could read this Secret"},
	} {
		_, err := validated(t, strings.Replace(beginning, c.after, c.after+c.line+"\n", 1))
		if err == nil || strings.Count(err.Error(), c.wantText) != 1 {
			t.Errorf("%s:\n%v\nwant once: %s", c.line, err, c.wantText)
		}
	}
}

func TestFleetFilesThatRarelyWorkGetAWarning(t *testing.T) {
	warnings, err := validated(t, strings.NewReplacer(
		`core: ["core-us.example.com:7000"]`, "domain: cluster.local", "quic-ap", "ap", "voters: 1\n", "learners: 1\n", "quic-us.example.com:443", "quic-us.example.com:8445",
		"\nedge:\n", "\nservices: {core: {sources: [192.0.2.0/24]}, edge: {annotations: {a/proxy-protocol: '*'}}}\nedge:\n  jwks: https://id.auth.svc/keys\n",
	).Replace(beginning))
	for _, want := range []string{
		"resolve cluster.local to their own Services", "ap.example.com is used for TCP and UDP", "its loss stops every room",
		"serves quic on port 443", "from which ap-1 calls them", "refuse every connection", "edge.jwks_allow",
	} {
		if err != nil || !strings.Contains(warnings, want) {
			t.Errorf("%v, and no %q in:\n%s", err, want, warnings)
		}
	}
}

func TestGuideExamplesFitSchema(t *testing.T) {
	var all map[string]any
	add := func(text string) {
		var keys map[string]any
		if err := yaml.Unmarshal([]byte(text), &keys); err != nil {
			t.Fatal(err)
		}
		all = spec.Merge(all, keys)
	}
	add(strings.ReplaceAll(must(t, "init", "--cloud", "eks,gke,ack"), "VSWITCH-", "vsw-"))
	for _, example := range guide.Read(t, "../../docs/guide/customising.md").In("yaml") {
		add(example.Code)
	}
	text, err := json.Marshal(all)
	if err != nil || all["patches"] == nil {
		t.Fatal("no examples:", err)
	}
	if warnings, err := validated(t, string(text)); err != nil || warnings != "" {
		t.Error(warnings, err)
	}
	var s openapi.Schema
	if err := json.Unmarshal([]byte(must(t, "schema")), &s); err != nil {
		t.Fatal(err)
	}
	if err := jsonschema.AgainstSchema(&s, all, strfmt.Default); err != nil {
		t.Error(err)
	}
	add("edge: {config: {limits: {per_usr: 1}}}")
	if err := jsonschema.AgainstSchema(&s, all, strfmt.Default); err == nil || !strings.Contains(err.Error(), "per_usr") {
		t.Errorf("a misspelt key: %v", err)
	}
}
