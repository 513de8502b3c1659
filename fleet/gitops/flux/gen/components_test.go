package main

import (
	"bytes"
	"os/exec"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/flux"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestComponentsAreWhatFluxGenerates(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, o := range []flux.Options{
		{},
		{Registry: "ghcr.io/fluxcd", Images: true},
		{Registry: "10.0.0.1:5000/mirror/flux", Pull: "pull"},
		{Registry: "registry.example.com", Pull: "registry.example-1", Images: true},
	} {
		want, err := generate("testdata/manifests.tar.gz", o)
		if err != nil {
			t.Fatal(err)
		}
		got, err := flux.Components(o)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(got, want) {
			t.Errorf("%+v: the embedded components differ from Flux's; run go generate ./fleet/gitops/flux", o)
		}
	}
}

func TestVersionMatchesModule(t *testing.T) {
	out, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Version}}", "github.com/fluxcd/flux2/v2").Output()
	if err != nil || strings.TrimSpace(string(out)) != version {
		t.Errorf("go.mod has %s, the bundle is of %s: %v", out, version, err)
	}
}
