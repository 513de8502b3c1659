package observe

import (
	"fmt"
	"net/http"
	"strings"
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
		edge := startEdge(t, http.StatusOK)
		api := runningFleet(t)
		putEdge(api, "good", "")
		putEdge(api, "other", ","+c.status)
		api.Forward = func(w http.ResponseWriter, r *http.Request, pod string) {
			if pod == "good" {
				observetest.ForwardTo(w, r, edge)
				return
			}
			if c.vanishes {
				api.Delete("barrage/pods/other")
			}
			http.NotFound(w, r)
		}

		reading := readHealth(t, open(t, api))
		if (reading.Err == nil) != c.skipped || len(reading.Edges) != 1 {
			t.Errorf("%s: %d samples, %v", name, len(reading.Edges), reading.Err)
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

func TestOnlyServedRequestsCount(t *testing.T) {
	const requests = `# TYPE barrage_edge_api_requests_total counter
barrage_edge_api_requests_total{operation="POST /v1/rooms/{room}/messages",status="200"} 2
barrage_edge_api_requests_total{operation="POST /v1/rooms/{room}/messages",status="401"} 7
`
	s, err := readSample([]byte(edgePage+requests), time.Now())
	if err != nil || s.Requests != 2 {
		t.Errorf("got %v requests and the error %v, want 2", s.Requests, err)
	}
}

func TestMissingSecretIsNamed(t *testing.T) {
	const (
		pending = `,"phase":"Pending","containerStatuses":[{"state":{"waiting":{"reason":%q,"message":%q}}}]`
		event   = `{"lastTimestamp":"2026-01-02T03:04:06Z","involvedObject":{"kind":"Pod","name":"edge-a"},"message":%q}`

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
		api := runningFleet(t)
		putEdge(api, "edge-a", fmt.Sprintf(pending, c.reason, c.message))
		api.Put("barrage/events/1", fmt.Sprintf(event, c.event))

		edge := open(t, api).Status(t.Context()).Parts[2]
		if edge.NoSecret != c.missing || strings.Contains(edge.Message, want) != c.missing {
			t.Errorf("%s: got %+v, want a missing Secret: %t", name, edge, c.missing)
		}
	}
}
