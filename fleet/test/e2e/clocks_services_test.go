package e2e

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// wrongFor gives one process a wrong clock, keeps checking that it works, and then corrects the
// clock.
func wrongFor(t *testing.T, p *rig.Process, w wrongClock, works func()) {
	t.Helper()
	began := time.Now()
	mustSetClock(t, p, w.ahead)
	if w.permanent {
		works()
		p.Stop(10 * time.Second)
		p.Start(t)
		if err := setClock(p, w.ahead); err != nil {
			t.Fatal(err)
		}
		rig.WaitReady(t, p)
		mustSetClock(t, p, w.ahead)
	}
	for from := time.Now(); time.Since(from) < 2*time.Second; time.Sleep(100 * time.Millisecond) { // real processes, real time
		if w.drift != 0 {
			mustSetClock(t, p, time.Duration(w.drift*float64(time.Since(from))))
		}
		works()
	}
	mustSetClock(t, p, 0)
	works()
	t.Logf("%s: %v", w, time.Since(began).Round(time.Millisecond))
}

// officeWithClocks starts a federation process of the cluster and gives it wrong clocks:
// it serves operators and clients as before.
func officeWithClocks(t *testing.T, c *rig.Cluster, wrong []wrongClock) {
	t.Helper()
	office, api := rig.StartFederation(t, "federation", c.Addresses, c.FederationDir, c.PublicKeyFile)
	pass := c.Sign(t, "olga", token.Claims{Admin: "operator", RegisteredClaims: jwt.RegisteredClaims{IssuedAt: jwt.NewNumericDate(time.Now())}})
	request := func(method, path, body string, to any) {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
		defer cancel()
		var header []string
		if path != "/v1/endpoints" {
			header = []string{"Authorization", "Bearer " + pass}
		}
		a, err := rig.Send(ctx, method, "http://"+api+path, body, header...)
		if err != nil || a.Status != http.StatusOK {
			t.Fatalf("%s %s: %d, %v: %s", method, path, a.Status, err, a.Body)
		}
		if to == nil {
			return
		}
		if err := json.Unmarshal([]byte(a.Body), to); err != nil {
			t.Fatalf("%s %s: %v: %s", method, path, err, a.Body)
		}
	}
	endpoints := func() []string {
		t.Helper()
		var known struct{ Endpoints []string }
		request(http.MethodGet, "/v1/endpoints", "", &known)
		slices.Sort(known.Endpoints)
		return known.Endpoints
	}
	before, changes := endpoints(), 0
	works := func() {
		t.Helper()
		if now := endpoints(); !slices.Equal(now, before) {
			t.Errorf("clients get the endpoints %v; before, they got %v", now, before)
		}
		var all struct {
			Problem string
			Regions []struct{ Name string }
		}
		request(http.MethodGet, "/v1/regions", "", &all)
		if all.Problem != "" || len(all.Regions) != 1 {
			t.Fatalf("the regions are %+v", all)
		}
		changes++
		var changed struct{ Reason string }
		reason := fmt.Sprint("change ", changes)
		request(http.MethodPost, "/v1/regions/"+all.Regions[0].Name+"/return", fmt.Sprintf(`{"reason":%q}`, reason), &changed)
		if changed.Reason != reason {
			t.Errorf("%s: the region's reason is %q", reason, changed.Reason)
		}
		request(http.MethodGet, "/", "", nil) // the console
	}
	for _, w := range wrong {
		w.who = office.Name
		wrongFor(t, office, w, works)
		if failed := metric(t, office, `barrage_federation_looks_total{outcome="failed"}`); failed != 0 {
			t.Errorf("%s: %v readings of the cluster's status failed", w, failed)
		}
	}
	office.Stop(10 * time.Second)
}

// A predictor with a wrong clock keeps forecasting, even after a restart, because it uses the
// edges' time. TestFullPredictorClocks runs all cases.
func TestPredictorClocks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	p, _ := startPredictorClocks(t)
	predictorWithClocks(t, p, []wrongClock{{ahead: -time.Hour}, {ahead: 25 * time.Hour, permanent: true}})
}

