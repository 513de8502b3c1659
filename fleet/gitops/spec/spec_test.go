package spec

import (
	"os"
	"strings"
	"testing"
)

func good(t testing.TB) string {
	t.Helper()
	b, err := os.ReadFile("testdata/fleet.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

func TestFleetIsRead(t *testing.T) {
	f, err := Parse("fleet.yaml", []byte(good(t)))
	if err != nil {
		t.Fatal(err)
	}
	nodes := f.Nodes()
	if len(nodes) != 3 || nodes[1].Name != "core-us-1-0" || nodes[1].Address != "core-us-1-0.core.barrage.svc.us-1.example.com:7000" || !nodes[1].Votes {
		t.Errorf("%+v", nodes)
	}
	r, c := f.Cluster("ap-1")
	if r.Name != "ap" || c.Context != "ap-1" || c.Min != 2 || c.Max != 20 {
		t.Errorf("%+v %+v", r, c)
	}
	if f.Edge.Drain == 0 || f.Namespace != "barrage" || f.Git.Branch != "main" {
		t.Errorf("no defaults: %+v", f)
	}
}

// Each mistake is reported with its line and what to do.
func TestMistakesInAFleet(t *testing.T) {
	for name, c := range map[string]struct{ old, new, wantText string }{
		"unknown key":        {"signers:", "signer:", "fleet.yaml:8: git.signer: unknown key; did you mean signers?"},
		"two of one name":    {"- name: us", "- name: eu", `fleet.yaml:25: regions[1].name: there is already a region "eu", on line 21`},
		"no cluster":         {"    clusters:\n      - {name: us-1, domain: us-1.example.com, voters: 1}\n", "", "regions[1]: region us has 0 clusters"},
		"one cluster twice":  {"{name: us-1, domain", "{name: eu-1, domain", `region eu already has a cluster "eu-1"`},
		"a quorum":           {"[us], soak: 30m, gate: {errors: 0.5, latency: 500ms, canary: true}}\n  - {regions: [ap]", "[us, ap]", "us, ap have 2 of 3 votes"},
		"an unknown region":  {"regions: [ap]", "regions: [app]", `fleet.yaml:36: waves[2].regions[0]: there is no region "app"; did you mean ap?`},
		"a region twice":     {"regions: [ap]", "regions: [us]", "region us is in wave 2 already"},
		"in no wave":         {"  - {regions: [ap]}\n", "", "region ap is in no wave"},
		"a tag only":         {"sha256:0f5a", "0f5a", "fleet.yaml:5: version.digest"},
		"a tag in the image": {"com/barrage", "com/barrage:1", "fleet.yaml:3: version.image"},
		"an even number":     {"us-1.example.com, voters: 1", "us-1.example.com, voters: 2", "4 core nodes vote"},
		"no nodes":           {"us-1.example.com, voters: 1", "us-1.example.com", "use 1 to 9 core nodes"},
		"no key":             {"algorithm: EdDSA", "algorithm: HS256", "want a public key's"},
		"keys in the clear":  {"  per_pod: 20000\n", "  per_pod: 20000\n  jwks: http://login.example.com/keys\n", "fleet.yaml:14: edge.jwks"},
		"a private key":      {"BEGIN PUBLIC KEY", "BEGIN PRIVATE KEY", "want a public key, PEM"},
		"no key at all":      {"MCowBQYDK2VwAyEAGb9ECWmEzf6FQbrBZ9w7lshQhqowtrbLDFw4rXAxZuE=", "replace this", "want a public key, PEM"},
		"a password":         {"https://git", "https://a:b@git", "the URL contains a password"},
		"ssh without a key":  {"https://git", "ssh://git@git", "ssh needs git.secret"},
		"a bootstrap":        {"core-eu-1-0", "core-eu-1-3", `there is no voting node "core-eu-1-3"`},
		"a home":             {"home: eu", "home: mars", `there is no region "mars"`},
		"a domain":           {"domain: us-1.example.com", "domain: '*'", "regions[1].clusters[0].domain"},
		"a soak":             {"soak: 30m", "soak: 30", "fleet.yaml:35: waves[1].soak"},
		"limits":             {"min: 3, max: 60", "min: 3, max: 2", "min 3, max 2"},
		"an event":           {"core:\n", "predictor: {events: [{start: 2026-12-05 20:00, end: 22:00, size: 1}]}\ncore:\n", "fleet.yaml:9: predictor.events[0]: start"},
		"an event's region":  {"core:\n", "predictor: {events: [{start: 2026-12-05 20:00Z, end: 22:00, size: 1, region: mars}]}\ncore:\n", `no region "mars"`},
		"edges for a load":   {"core:\n", "predictor: {max: 60}\ncore:\n", "predictor.max: 60: it is a load"},
		"a share":            {"core:\n", "tracing: {share: 10}\ncore:\n", "fleet.yaml:9: tracing.share: 10: use 0 to 1"},
		"a rate":             {"core:\n", "tracing: {rate: 0}\ncore:\n", "tracing.rate: 0: use more than 0"},
		"no URL":             {"core:\n", "tracing: {collector: 'collector:4318'}\ncore:\n", "tracing.collector"},
		"a collector's key":  {"core:\n", "tracing: {collector: 'https://me:key@example.com'}\ncore:\n", "the URL contains a user or password"},
		"a protocol":         {"core:\n", "tracing: {protocol: http}\ncore:\n", `tracing.protocol: "http": use http/protobuf or grpc`},
		"webhooks":           {"core:\n", "federation: {webhooks: all}\ncore:\n", `federation.webhooks: "all": use public or private`},
		"a node's disk":      {"core:\n", "backup: {cluster: eu-1, claim: data-core-eu-1-0}\ncore:\n", "a core node's own disk"},
		"nobody delivers":    {"core:\n", "federation: {webhooks: public, replicas: 0}\ncore:\n", "set federation.replicas to 1 or more"},
	} {
		text := strings.Replace(good(t), c.old, c.new, 1)
		if text == good(t) {
			t.Fatalf("%s: %q is not there", name, c.old)
		}
		_, err := Parse("fleet.yaml", []byte(text))
		if err == nil || !strings.Contains(err.Error(), c.wantText) {
			t.Errorf("%s:\n%v\nwant %s", name, err, c.wantText)
		}
	}
}

func TestQUICNeedsTheEdgesOwnCertificate(t *testing.T) {
	text := strings.Replace(good(t), "wss://eu.example.com/v1/ws", "quic://eu.example.com:443", 1)
	if f, err := Parse("fleet.yaml", []byte(text)); err != nil || !f.Region("eu").OverUDP() || f.Region("us").OverUDP() {
		t.Errorf("QUIC in eu only: %v", err)
	}
	_, err := Parse("fleet.yaml", []byte(strings.Replace(text, "  per_pod: 20000\n", "  per_pod: 20000\n  tls: false\n", 1)))
	if err == nil || !strings.Contains(err.Error(), "fleet.yaml:23: regions[0].endpoints: QUIC and WebTransport are always encrypted") {
		t.Errorf("without TLS: %v", err)
	}
}

func TestPolicyWithoutImagesWarns(t *testing.T) {
	f, err := Parse("fleet.yaml", []byte(good(t)+"flux: {policy: 1.x}\nsecrets: {certificates: auto}\n"))
	if err != nil || len(f.Warnings) != 1 || !strings.Contains(f.Warnings[0].Error(), "flux.policy: it has no effect") {
		t.Errorf("%+v: %v", f, err)
	}
}

func TestTokenInGitURLWarns(t *testing.T) {
	for start, wantWarnings := range map[string]int{
		"url: https://token@git":                    1,
		"secret: fleet-git\n  url: https://bot@git": 0,
		"secret: fleet-git\n  url: ssh://git@git":   0,
	} {
		text := strings.Replace(good(t), "url: https://git", start, 1) + "secrets: {certificates: auto}\n"
		f, err := Parse("fleet.yaml", []byte(text))
		if err != nil {
			t.Fatalf("%s: %v", start, err)
		}
		if len(f.Warnings) != wantWarnings {
			t.Errorf("%s: got the warnings %q, want %d", start, f.Warnings, wantWarnings)
		}
		if isSSH := strings.Contains(start, "ssh:"); f.Git.HasHTTPUser() == isSSH {
			t.Errorf("%s: HasHTTPUser is %t", start, isSSH)
		}
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(good(f)))
	f.Add([]byte("regions: [{clusters: [{}]}]\nwaves: [{}]"))
	f.Fuzz(func(t *testing.T, text []byte) {
		fleet, err := Parse("f", text)
		if (fleet == nil) == (err == nil) {
			t.Fatal("neither or both of fleet and error")
		}
		if err == nil && len(fleet.Nodes()) == 0 {
			t.Fatal("a fleet without core nodes")
		}
	})
}
