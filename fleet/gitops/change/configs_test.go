package change

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestOldPodsKeepTheirSettings(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	configs := func(files render.Files) (all []string) {
		for _, o := range must(Read(files))["eu-1"].configs["edge"] {
			all = append(all, fmt.Sprint(o))
		}
		return all
	}
	files := startFiles()
	for _, edit := range [][]string{
		{"edge: {", "edge: {per_pod: 100, "},
		{"#more", "patches: [{target: {kind: ConfigMap, name: edge}, patch: {data: {edge.yaml: 'drain: 5s'}}}]"},
		{"edge: {", "edge: {per_pod: 300, "},
	} {
		in, before := input(edit...), configs(files)
		in.Files = files
		_, files = must(New(in)).Waves()
		if after := configs(files); !slices.Equal(after[1:], before[:min(2, len(before))]) {
			t.Fatalf("%s: from %s to %s", edit[1], before, after)
		}
		contains(t, string(files["clusters/eu/eu-1/edge/kustomization.yaml"]), "previous-1.yaml")
		// A rollout is identified by its files, so they must be the same after each wave.
		in.Files = maps.Clone(in.Files)
		for _, dir := range Folders(in.Want) {
			maps.Copy(in.Files, within(files, dir))
			if _, again := must(New(in)).Waves(); !maps.EqualFunc(again, files, bytes.Equal) {
				t.Fatalf("%s: the files differ after the wave of %s", edit[1], dir)
			}
		}
	}
}
