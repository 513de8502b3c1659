package cmd

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/fakekube"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// wrongRegistry has no images.
const wrongRegistry = "typo.invalid"

func TestBootstrapRepairsFluxThatCannotFetch(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t, "context: ap-1\n", "context: ap-1\n        flux: {existing: true}\n")
	ap := s.clusters["ap-1"]
	ap.Install("source.toolkit.fluxcd.io/v1", "GitRepository")
	ap.Install("kustomize.toolkit.fluxcd.io/v1", "Kustomization")
	ap.Put("/namespaces/flux-system", "{}")
	for _, name := range []string{"source-controller", "kustomize-controller"} {
		ap.Put("flux-system/deployments/"+name, `{"spec":{"template":{"spec":{"containers":[{"image":"flux:v1.7.0"}]}}},"status":{"readyReplicas":1}}`)
	}
	t.Setenv("GIT_READ_TOKEN", "pull-token")
	s.mustBootstrap()
	forgetCredentials(t)

	// The clusters' branch stays as a rollback leaves it. No controller runs that could change it.
	s.pauseController()
	original := contentOf(t, s.file)
	const source = "flux-system/gitrepositories/flux-system"
	const wrongSigners = `{"spec":{"verify":{"secretRef":{"name":"nobody"}}}}`

	// repairs merges a change, which one cluster has applied as a patch. It returns that cluster's writes, except Secrets.
	repairs := func(old, text, cluster, key, patch, wantErr string) (writes []string) {
		t.Helper()
		gittest.Write(t, s.keys+"/..", "fleet.yaml", strings.Replace(original, old, text, 1))
		s.merge()
		s.change(func() {
			s.clusters[cluster].Patch(key, patch)
			s.writes = nil
		})
		branches := gittest.Git(t, s.remote, "for-each-ref")

		out, err := s.bootstrap("--yes", "--timeout", "20s")
		if wantErr != "" {
			wantError(t, err, "Flux fetches again", wantErr)
		} else if err != nil {
			t.Fatal(err)
		}
		wantText(t, out, "reapply flux-system")
		wantEqual(t, "the branches", gittest.Git(t, s.remote, "for-each-ref"), branches)

		writes = slices.DeleteFunc(s.writes, func(write string) bool { return strings.Contains(write, "/secrets/") })
		if i := slices.IndexFunc(writes, func(write string) bool { return !strings.HasPrefix(write, cluster+"/") }); i >= 0 {
			t.Errorf("%s was written in a healthy cluster", writes[i])
		}
		return writes
	}

	repairs("pull: registry", "registry: "+wrongRegistry+"\n  pull: registry", "eu-1", "flux-system/deployments/source-controller",
		`{"spec":{"template":{"spec":{"containers":[{"name":"manager","image":"`+wrongRegistry+`/source-controller"}]}}}}`, "")

	writes := repairs("secret: fleet-git", "secret: typo", "ap-1", "flux-system/gitrepositories/barrage", `{"spec":{"secretRef":{"name":"typo"}}}`, "")
	wantEqual(t, "writes in an existing Flux", strings.Join(writes, " "), "ap-1/flux-system/gitrepositories/barrage ap-1/flux-system/kustomizations/barrage")
	wantEqual(t, "the token under the new name", s.secret("us-1/flux-system/typo", "password"), "pull-token")

	// Bootstrap would roll this change out itself.
	repairs("# signers: fleet-signers", "signers: fleet-signers", "eu-1", source, wrongSigners, "")
	wantEqual(t, "the field that the change has added", fakekube.Get[fields](s.clusters["eu-1"], source)["spec"].(fields)["verify"], nil)

	// For this one, not even the Secrets can be planned.
	s.clusters["eu-1"].Put("flux-system/secrets/nobody", fields{"data": fields{"other.asc": []byte("another key")}})
	repairs("# signers: fleet-signers", "signers: nobody", "eu-1", source, wrongSigners, "does not list the key")
}

func TestBootstrapGivesClustersReadOnlyToken(t *testing.T) {
	need.Tier(t, need.Slow)
	s := newSite(t)
	wantText(t, s.mustBootstrap(), "Flux may push to the repository from eu-1, us-1, ap-1", "GIT_READ_TOKEN")
	s.pauseController()

	findings := func() string {
		out, _ := run(t, "check", s.file, "--kubeconfig", s.kubeconfig, "--skip-endpoints") // this machine has no login of its own
		return strings.Join(strings.Fields(out), " ")
	}
	tokens := func() string {
		var all []string
		for _, id := range []string{"eu-1/barrage/controller-git", "eu-1/flux-system/fleet-git", "us-1/flux-system/fleet-git", "ap-1/flux-system/fleet-git"} {
			all = append(all, s.secret(id, "password"))
		}
		return strings.Join(all, " ")
	}

	// Only the server knows that the token in ap-1 may push too.
	s.change(func() { s.tokens["other-push"] = true })
	s.clusters["ap-1"].Patch("flux-system/secrets/fleet-git", fields{"data": fields{"password": []byte("other-push")}})
	before := s.state()
	wantText(t, findings(), "us-1 git-access warning Flux may push", "ap-1 git-access warning Flux may push", "--replace git")
	wantEqual(t, "state after the check", s.state(), before)

	forgetCredentials(t)
	credentials := t.TempDir()
	gittest.Write(t, credentials, "username", "reader")
	gittest.Write(t, credentials, "password", "pull-token")
	if out := s.mustBootstrap("--replace", "git", "--git-read-credentials", credentials); strings.Contains(out, "may push") {
		t.Errorf("the warning stays:\n%s", out)
	}
	wantEqual(t, "the tokens", tokens(), "push-token pull-token pull-token pull-token")
	wantText(t, findings(), "eu-1 git-access ok", "ap-1 git-access ok")

	s.edit("pull: registry", "images: true\n  policy: 1.x\n  pull: registry")
	s.merge()
	wantText(t, findings(), "eu-1 git-access warning Flux may not push")
	s.mustBootstrap()
	wantEqual(t, "the tokens with flux.images", tokens(), "push-token push-token pull-token pull-token")

	// A cluster without credentials does not get those of the first one.
	s.clusters["us-1"].Delete("flux-system/secrets/fleet-git")
	s.mustBootstrap()
	wantEqual(t, "the tokens after a loss", tokens(), "push-token push-token pull-token pull-token")
}
