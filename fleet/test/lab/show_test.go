//go:build linux

package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
)

// A show brings fans to a room that always has some regulars.
const (
	regulars = 15
	fans     = 70
	showRamp = time.Minute // in which the fans arrive, and in which they leave
	showStay = 5 * time.Minute
	// The measurement begins and ends this long before and after the start of the show.
	beforeShow = 3 * time.Minute
	afterShow  = 14 * time.Minute
	// noticeable is the wait for the first message from which a viewer counts as having waited. The room has one a second.
	noticeable = 5 * time.Second
)

// autoscalers are compared at the same time, each in a region of its own.
var autoscalers = []struct{ name, region, config string }{
	{"plain-hpa", "eu", "mode: forecast-only"},
	{"emd-arima", "us", "forecast: {method: emd-arima, ignore_shows: true}"},
	{"ensemble", "ap", ""},
}

// playsShow plays a show that the predictors know only from earlier nights, and reports how each autoscaler did.
func (f *fleet) playsShow() {
	start := time.Now().Add(beforeShow + 100*time.Second).Truncate(time.Minute)
	setups := map[string]predictorSetup{}
	var runs []*showRun
	for _, a := range autoscalers {
		setups[a.region] = predictorSetup{a.config, earlierShows(start, time.Now())}
		runs = append(runs, &showRun{name: a.name, region: a.region, audience: f.startAudience(a.region, start), lag: afterShow})
	}
	f.resetScaling(setups)
	f.sleep(time.Until(start.Add(-beforeShow)))
	for last := -beforeShow; last < afterShow; f.sleep(time.Second) {
		now := time.Since(start)
		for _, run := range runs {
			run.observe(f, now, now-last)
		}
		last = now
	}

	var report strings.Builder
	table := tabwriter.NewWriter(&report, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "AUTOSCALER\tLAG\tWAITED\tLONGEST WAIT\tPOD MINUTES\tMOST PODS")
	for _, run := range runs {
		var waits []float64
		if err := errors.Join(run.audience.wait(), json.Unmarshal([]byte(run.audience.output()), &waits)); err != nil {
			f.t.Fatalf("the audience of %s: %v", run.name, err)
		}
		longest := slices.Max(waits)
		waited := slices.DeleteFunc(waits[regulars:], func(w float64) bool { return w < noticeable.Seconds() })
		fmt.Fprintf(table, "%s\t%.0f s\t%d of %d\t%.0f s\t%.0f\t%d\n", run.name, run.lag.Seconds(), len(waited), fans, longest, run.podTime.Minutes(), run.mostPods)
		f.saveResult(run.name+".csv", "second,replicas,desired,load,predicted_load\n"+run.decisions.String())
		if longest >= showStay.Seconds() {
			f.t.Errorf("with %s, a viewer missed the whole show", run.name)
		}
	}
	_ = table.Flush() // a Builder returns no error
	f.saveResult("show.txt", report.String())
	f.t.Log("\n" + report.String())
}

// earlierShows returns a week of load up to now, with the show at the same time each night.
func earlierShows(start, now time.Time) string {
	const day = 24 * time.Hour
	ramp := func(d time.Duration) float64 { return min(max(d.Seconds()/showRamp.Seconds(), 0), 1) }
	random := rand.New(rand.NewPCG(1, 1))
	var b strings.Builder
	b.WriteString("time,connections\n")
	for at := start.Add(-7*day - time.Hour); at.Before(now); at = at.Add(time.Minute) {
		since := (at.Sub(start)%day+day)%day + time.Minute/2
		load := regulars + fans*(ramp(since)-ramp(since-showStay))
		fmt.Fprintf(&b, "%d,%.0f\n", at.Unix(), load*(1+0.02*random.NormFloat64()))
	}
	return b.String()
}

// startAudience starts the clients of one region. Their output is each viewer's wait, the regulars first.
func (f *fleet) startAudience(region string, start time.Time) *task {
	type visit struct{ From, To time.Time }
	visits := slices.Repeat([]visit{{time.Now(), start.Add(afterShow)}}, regulars)
	for i := range time.Duration(fans) {
		from := start.Add(showRamp * i / fans)
		visits = append(visits, visit{from, from.Add(showStay)})
	}
	return f.spawn("audience < "+f.jsonFile(map[string]any{
		"server": "wss://" + region + ".example.com/v1/ws", "ca": "../keys/public/ca.crt", "room": "show-" + region, "visits": visits,
		"tokens": map[string]any{"key": "../keys/tokens.pem", "issuer": "https://login.example.com", "audience": []string{"chat"}},
	}), false)
}

func (f *fleet) saveResult(name, text string) {
	f.t.Helper()
	dir := filepath.Join(f.root, "bin", "peak")
	if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600)); err != nil {
		f.t.Fatal(err)
	}
}

// A showRun has the measurements of one autoscaler.
type showRun struct {
	name, region string
	audience     *task

	lag      time.Duration // from the start of the show until its planned edges are ready; negative: they were early
	podTime  time.Duration // includes pods that are starting or stopping
	mostPods int

	lastDecision string
	decisions    strings.Builder // a line for each change of the HorizontalPodAutoscaler's status
}

// observe measures at a time since the start of the show. elapsed is the time since the last call.
func (r *showRun) observe(f *fleet, now, elapsed time.Duration) {
	var pods, stopping, ready int
	const counts = "0{.status.replicas} 0{.status.terminatingReplicas} 0{.status.readyReplicas}" // the API omits zeros
	if _, err := fmt.Sscanf(f.read(r.region, "/apis/apps/v1/namespaces/barrage/deployments/edge", counts), "%d %d %d", &pods, &stopping, &ready); err != nil {
		f.t.Fatal(err)
	}
	r.podTime += time.Duration(pods+stopping) * elapsed
	r.mostPods = max(r.mostPods, pods)
	if ready*perEdge >= regulars+fans {
		r.lag = min(r.lag, now)
	}
	if decision := f.autoscalerDecision(r.region); decision != r.lastDecision {
		r.lastDecision = decision
		fmt.Fprintf(&r.decisions, "%.0f,%s\n", now.Seconds(), decision)
		f.t.Logf("%4.0f s  %s: %s", now.Seconds(), r.name, decision)
	}
}

// autoscalerDecision returns the replicas that the controller has last found and set, and its metrics per replica.
func (f *fleet) autoscalerDecision(region string) string {
	fields := strings.Split(f.read(region, "/apis/autoscaling/v2/namespaces/barrage/horizontalpodautoscalers/edge",
		"{.status.currentReplicas},{.status.desiredReplicas}{range .status.currentMetrics[*]},{.external.current.averageValue}{end}"), ",")
	for i, field := range fields {
		fields[i] = "NaN"
		if q, err := resource.ParseQuantity(field); err == nil {
			fields[i] = fmt.Sprint(float64(q.MilliValue()) / 1000)
		}
	}
	return strings.Join(fields, ",")
}
