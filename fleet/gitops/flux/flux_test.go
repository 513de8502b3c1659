package flux

import (
	"strings"
	"testing"
)

func TestComponentsAreWhole(t *testing.T) {
	for images, controllers := range map[bool]int{false: 3, true: 5} {
		b, err := Components(Options{Registry: "registry.example.com/flux", Pull: "pull", Images: images})
		if err != nil {
			t.Fatal(err)
		}
		text := string(b)
		if n := strings.Count(text, "image: registry.example.com/flux/"); n != controllers {
			t.Errorf("%d images of our registry, want %d", n, controllers)
		}
		for _, want := range []string{"kind: CustomResourceDefinition", "name: gitrepositories.source.toolkit.fluxcd.io", "name: kustomizations.kustomize.toolkit.fluxcd.io", "name: pull", "kind: NetworkPolicy", "kind: ClusterRoleBinding"} {
			if !strings.Contains(text, want) {
				t.Errorf("without %s", want)
			}
		}
		if strings.Contains(text, "ghcr.io") {
			t.Error("an image of another registry")
		}
	}
}

func TestOptionsCannotChangeTheYAML(t *testing.T) {
	for _, bad := range []string{"a\nb: c", "a #b", "{a}", "a:", "-", "*a"} {
		for key, o := range map[string]Options{"flux.registry": {Registry: bad}, "flux.pull": {Pull: bad}} {
			if _, err := Components(o); err == nil || !strings.Contains(err.Error(), key) {
				t.Errorf("%s %q: %v", key, bad, err)
			}
		}
	}
}
