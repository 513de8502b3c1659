package cmd

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBootstrapWritesSecretsThatCannotWait(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, "certificates: auto", "certificates: secret")
	for _, cluster := range siteClusters {
		for _, holder := range []string{"core-" + cluster + "-0", "edge", "federation"} {
			s.clusters[cluster].Put("barrage/secrets/"+holder+"-tls", "{}")
		}
	}
	s.withCore()
	s.tokens["read-token"] = false
	t.Setenv("GIT_READ_TOKEN", "read-token")
	s.mustBootstrap()
	s.stopController()

	t.Run("GIT_READ_TOKEN is not ignored silently", func(t *testing.T) {
		t.Setenv("GIT_READ_TOKEN", "pull-token")
		out, _ := s.bootstrap("--dry-run")
		wantText(t, out, "differ from GIT_READ_TOKEN")
	})
	t.Setenv("GIT_READ_TOKEN", "")

	t.Run("before the merge", func(t *testing.T) {
		s.edit("  replicas: 1\n", "  replicas: 1\n  webhooks: private\n", "certificates: secret", "certificates: auto")
		_, err := s.bootstrap("--yes")
		wantError(t, err, "are written", "merge your change")
		wantEqual(t, "the CA for automatic renewal", s.secret("ap-1/barrage/ca", "ca.key"), contentOf(t, s.keys+"/pki/ca.key"))
		if s.secret("eu-1/barrage/federation-webhooks", "webhooks.secret") == "" {
			t.Error("the Secret for webhooks is missing")
		}
	})

	t.Run("not for another controller.cluster", func(t *testing.T) {
		s.edit("\n  cluster: eu-1", "\n  cluster: us-1")
		_, err := s.bootstrap("--yes")
		wantError(t, err, "merge your change")
		wantEqual(t, "the controller's token in us-1", s.secret("us-1/barrage/controller-git", "password"), "")
	})

	t.Run("after a merge that cannot be rolled out", func(t *testing.T) {
		s.edit("\n  cluster: us-1", "\n  cluster: eu-1", "ca_secret: controller-ca", "ca_secret: public-ca", good, bad)
		s.merge()
		s.change(func() {
			s.tokens["new-push"] = true
			s.clusters["ap-1"].Delete("flux-system/secrets/fleet-git")
		})
		t.Setenv("GIT_TOKEN", "new-push")

		_, err := s.bootstrap("--replace", "git", "--yes")
		wantError(t, err, "are written", "does not have")
		wantEqual(t, "the controller's token", s.secret("eu-1/barrage/controller-git", "password"), "new-push")
		wantEqual(t, "Flux's token in ap-1", s.secret("ap-1/flux-system/fleet-git", "password"), "read-token")
	})
}

func TestBootstrapAfterLossOfControllersCluster(t *testing.T) {
	need.Tier(t, need.Slow)
	const region = "  - {name: sa, endpoints: ['wss://sa.example.com/v1/ws'], clusters: [{name: sa-1, domain: sa.test, learners: 1}]}\n"
	s := newSite(t, withoutGates...)
	s.withCore()
	s.edit("\nwaves:", "\n"+region+"controller:\n  cluster: sa-1\nwaves:", "{regions: [ap]", "{regions: [ap, sa]")
	s.mustBootstrap()
	s.stopController()
	s.change(func() {
		s.down = "sa-1"
		s.clusters["sa-1"].Delete("*/*/*")
		s.cores.pods["learner-sa-1-0"].stop()
		delete(s.cores.pods, "learner-sa-1-0")
	})
	s.refusesToRun([]string{"--lost", "sa-1"}, "merge a fleet file without")

	s.edit(region, "", "[ap, sa]", "[ap]", "cluster: sa-1", "cluster: eu-1")
	s.merge()
	wantText(t, s.mustBootstrap("--lost", "sa-1"), "reaches eu-1, us-1, ap-1\n")
	wantText(t, s.mustBootstrap("--lost", "sa-1"), "no steps", "--lost has no effect")
}

func TestBootstrapAddsRegionAndMovesController(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, withoutGates...)
	s.withCore()
	s.mustBootstrap()
	forgetCredentials(t)

	s.edit("\nwaves:", "  - {name: sa, endpoints: ['wss://sa.example.com/v1/ws'], clusters: [{name: sa-1, domain: sa.test, learners: 1}]}\nwaves:", "{regions: [ap]", "{regions: [ap, sa]")
	s.merge()

	// The new node is added with the user's certificate, which has expired by now.
	expired, err := s.cores.ca.Issue(pki.Operator, "ann", nil, -time.Minute)
	s.cores.check(err)
	s.cores.check(expired.Write(s.keys + "/operator"))

	wantText(t, s.mustBootstrap(), "renew "+s.keys+"/operator/tls.crt", "point sa.example.com at", "reaches eu-1, us-1, ap-1, sa-1")
	wantEqual(t, "the operator's key", contentOf(t, s.keys+"/operator/tls.key"), string(expired.Key))
	wantEqual(t, "the CA in sa-1", s.secret("sa-1/barrage/ca", "ca.key"), s.secret("eu-1/barrage/ca", "ca.key"))
	wantText(t, s.show("rendered", "clusters/sa/sa-1/edge/objects.yaml"), good)

	s.edit("\n  cluster: eu-1", "\n  cluster: us-1")
	s.merge()
	wantText(t, s.mustBootstrap(), "the controller leaves eu-1", "us-1: give the controller access to eu-1")
	wantText(t, s.show("rendered", "clusters/us/us-1/controller/objects.yaml"), "--cluster=us-1")
}
