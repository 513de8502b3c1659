//go:build linux

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"sigs.k8s.io/kustomize/kyaml/kio"
	"sigs.k8s.io/kustomize/kyaml/yaml"

	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// prepared returns three days of load in promtool's format: ten clients, and 300 for one
// hour at the same time each day. It continues for half an hour after now, without the
// 300.
func prepared(now, crowd time.Time) string {
	const day = 24 * time.Hour
	var b strings.Builder
	b.WriteString("# TYPE barrage_edge_connections gauge\n")
	for at := now.Add(-3 * day).Truncate(time.Minute); at.Before(now.Add(30 * time.Minute)); at = at.Add(time.Minute) {
		people := 10
		if since := (at.Sub(crowd)%day + day) % day; since < time.Hour && at.Before(now) {
			people = 300
		}
		fmt.Fprintf(&b, "barrage_edge_connections{region=\"us\"} %d %d\n", people, at.Unix())
	}
	b.WriteString("# EOF\n")
	return b.String()
}

const prometheusAddress = plan.WorldIP + ":9090"

// fromPrometheus makes predictors read the prepared history, and look ahead as far as its crowd.
const fromPrometheus = `
predictor:
  prometheus: http://` + prometheusAddress + `
  lead: 12m
  config:
    demand: {query: sum(barrage_edge_connections)}
    plan: {per_pod: 0}
`

// predictorConfig names the ConfigMap that a region's predictors read.
func (f *fleet) predictorConfig(region string) string {
	f.t.Helper()
	return "configmap/" + f.read(region, "/apis/apps/v1/namespaces/barrage/deployments/predictor", `{.spec.template.spec.volumes[?(@.name=="config")].configMap.name}`)
}

// configHash ends the name of a ConfigMap with settings.
var configHash = regexp.MustCompile(`-[0-9a-f]{16}$`)

// renderPredictor returns the configuration of the predictors of us with fromPrometheus, and
// the NetworkPolicy that it needs. Without that, a pod reaches Prometheus only if it connects
// before its node has set up the pod's firewall.
func (f *fleet) renderPredictor() (config, policy string) {
	f.t.Helper()
	dir := f.t.TempDir()
	f.sh("barrage fleet render " + f.variant(fromPrometheus) + " --out " + dir)
	objects := f.rendered(dir, "us", "predictor")
	return objects["ConfigMap/predictor"].GetDataMap()["predictor.yaml"], objects["NetworkPolicy/predictor-prometheus"].MustString()
}

// rendered returns the objects of a part below dir, by kind and name.
func (f *fleet) rendered(dir, region, part string) map[string]*yaml.RNode {
	f.t.Helper()
	objects, err := kio.FromBytes([]byte(f.text(filepath.Join(dir, "clusters", region, region+"-1", part, "objects.yaml"))))
	if err != nil {
		f.t.Fatal(err)
	}
	byName := map[string]*yaml.RNode{}
	for _, o := range objects {
		byName[o.GetKind()+"/"+configHash.ReplaceAllString(o.GetName(), "")] = o
	}
	return byName
}

// foresees gives a region's predictor three days of history with a crowd at the same time
// each day. More edges must start before that time although no clients arrive, because
// the forecast is the autoscaler's only metric.
func (f *fleet) foresees() {
	f.t.Helper()
	dir := f.t.TempDir()
	history := filepath.Join(dir, "history.txt")
	if err := os.WriteFile(history, []byte(prepared(time.Now(), time.Now().Add(10*time.Minute))), 0o600); err != nil {
		f.t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "prometheus.yml"), nil, 0o600); err != nil {
		f.t.Fatal(err)
	}
	f.sh("promtool tsdb create-blocks-from openmetrics " + history + " " + dir + "/data > /dev/null")
	server := f.background("prometheus --config.file=" + dir + "/prometheus.yml --storage.tsdb.path=" + dir + "/data --web.listen-address=" + prometheusAddress)
	defer server.stop()
	config, policy := f.renderPredictor()
	f.kubectl("us", policy, "apply", "-f", "-")
	defer f.kubectl("us", policy, "delete", "-f", "-")
	// A predictor that cannot read the history tries again only after two minutes.
	f.wait("Prometheus is ready", func() bool {
		_, ok := f.fetch("wan", "http://"+prometheusAddress+"/-/ready")
		return ok
	})

	// At the end, Flux undoes the restart below by another one. The next section must not see that.
	defer func() {
		f.within(3*time.Minute, "only the described predictors run", func() bool {
			return !strings.Contains(f.read("us", fleetPods, "{.items[*].metadata.annotations}"), "restartedAt")
		})
		f.kubectl("us", "", "-n", "barrage", "rollout", "status", "deployment/predictor", "--timeout=120s")
		f.wantStoredHistory("us")
	}()
	for _, part := range []string{"barrage-edge", "barrage-predictor"} {
		f.suspend("us", part, true)
		defer f.suspend("us", part, false) // otherwise Flux would undo these changes
	}
	f.scalesBy("barrage_load")
	f.shrinks()
	f.kubectl("us", "", "-n", "barrage", "patch", f.predictorConfig("us"), "--type=merge", "-p", `{"data":{"predictor.yaml":`+strconv.Quote(config)+`}}`)
	f.kubectl("us", "", "-n", "barrage", "patch", "deployment/predictor", "-p", `{"spec":{"template":{"metadata":{"annotations":{"restartedAt":"now"}},
"spec":{"containers":[{"name":"predictor","env":[{"name":"BARRAGE_CPU_PER_POD","value":"0"}]}]}}}}`) // as fromPrometheus renders it
	f.kubectl("us", "", "-n", "barrage", "rollout", "status", "deployment/predictor", "--timeout=120s")
	defer f.explainForecast() // before Flux replaces these predictors
	f.scalesBy("barrage_predicted_load")
	began := time.Now()
	f.within(3*time.Minute, "there are more edges before the crowd", func() bool { return f.edges("us") > fewest })
	f.t.Logf("%d edges are %d after %.0f s, told by the forecast; %s", fewest, f.edges("us"), time.Since(began).Seconds(),
		f.read("us", "/apis/autoscaling/v2/namespaces/barrage/horizontalpodautoscalers/edge", "{.status.currentMetrics}"))
	f.scalesBy("barrage_load")
	f.shrinks()
}

