package cmd

import (
	"crypto/tls"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Setting up a fleet takes longer than most of these cases, so they share one. Each leaves it ready for the next.
func TestBootstrapOnRunningFleet(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	s.mustBootstrap()

	testWaitsForCauseInsteadOfQueuedPart(t, s)
	testWaitsForControllersOwnView(t, s)
	testDistrustsReportAfterLostAccess(t, s)
	testAuthorizeKeepsAddressForPods(t, s)
	testPublicCertificate(t, s)
	testKeepsKeysAndSecrets(t, s)
	testReplacesCredentialsWhileClusterIsDown(t, s)
	testReplacesCredentialsOnlyOnRequest(t, s)
}

func testWaitsForCauseInsteadOfQueuedPart(t *testing.T, s *site) {
	for part, reason := range map[string]string{"barrage-controller": "DependencyNotReady", "barrage-core": "Progressing"} {
		condition := fields{"type": "Ready", "status": "False", "reason": reason, "message": reason}
		s.clusters["eu-1"].Patch("flux-system/kustomizations/"+part, fields{"status": fields{"conditions": []fields{condition}}})
	}

	_, err := s.bootstrap("--timeout", "1ns")
	wantError(t, err, "eu-1: barrage-core: Progressing")
	s.change(func() { clear(s.applied) }) // Flux applies the parts again
}

func testWaitsForControllersOwnView(t *testing.T, s *site) {
	// This leader has reached every cluster, but under the addresses that it had before.
	s.stopController()
	s.addLeader("earlier-controller", `{"leader": "earlier-controller", "source": "1", "reachable": ["eu-1", "us-1", "ap-1"]}`)
	wrongAddress := []string{"--api-server", "us-1=" + s.api + "/ap-1", "--yes", "--timeout", "5m"}

	// The first run ends after it has saved the address, and before it has restarted that leader.
	s.change(func() { s.refuses = func(write string) bool { return strings.Contains(write, "earlier-controller") } })
	_, err := s.bootstrap(wrongAddress...)
	wantError(t, err, "restart the controller")
	s.change(func() { s.refuses = func(string) bool { return false } })

	s.interruptAt = "the controller cannot read us-1: the API server rejected the credentials"
	_, err = s.bootstrap(wrongAddress...)
	wantError(t, err, "interrupted")

	s.interruptAt = ""
	wantText(t, s.mustBootstrap(), "give the controller access to us-1 at", "and restart it")
}

func testDistrustsReportAfterLostAccess(t *testing.T, s *site) {
	s.interruptAt = "the controller has not read its new addresses"
	defer func() { s.interruptAt = "" }()

	// Without either Secret, nothing shows which address the leader has used.
	for pod, secret := range map[string]string{
		"before-new-token":      "us-1/barrage/secrets/controller-token",
		"before-new-kubeconfig": "eu-1/barrage/secrets/controller-kubeconfig",
	} {
		s.stopController()
		s.addLeader(pod, `{"leader": "`+pod+`", "source": "1", "reachable": ["eu-1", "us-1", "ap-1"]}`)
		cluster, key, _ := strings.Cut(secret, "/")
		s.clusters[cluster].Delete(key)

		_, err := s.bootstrap("--api-server", "us-1="+s.api+"/ap-1", "--yes")
		wantError(t, err, "interrupted")
		wantEqual(t, pod+" exists", s.clusters["eu-1"].Has("barrage/pods/"+pod), false)
	}
}

func testAuthorizeKeepsAddressForPods(t *testing.T, s *site) {
	// The user's own addresses are local, as with a tunnel. No controller runs, so nothing connects to this one.
	const forPods = "https://k8s.us.test:6443"
	s.stopController()
	config := strings.Replace(s.secret("eu-1/barrage/controller-kubeconfig", "kubeconfig"), "token-of-us-1", "old-token", 1)
	config = regexp.MustCompile(`server: \S+\n  name: us-1`).ReplaceAllString(config, "server: "+forPods+"\n  name: us-1")
	s.clusters["eu-1"].Patch("barrage/secrets/controller-kubeconfig", fields{"data": fields{"kubeconfig": []byte(config)}})

	must(t, "authorize", s.file, "--kubeconfig", s.kubeconfig)
	wantText(t, s.secret("eu-1/barrage/controller-kubeconfig", "kubeconfig"), forPods, "token-of-us-1")

	s.mustBootstrap()
}

func testPublicCertificate(t *testing.T, s *site) {
	pair, err := tls.X509KeyPair([]byte(s.secret("us-1/barrage/edge-public-tls", "tls.crt")), []byte(s.secret("us-1/barrage/edge-public-tls", "tls.key")))
	if err != nil {
		t.Fatal(err)
	}
	wantText(t, pair.Leaf.Subject.CommonName, "test-certificate")
	wantText(t, strings.Join(pair.Leaf.DNSNames, " "), "quic-us.example.com us.example.com")

	ca, err := pki.NewCA("trusted", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	putCertificate := func(host string) string {
		issued, err := ca.Issue(pki.Public, "site", []string{host}, time.Hour)
		if err != nil {
			t.Fatal(err)
		}
		gittest.Write(t, s.keys, "public/tls.key", string(issued.Key))
		gittest.Write(t, s.keys, "public/tls.crt", string(issued.Cert))
		return string(issued.Cert)
	}
	putCertificate("us.example.com")
	s.refusesToRun([]string{"--replace", "certificate"}, "not valid for quic-us.example.com")

	own := putCertificate("*.example.com")
	wantText(t, s.mustBootstrap(), "no steps", "--replace certificate")
	s.mustBootstrap("--replace", "certificate")
	wantEqual(t, "the certificate", s.secret("ap-1/barrage/edge-public-tls", "tls.crt"), own)
}

func testKeepsKeysAndSecrets(t *testing.T, s *site) {
	caKey := contentOf(t, s.keys+"/pki/ca.key")

	if err := os.RemoveAll(s.keys); err != nil {
		t.Fatal(err)
	}
	s.refusesToRun(nil, "canary.pem, pki/ca.crt, pki/ca.key", "backup", "--recover-keys")

	gittest.Write(t, s.keys, "pki/ca.key", "another key")
	s.refusesToRun([]string{"--recover-keys"}, "pki/ca.key differs from the Secret ca in ap-1")

	if err := os.RemoveAll(s.keys); err != nil {
		t.Fatal(err)
	}
	s.change(func() {
		s.clusters["us-1"].Delete("barrage/secrets/edge-public-tls")
		s.writes = nil
	})
	s.mustBootstrap("--recover-keys")
	wantEqual(t, "the recovered CA", contentOf(t, s.keys+"/pki/ca.key"), caKey)
	wantEqual(t, "writes", strings.Join(s.writes, " "), "us-1/barrage/secrets/edge-public-tls")

	s.edit("max: 20", "max: 21")
	s.refusesToRun(nil, "differs from your file", "merge")
	s.edit("max: 21", "max: 20")
}

func testReplacesCredentialsWhileClusterIsDown(t *testing.T, s *site) {
	s.stopController()
	s.change(func() {
		s.down = "ap-1"
		s.tokens = map[string]bool{"second-push": true, "pull-token": false}
		s.clusters["us-1"].Delete("barrage/secrets/ca")
	})
	t.Setenv("GIT_TOKEN", "second-push")
	s.refusesToRun(nil, "nothing was changed", "ap-1")

	_, err := s.bootstrap("--replace", "git", "--yes")
	wantError(t, err, "are written", "ap-1")
	wantEqual(t, "the controller's token", s.secret("eu-1/barrage/controller-git", "password"), "second-push")
	wantEqual(t, "Flux's token in us-1", s.secret("us-1/flux-system/fleet-git", "password"), "second-push")
	wantEqual(t, "a key that was not compared everywhere", s.secret("us-1/barrage/ca", "ca.key"), "")

	s.change(func() { s.down = "" })
	s.mustBootstrap("--replace", "git")
	wantEqual(t, "Flux's token in ap-1", s.secret("ap-1/flux-system/fleet-git", "password"), "second-push")
}

func testReplacesCredentialsOnlyOnRequest(t *testing.T, s *site) {
	s.stopController()
	s.change(func() { s.tokens = map[string]bool{"new-push": true, "new-pull": false} })
	t.Setenv("GIT_TOKEN", "new-pull")
	t.Setenv("REGISTRY_TOKEN", "new-pull")

	s.refusesToRun(nil, "expired", "--replace git")
	s.refusesToRun([]string{"--replace", "git"}, "refuses the push")
	t.Setenv("GIT_TOKEN", "new-push")
	s.refusesToRun([]string{"--replace", "git"}, "expired", "--replace registry")

	s.mustBootstrap("--replace", "git,registry")
	wantEqual(t, "the controller's token", s.secret("eu-1/barrage/controller-git", "password"), "new-push")
	wantEqual(t, "Flux's token", s.secret("ap-1/flux-system/fleet-git", "password"), "new-push")
	wantText(t, s.secret("us-1/barrage/registry", ".dockerconfigjson"), "new-pull")

	// Once Flux has a read-only token, it never gets one that may push.
	t.Setenv("GIT_READ_TOKEN", "new-pull")
	s.mustBootstrap("--replace", "git")
	t.Setenv("GIT_READ_TOKEN", "")
	wantText(t, s.mustBootstrap("--replace", "git"), "no steps", "Flux keeps its own")
	wantEqual(t, "Flux's token", s.secret("ap-1/flux-system/fleet-git", "password"), "new-pull")
}
