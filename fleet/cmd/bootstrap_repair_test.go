package cmd

import (
	"maps"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBootstrapReplacesCredentialsWhileClusterIsDown(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	s.mustBootstrap()
	s.stopController()
	s.change(func() {
		s.down = "ap-1"
		s.tokens = map[string]bool{"new-push": true, "pull-token": false}
		delete(s.objects, "us-1/barrage/secrets/ca")
	})
	t.Setenv("GIT_TOKEN", "new-push")
	s.refusesToRun(nil, "nothing was changed", "ap-1")

	_, err := s.bootstrap("--replace", "git", "--yes")
	wantError(t, err, "are written", "ap-1")
	wantEqual(t, "the controller's token", s.secret("eu-1/barrage/controller-git", "password"), "new-push")
	wantEqual(t, "Flux's token in us-1", s.secret("us-1/flux-system/fleet-git", "password"), "new-push")
	wantEqual(t, "a key that was not compared everywhere", s.secret("us-1/barrage/ca", "ca.key"), "")

	s.change(func() { s.down = "" })
	s.mustBootstrap("--replace", "git", "--timeout", "1m")
	wantEqual(t, "Flux's token in ap-1", s.secret("ap-1/flux-system/fleet-git", "password"), "new-push")
}

func TestBootstrapWritesSecretsThatCannotWait(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, "certificates: auto", "certificates: secret")
	for _, cluster := range siteClusters {
		for _, holder := range []string{"core-" + cluster + "-0", "edge", "federation"} {
			s.objects[cluster+"/barrage/secrets/"+holder+"-tls"] = fields{"apiVersion": "v1", "kind": "Secret"}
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
			delete(s.objects, "ap-1/flux-system/secrets/fleet-git")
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
		maps.DeleteFunc(s.objects, func(key string, _ fields) bool { return strings.HasPrefix(key, "sa-1/") })
		s.cores.pods["learner-sa-1-0"].stop()
		delete(s.cores.pods, "learner-sa-1-0")
	})
	s.refusesToRun([]string{"--lost", "sa-1"}, "merge a fleet file without")

	s.edit(region, "", "[ap, sa]", "[ap]", "cluster: sa-1", "cluster: eu-1")
	s.merge()
	wantText(t, s.mustBootstrap("--lost", "sa-1"), "reaches eu-1, us-1, ap-1\n")
	wantText(t, s.mustBootstrap("--lost", "sa-1"), "no steps", "--lost has no effect")
}

func TestBootstrapWaitsForCauseInsteadOfQueuedPart(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	s.mustBootstrap()
	s.change(func() {
		for part, reason := range map[string]string{"barrage-controller": "DependencyNotReady", "barrage-core": "Progressing"} {
			status := s.objects["eu-1/flux-system/kustomizations/"+part]["status"].(fields)
			status["conditions"] = []any{fields{"type": "Ready", "status": "False", "reason": reason, "message": reason}}
		}
	})

	_, err := s.bootstrap("--timeout", "1ns")
	wantError(t, err, "eu-1: barrage-core: Progressing")
}