// wantStoredHistory checks that the newest predictor has read the history of earlier pods.
func (f *fleet) wantStoredHistory(region string) {
	f.t.Helper()
	log := f.kubectl(region, "", "-n", "barrage", "logs", f.pod(region, "predictor"))
	if !strings.Contains(log, `"stored history"`) {
		f.t.Errorf("the predictor has no history:\n%s", indent(log))
	}
}

// explainForecast shows what the predictors and the autoscaler of us have seen, if the test has failed.
func (f *fleet) explainForecast() {
	if !f.t.Failed() {
		return
	}
	for _, command := range []string{
		"describe horizontalpodautoscaler edge", "get " + f.predictorConfig("us") + " -o yaml", "logs --prefix --tail 50 -l app.kubernetes.io/name=predictor",
		"get --raw /apis/external.metrics.k8s.io/v1beta1/namespaces/barrage/barrage_predicted_load", "get networkpolicies",
	} {
		_, _ = f.try("kubectl --context us-1 --request-timeout=10s -n barrage " + command) // try logs the output
	}
}

// announces an event, as the guide does. Edges must be added even within the autoscaler's tolerance.
func (f *fleet) announces() {
	f.follow(asOperator)
	f.shrinks()
	// With so few edges, more are within the tolerance only if that is wider.
	f.suspend("us", "barrage-edge", true)
	defer f.suspend("us", "barrage-edge", false)
	f.kubectl("us", "", "-n", "barrage", "patch", "hpa/edge", "--type=merge", "-p", `{"spec":{"behavior":{"scaleUp":{"tolerance":"100"}}}}`)
	defer f.kubectl("us", "", "-n", "barrage", "patch", "hpa/edge", "--type=merge", "-p", `{"spec":{"behavior":{"scaleUp":{"tolerance":null}}}}`)
	f.follow("Predictive scaling")
	defer f.sh("barrage event remove final")
	f.step("edges are added for the event", func() {
		f.within(3*time.Minute, "there are more edges", func() bool { return f.announced("us") >= 55000 && f.edges("us") > fewest })
	})
	// Its number of edges would say nothing: it also follows the CPU time of earlier sections.
	if load := f.announced("eu"); load != 0 {
		f.t.Errorf("eu expects a load of %v for an event in us", load)
	}
}

var announcedLoad = regexp.MustCompile(`(?m)^barrage_predictor_announced_load\S* (\S+)`)

// announced returns the highest load that a region's predictors expect from events; -1 if none responds.
func (f *fleet) announced(region string) float64 {
	f.t.Helper()
	highest := -1.0
	for _, page := range f.metrics(region, "?labelSelector=app.kubernetes.io/name=predictor") {
		if match := announcedLoad.FindStringSubmatch(page); match != nil {
			load, _ := strconv.ParseFloat(match[1], 64)
			highest = max(highest, load)
		}
	}
	return highest
}

// metrics returns a page for each selected pod. That of a silent pod is empty.
func (f *fleet) metrics(region, selector string) (pages []string) {
	f.t.Helper()
	for pod := range strings.FieldsSeq(f.read(region, fleetPods+selector, `{range .items[?(@.status.podIP)]}{.spec.nodeName},{.status.podIP} {end}`)) {
		node, ip, _ := strings.Cut(pod, ",")
		page, _ := f.fetch(node, "http://"+ip+":8090/metrics")
		pages = append(pages, page)
	}
	return pages
}

