//go:build linux

package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/kustomize/kyaml/yaml"

	"github.com/barrage-im/barrage/fleet/test/lab/build"
)

const (
	// perEdge is the planned load of an edge. An edge rejects clients beyond twice that.
	perEdge = 15
	// edgeDelay is added to the start of each edge. It stands for a new machine and the pull of the image.
	edgeDelay = time.Minute
)

// peakFleet has small edges that start slowly. Its autoscalers lose their first metric, because the lab has no
// CPU metrics, and an autoscaler with a missing metric never scales down. The maximum is what two CPUs can run.
var peakFleet = fmt.Sprintf(`
git: {interval: 10m}
flux: {timeout: 5m}
core: {cpu: 500m}
edge: {per_pod: %d, cpu: 100m}
regions:
  - {name: eu, clusters: [{name: eu-1, max: 10}]}
  - {name: us, clusters: [{name: us-1, max: 10}]}
  - {name: ap, clusters: [{name: ap-1, max: 10}]}
patches:
  - target: {kind: HorizontalPodAutoscaler, name: edge}
    patch: [{op: remove, path: /spec/metrics/0}]
  - target: {kind: Deployment, name: edge}
    patch:
      - op: add
        path: /spec/template/spec/initContainers
        value:
          - name: delay
            image: %s
            args: [-sleep, %s]
            securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
`, perEdge, build.ProbeImage, edgeDelay)

// TestPeak tests a fleet with predictive scaling under more clients than its edges can take.
func TestPeak(t *testing.T) {
	if os.Getenv("BARRAGE_LAB") == "" || os.Geteuid() != 0 {
		t.Skip("needs root and BARRAGE_LAB=1")
	}
	kept := os.Getenv("BARRAGE_LAB_KEEP")
	h := newHarness(t, cmp.Or(kept, t.TempDir()))
	if kept == "" {
		t.Cleanup(h.down)
	}
	h.lab("up", "--regions", "eu,us,ap", "--nodes", "2")
	section := func(name string, do func(*fleet)) bool { return runSection(t, h.state, supply{}, name, do) }
	if !section("start", func(f *fleet) { f.install(f.printed("Predictive scaling"), peakFleet) }) {
		return
	}
	section("show", (*fleet).playsShow)
	section("failover", (*fleet).failsOverAtPeak)
}

// failsOverAtPeak loses us and then drains ap. Neither time do the other regions have spare capacity for the clients.
func (f *fleet) failsOverAtPeak() {
	const viewers = 144
	f.resetScaling(nil)
	f.follow(asOperator)
	f.sh(fmt.Sprintf("barrage event set peak --region us --size 75 --start %s --end %s",
		time.Now().Format(time.RFC3339), time.Now().Add(5*time.Minute).Format(time.RFC3339)))
	f.within(4*time.Minute, "us has edges for its clients", func() bool { return f.edges("us") >= 5 })

	// The publisher is in eu, because a publish fails if it finds no edge for a minute. An eighth of the viewers
	// is there too, another in ap, and the rest in us.
	crowd := f.background(f.clientsOf("eu", "20m") + " --server wss://ap.example.com/v1/ws" +
		strings.Repeat(" --server wss://us.example.com/v1/ws", 6) + fmt.Sprintf(" --clients 1 --viewers %d --rate 2", viewers))
	f.wait("all clients are connected", func() bool { return strings.Contains(crowd.output(), "delivered") })
	f.sleep(20 * time.Second) // until the predictors have read the edges' reports
	f.wantTooLittleCapacityFor("us")
	f.wantForecasts()

	f.step("us is lost, ap is drained, and all viewers are in eu", func() {
		before := f.edges("eu")
		f.lab("cut", "us")
		f.sleep(20 * time.Second) // an operator would know of the loss by now
		f.wantTooLittleCapacityFor("ap")
		if out := f.sh("barrage region drain ap --timeout 6m"); !strings.Contains(out, "waiting for more edges") {
			f.t.Error("the drain did not wait for room")
		}
		f.within(3*time.Minute, "eu has all clients", func() bool { return f.connected("eu") > viewers })
		f.t.Logf("eu went from %d to %d edges", before, f.edges("eu"))
	})
	f.sleep(5 * time.Second)
	crowd.stop() // fails if a message was lost, or a viewer has not caught up
	r := f.report("soak.json")
	f.t.Logf("%d messages, %d deliveries; the longest silence of a viewer was %.0f s", r.Sent, r.Delivered, r.ViewerSilence/1000)
	if r.Sent == 0 || r.Delivered != (viewers+1)*r.Sent {
		f.t.Errorf("%+v", r)
	}
	for _, region := range r.Regions {
		if !slices.Equal(region.Ends, []string{"wss://eu.example.com/v1/ws"}) {
			f.t.Errorf("clients ended at %v", region.Ends)
		}
	}
	f.lab("restore", "us")
	f.sh("barrage region return ap && barrage region return us && barrage event remove peak")
}

