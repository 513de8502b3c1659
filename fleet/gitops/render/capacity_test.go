package render

import (
	"bytes"
	"slices"
	"testing"
)

// After a raise, the files must be those that the new fleet file renders, or waves would follow.
func TestRaisesEqualRendering(t *testing.T) {
	const event = `events: [{start: "2030-01-01T20:00:00Z", end: "22:00", size: 2000000, region: eu}]`
	const secondCluster = "max: 60}\n      - {name: eu-2, domain: eu-2.example.com, learners: 1}"

	for _, predictor := range []string{"mode: forecast-only", "mode: publish", "mode: publish, autoscaler: keda"} {
		t.Run(predictor, func(t *testing.T) {
			before := fleet(t, "max: 60}", secondCluster, "regions:", "predictor: {"+predictor+"}\nregions:")
			after := fleet(t, "max: 60}", secondCluster, "min: 3, max: 60", "min: 70, max: 90", "regions:", "predictor: {"+predictor+", "+event+"}\nregions:")
			files := render(t, before)

			raises, err := RaisesFor(files, before, after)
			if err != nil {
				t.Fatal(err)
			}
			got, err := raises.Apply(files)
			if err != nil {
				t.Fatal(err)
			}

			for name, want := range render(t, after) {
				if !bytes.Equal(got[name], want) {
					t.Errorf("%s: got\n%s\nwant\n%s", name, got[name], want)
				}
			}
		})
	}
}

// A patch that leaves the bounds alone does not delay them.
func TestRaiseKeepsPatches(t *testing.T) {
	const patch = "patches: [{target: {kind: HorizontalPodAutoscaler}, patch: [{op: replace, path: /spec/minReplicas, value: 1}]}]\nregions:"
	before := fleet(t, "regions:", patch)
	after := fleet(t, "regions:", patch, "min: 3, max: 60", "min: 5, max: 90")

	raises, err := RaisesFor(render(t, before), before, after)
	if want := []string{"eu-1: max 90"}; err != nil || !slices.Equal(raises.Lines(), want) {
		t.Errorf("got %q and the error %v, want %q", raises.Lines(), err, want)
	}
}