// crowds connects many clients to one region and disconnects them again. The number of
// edges must follow, and the clients must spread over the new edges.
func (f *fleet) crowds() {
	f.suspend("us", "barrage-edge", true)
	defer f.suspend("us", "barrage-edge", false)
	const people, mean = 400, 400 / maxEdges
	crowd := f.background(f.clientsOf("us", "10m") + fmt.Sprintf(" --clients %d --rate 1", people))
	f.wait("the crowd is on the old edges", func() bool { return f.connected("us") >= people })
	before := f.connections("us")
	f.scalesBy("barrage_load")
	f.step("edges come with a crowd", func() {
		f.within(2*time.Minute, "there are more edges", func() bool { return f.edges("us") == maxEdges })
	})
	f.step("the crowd spreads over them", func() {
		var now []int
		defer func() { f.t.Logf("connections of each edge: %v, then %v", before, now) }()
		f.within(3*time.Minute, "each edge has about its share", func() bool {
			f.sleep(time.Second)
			now = f.connections("us")
			// Edges tolerate 3√mean too many, which is a third in so small a crowd.
			return len(now) == maxEdges && slices.Max(now) <= mean*4/3 && slices.Min(now) >= mean/2
		})
	})
	// The clients that send messages connect now, to old and new edges, and stay when the
	// crowd leaves.
	f.clients = 30
	f.underLoad("edges go with the crowd that they came with, and one of eu is deleted", func() {
		crowd.stop()
		if r := f.report("soak.json"); r.Sent == 0 || r.Delivered != people*r.Sent || r.Moves < mean {
			f.t.Errorf("the crowd: %+v", r)
		}
		f.kubectl("eu", "", "-n", "barrage", "delete", "pod", "--wait=false", f.pod("eu", "edge"))
		f.step("fewer edges", f.shrinks)
		f.within(2*time.Minute, "they have drained", func() bool {
			const stopping = "{.items[*].metadata.deletionTimestamp}"
			return f.read("us", fleetPods, stopping)+f.read("eu", fleetPods, stopping) == ""
		})
	})
}

// connected returns the number of clients of a region.
func (f *fleet) connected(region string) (sum int) {
	f.t.Helper()
	for _, n := range f.connections(region) {
		sum += n
	}
	return sum
}

var connectionCount = regexp.MustCompile(`(?m)^barrage_edge_connections(?:\{.*\})? (\d+)$`)

// connections returns the number of clients of each edge. It queries from the pod's node, which no policy stops.
func (f *fleet) connections(region string) (counts []int) {
	f.t.Helper()
	for _, page := range f.metrics(region, ofEdge) {
		sum := 0
		for _, match := range connectionCount.FindAllStringSubmatch(page, -1) {
			n, _ := strconv.Atoi(match[1])
			sum += n
		}
		counts = append(counts, sum)
	}
	return counts
}

const (
	fewest   = 2 // the min of each cluster's edges
	maxEdges = 4 // the max after scalesBy; even, because balancers give both nodes as many clients
)

func (f *fleet) shrinks() {
	f.t.Helper()
	f.within(3*time.Minute, "us has its fewest edges", func() bool { return f.edges("us") == fewest })
}

// scalesBy patches the edges' autoscaler to use only the given metric, with ten
// connections per edge. The lab has no processor metrics, and an autoscaler with a
// missing metric never scales down. The test also cannot wait the usual five minutes.
func (f *fleet) scalesBy(metric string) {
	f.t.Helper()
	f.kubectl("us", "", "-n", "barrage", "patch", "horizontalpodautoscaler", "edge", "--type=merge", "-p", `{"spec":{"maxReplicas":`+strconv.Itoa(maxEdges)+`,
"metrics":[{"type":"External","external":{"metric":{"name":"`+metric+`","selector":{"matchLabels":{"region":"us"}}},"target":{"type":"AverageValue","averageValue":"10"}}}],
"behavior":{"scaleDown":{"stabilizationWindowSeconds":0,"policies":[{"type":"Percent","value":100,"periodSeconds":5}]}}}}`)
}

// edges returns the number of ready edges.
func (f *fleet) edges(region string) int {
	f.t.Helper()
	n, _ := strconv.Atoi(f.read(region, "/apis/apps/v1/namespaces/barrage/deployments/edge", "{.status.readyReplicas}"))
	return n
}

// suspend stops Flux from reconciling a part, which would undo changes made with kubectl.
// With false, it lets Flux continue.
func (f *fleet) suspend(region, part string, is bool) {
	f.t.Helper()
	f.kubectl(region, "", "-n", "flux-system", "patch", "kustomizations.kustomize.toolkit.fluxcd.io", part, "--field-manager=flux", "--type=merge", "-p", fmt.Sprintf(`{"spec":{"suspend":%t}}`, is))
}