func (f *fleet) wantTooLittleCapacityFor(region string) {
	f.t.Helper()
	if out := f.sh("barrage region show " + region); !strings.Contains(out, "too few") {
		f.t.Errorf("the status does not say that the clients of %s have no spare capacity elsewhere", region)
	}
}

// wantForecasts checks that the admin API of one region has the forecasts of all.
func (f *fleet) wantForecasts() {
	f.t.Helper()
	out := f.sh(`curl -fsS -H "Authorization: Bearer $(cat $BARRAGE_ADMIN_TOKEN_FILE)" $BARRAGE_ADMIN_API/v1/capacity`)
	if strings.Count(out, `"age_ms"`) != len(f.regions()) || strings.Contains(out, `"problem"`) {
		f.t.Error("the admin API does not have a current forecast for each region")
	}
}

// A predictorSetup is what a region's predictors get in addition to their rendered configuration.
type predictorSetup struct {
	config string // YAML
	seed   string // CSV
}

// resetScaling gives each region its fewest edges, and new predictors that know nothing but their setup.
func (f *fleet) resetScaling(setups map[string]predictorSetup) {
	f.t.Helper()
	kubectl := func(region string, args ...string) {
		f.kubectl(region, "", append([]string{"-n", "barrage"}, args...)...)
	}
	for _, r := range f.regions() {
		f.suspend(r, "barrage-predictor", true)
		kubectl(r, "scale", "deployment/predictor", "--replicas=0")
	}
	for _, r := range f.regions() {
		f.wait("the predictors have stopped", func() bool { return f.read(r, fleetPods+ofPredictor, "{.items[*].metadata.name}") == "" })
		kubectl(r, "scale", "deployment/edge", fmt.Sprint("--replicas=", fewest))
		kubectl(r, "patch", "configmap/predictor-history", "--type=merge", "-p", `{"binaryData":null}`)
		kubectl(r, "delete", "lease/predictor", "--ignore-not-found")
		kubectl(r, "patch", f.predictorConfig(r), "--type=merge", "--patch-file", f.predictorPatch(r, setups[r]))
		kubectl(r, "scale", "deployment/predictor", "--replicas=2")
	}
	for _, r := range f.regions() {
		kubectl(r, "rollout", "status", "deployment/predictor", "--timeout=3m")
	}
}

const ofPredictor = "?labelSelector=app.kubernetes.io/name%3Dpredictor"

// predictorPatch returns a file with a patch for the predictors' ConfigMap.
func (f *fleet) predictorPatch(region string, setup predictorSetup) string {
	f.t.Helper()
	dir := f.t.TempDir()
	f.sh("git archive " + f.renderedHead() + " clusters | tar -x -C " + dir)

	config := yaml.MustParse(f.rendered(dir, region, "predictor")["ConfigMap/predictor"].GetDataMap()["predictor.yaml"])
	merge(config, yaml.MustParse(cmp.Or(setup.config, "{}")))
	if setup.seed != "" {
		merge(config, yaml.MustParse("seed: /etc/barrage/predictor/seed.csv"))
	}
	return f.jsonFile(map[string]any{"data": map[string]string{"predictor.yaml": config.MustString(), "seed.csv": setup.seed}})
}

// jsonFile writes a value to a temporary file.
func (f *fleet) jsonFile(v any) (path string) {
	f.t.Helper()
	path = filepath.Join(f.t.TempDir(), "value.json")
	b, err := json.Marshal(v)
	if err := errors.Join(err, os.WriteFile(path, b, 0o600)); err != nil {
		f.t.Fatal(err)
	}
	return path
}