func TestFullPredictorClocks(t *testing.T) {
	need.Tier(t, need.Full)
	p, keda := startPredictorClocks(t)
	predictorWithClocks(t, p, allWrong())
	linkOutlivesClocks(t, p, keda)
}

// linkOutlivesClocks sets a predictor's clock back just before it pings an idle connection from
// KEDA. By the wall clock, the reply is then older than the ping.
func linkOutlivesClocks(t *testing.T, p *rig.Process, keda string) {
	t.Helper()
	const quiet, wait = time.Minute, 10 * time.Second // predictor/keda: silence
	conn, err := grpc.NewClient(keda, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), quiet+wait+10*time.Second)
	defer cancel()
	request := func() {
		t.Helper()
		// It has no such service, and says so.
		if _, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}, grpc.WaitForReady(true)); status.Code(err) != codes.Unimplemented {
			t.Fatal(err)
		}
	}
	request()
	began := time.Now()
	time.Sleep(5 * time.Second) // real processes, real time
	request()
	time.Sleep(time.Until(began.Add(quiet + 2*time.Second)))
	mustSetClock(t, p, -time.Hour)
	if conn.WaitForStateChange(ctx, connectivity.Ready) {
		t.Errorf("KEDA's connection ended after %v: it is %s", time.Since(began), conn.GetState())
	}
	mustSetClock(t, p, 0)
}

const predictedLoad = 4200 // of the one edge

func startPredictorClocks(t *testing.T) (p *rig.Process, keda string) {
	t.Helper()
	needClocks(t)
	edge := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, "barrage_edge_connections", predictedLoad)
	}))
	t.Cleanup(edge.Close)
	ops, keda := rig.FreeAddress(t), rig.FreeAddress(t)
	p = rig.NewProcess(t, "predictor", rig.Binary(t), ops, "predictor", "--ops-listen", ops, "--keda-listen", keda, "--mode=publish",
		"--state", filepath.Join(t.TempDir(), "state"), "--state-every=1s", "--step=1s", "--tick=1s", "--horizon=10s", "--history=1m",
		"--plan-lead=3s", "--demand-edges", edge.URL)
	p.Start(t)
	await.True(t, "the predictor has samples", func() bool {
		return p.Get(t.Context(), "/metrics", io.Discard) == nil && metric(t, p, "barrage_predictor_samples_total") >= 8
	})
	return p, keda
}

// predictorWithClocks gives a predictor wrong clocks. The value that it reports to autoscalers must be
// at least the load and not much more, and it must not lose any sample.
func predictorWithClocks(t *testing.T, p *rig.Process, wrong []wrongClock) {
	t.Helper()
	for _, w := range wrong {
		w.who = p.Name
		had := metric(t, p, "barrage_predictor_samples_total")
		age := 0.0
		wrongFor(t, p, w, func() {
			t.Helper()
			registered := func() bool { return strings.Contains(page(t, p, "/metrics"), "barrage_predictor_sample_age_seconds") }
			await.True(t, "its metrics are registered", registered) // a missing one would be read as 0
			// Its listener is up a moment before it has read its history.
			age = metric(t, p, "barrage_predictor_sample_age_seconds")
			if math.IsInf(age, 1) {
				return
			}
			if reported := metric(t, p, "barrage_predictor_published_load"); reported < predictedLoad || reported > 2*predictedLoad || age < -1 || age > 20 {
				t.Fatalf("%s: it reports %v at a load of %v, from a sample that is %v s old", w, reported, predictedLoad, age)
			}
		})
		if math.IsInf(age, 1) {
			t.Errorf("%s: it has no sample", w)
		}
		if kept := metric(t, p, "barrage_predictor_history_samples"); w.permanent && kept < min(had, 40) {
			t.Errorf("%s: it had %v samples, and has only %v after the restart", w, had, kept)
		}
	}
}
