package observe

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/observe/observetest"
)

const edgePage = "# TYPE barrage_edge_published_total counter\nbarrage_edge_published_total 1\n"

func TestSamplesSkipOnlyDeadPods(t *testing.T) {
	const conditions = `"phase":"Running","conditions":[{"type":"Ready","status":%q},{"type":"ContainersReady","status":%q}]`
	for name, c := range map[string]struct {
		status            string
		vanishes, skipped bool
	}{
		"evicted":      {`"phase":"Failed","reason":"Evicted"`, false, true},
		"shut down":    {`"phase":"Succeeded"`, false, true},
		"starting":     {`"phase":"Pending"`, false, true},
		"dead machine": {fmt.Sprintf(conditions, "False", "True"), false, true},
		"deleted":      {fmt.Sprintf(conditions, "True", "True"), true, true},
		"crashing":     {fmt.Sprintf(conditions, "False", "False"), false, false},
		"silent":       {fmt.Sprintf(conditions, "True", "True"), false, false},
	} {
		var gone atomic.Bool
		samples, err := served(t, func(w http.ResponseWriter, r *http.Request) {
			switch {
			case strings.HasSuffix(r.URL.Path, "/good/portforward"):
				observetest.Forward(w, r, func(w io.Writer) { _, _ = io.WriteString(w, edgePage) })
			case strings.HasSuffix(r.URL.Path, "/portforward"):
				gone.Store(c.vanishes)
				http.NotFound(w, r)
			default:
				items := `{"metadata":{"name":"good","uid":"1"},"status":{"podIP":"10.0.0.1"}}`
				if !gone.Load() {
					items += `,{"metadata":{"name":"other","uid":"2"},"status":{"podIP":"10.0.0.2",` + c.status + `}}`
				}
				w.Header().Set("Content-Type", "application/json")
				fmt.Fprintf(w, `{"kind":"PodList","apiVersion":"v1","items":[%s]}`, items)
			}
		}).Samples(t.Context(), 8090)
		if (err == nil) != c.skipped || len(samples) != 1 {
			t.Errorf("%s: %d samples, %v", name, len(samples), err)
		}
	}
}

func TestEdgeWithoutCoreIsDisconnected(t *testing.T) {
	for gauge, want := range map[string]bool{"connected 1": false, "connected 0": true, "useless 0": false, "useless 1": true} {
		s, err := readSample(fmt.Appendf(nil, "%s# TYPE barrage_edge_core_%s gauge\nbarrage_edge_core_%s\n", edgePage, strings.Fields(gauge)[0], gauge), time.Now())
		if err != nil || s.Disconnected != want {
			t.Errorf("%s: %+v, %v", gauge, s, err)
		}
	}
}

func TestDrainedEdgeIsRead(t *testing.T) {
	s, err := readSample([]byte(edgePage+"# TYPE barrage_edge_region_left gauge\nbarrage_edge_region_left 1\n"), time.Now())
	if err != nil || !s.Drained {
		t.Errorf("got %+v and the error %v, want a drained edge", s, err)
	}
}

func TestMissingSecretIsNamed(t *testing.T) {
	const (
		pod = `{"apiVersion":"v1","kind":"PodList","items":[{"metadata":{"name":"edge-a"},` +
			`"status":{"phase":"Pending","containerStatuses":[{"state":{"waiting":{"reason":%q,"message":%q}}}]}}]}`
		event = `{"apiVersion":"v1","kind":"EventList","items":[{"lastTimestamp":"2026-01-02T03:04:06Z","involvedObject":{"name":"edge-a"},"message":%q}]}`

		notMounted = `MountVolume.SetUp failed for volume "hook" : secret "hook" not found`
		want       = "edge-a needs the Secret hook, which does not exist; run barrage fleet bootstrap"
	)

	for name, c := range map[string]struct {
		reason, message, event string
		missing                bool
	}{
		"in a variable":       {"CreateContainerConfigError", `secret "hook" not found`, "", true},
		"in a volume":         {"ContainerCreating", "", notMounted, true},
		"it has been created": {"ImagePullBackOff", "no such image", notMounted, false},
		"a ConfigMap":         {"CreateContainerConfigError", `configmap "hook" not found`, "", false},
	} {
		cluster := responses()
		cluster["/api/v1/namespaces/barrage/pods"] = fmt.Sprintf(pod, c.reason, c.message)
		cluster["/api/v1/namespaces/barrage/events"] = fmt.Sprintf(event, c.event)

		edge := api(t, cluster, 0).Status(t.Context()).Parts[2]
		if edge.NoSecret != c.missing || strings.Contains(edge.Message, want) != c.missing {
			t.Errorf("%s: got %+v, want a missing Secret: %t", name, edge, c.missing)
		}
	}
}
