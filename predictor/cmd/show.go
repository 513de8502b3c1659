package cmd

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/predictor"
	"github.com/barrage-im/barrage/predictor/hpa"
	"github.com/barrage-im/barrage/predictor/study/plot"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// The show that simulate replays without a file is one evening of made:shows. Times are in minutes.
const (
	showNights = 7                         // in the history
	showStart  = (showNights*24 + 19) * 60 // 20:00 in sim.MadeZone
	showBefore = 10                        // reported before the start
	showAfter  = 20                        // and after it
	showWarmUp = 30                        // replayed first, so that each autoscaler has settled
	showPerPod = 4000                      // clients

	showPlot     = "barrage-show.svg"
	ticksAMinute = 60 / sim.TickSeconds
)

// A showReport is what simulate prints without a file.
type showReport struct {
	Capacity    float64      `json:"capacity_per_pod"`
	Startup     float64      `json:"startup_s"`
	Autoscalers []showResult `json:"autoscalers"`

	start time.Time
	load  []float64 // by tick
}

type showResult struct {
	Name       string  `json:"name"`
	Lag        int     `json:"lag_s"`          // time with more clients than capacity
	Waited     int     `json:"clients_waited"` // the most at one time
	PodMinutes float64 `json:"pod_minutes"`    // including pods that start or drain

	capacity []float64 // by tick
}

func showTool(c *cli.Call, o *simulateOptions) error {
	unused := []string{"test", "pods", "noise", "violated", "told", "show-timezone", "events", "region"}
	for _, f := range config.Flags(&o.Source) {
		unused = append(unused, f.Name)
	}
	c.Ignoref(unused, "without a file")
	if len(o.startups) > 1 {
		return ops.Usagef("the show is replayed with one start-up time: give one --startup")
	}

	c.Progressf("learning from %d nights", showNights)
	r, err := o.replayShow(o.startups[0])
	c.Progressf("")
	if err != nil {
		return err
	}

	if err := r.plot(o.Plot); err != nil {
		return err
	}
	if c.JSON {
		return ops.WriteJSON(c.Out, r)
	}
	return r.print(c.Out, o)
}

// showTrace returns the history and the evening, in the time zone of the audience.
func showTrace() (*sim.Trace, error) {
	y, err := makeLoad("shows")
	if err != nil {
		return nil, err
	}
	zone, err := loadZone(sim.MadeZone)
	if err != nil {
		return nil, err
	}

	t, err := sim.NewTrace("show", y.Values[:showStart+showAfter], 60, showWarmUp+showBefore+showAfter, nil, 0)
	if err != nil {
		return nil, err
	}
	t.Start = y.Start.In(zone)
	return t, nil
}

func (o *simulateOptions) replayShow(startup time.Duration) (*showReport, error) {
	t, err := showTrace()
	if err != nil {
		return nil, err
	}

	perPod := cmp.Or(o.Capacity, showPerPod)
	s := o.settings(startup)
	policies := []sim.Policy{sim.Reactive(s.Rules(), o.Target*perPod)}
	for _, f := range []predictor.Forecast{{Method: predictor.EMDARIMA, IgnoreShows: true}, predictor.Default().Forecast} {
		p, err := servicePolicy(t, f, perPod, s)
		if err != nil {
			return nil, err
		}
		policies = append(policies, p)
	}

	const first = showWarmUp * ticksAMinute
	r := &showReport{Capacity: perPod, Startup: startup.Seconds(), start: t.Start.Add((showStart - showBefore) * time.Minute), load: t.Load[t.First+first:]}
	replays := sim.ReplayAll(t, perPod, s, policies...)
	for i, name := range []string{"Plain HPA", "EMD-ARIMA alone", "Default ensemble"} {
		r.add(name, replays[i].Ready[first:], replays[i].Billed[first:])
	}
	return r, nil
}

// servicePolicy replays the service's own engine next to the HPA.
func servicePolicy(t *sim.Trace, f predictor.Forecast, perPod float64, s sim.Settings) (sim.Policy, error) {
	cfg := predictor.Default()
	cfg.Forecast = f
	cfg.Plan.PerPod = perPod
	cfg.Plan.Lead = time.Duration(s.StartupSeconds) * time.Second
	cfg.Plan.Drain = time.Duration(s.DrainSeconds) * time.Second
	cfg.Horizon = max(cfg.Horizon, cfg.Plan.Lead+cfg.Step)
	replay, err := predictor.NewReplay(cfg, t.Start, t.History)
	if err != nil {
		return nil, err
	}

	return sim.Predictive(s.Rules(), perPod, func(v sim.View) int {
		if v.Tick == 0 { // its load is the end of the history
			return 0
		}
		return sim.Pods(replay.Tick(v.Load, v.Ready), perPod)
	}), nil
}

// add scores the pods that an autoscaler had in each tick.
func (r *showReport) add(name string, ready, billed []int) {
	a := showResult{Name: name}
	for i, load := range r.load {
		capacity := float64(ready[i]) * r.Capacity
		a.capacity = append(a.capacity, capacity)
		a.PodMinutes += float64(billed[i]) / ticksAMinute
		if load > capacity {
			a.Lag += sim.TickSeconds
			a.Waited = max(a.Waited, int(math.Ceil(load-capacity)))
		}
	}
	r.Autoscalers = append(r.Autoscalers, a)
}

func (r *showReport) print(w io.Writer, o *simulateOptions) error {
	_, _ = fmt.Fprintf(w, "The half hour around a generated nightly show. It is not announced: the predictors have seen %d nights.\n", showNights)
	_, _ = fmt.Fprintf(w, "A pod serves %g clients and starts in %.0f s. The plain HPA aims at %.0f %% utilisation.\n\n", r.Capacity, r.Startup, 100*o.Target)
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprint(out, "autoscaler\tlag\tclients who waited\tpod minutes\t\n")
	for _, a := range r.Autoscalers {
		_, _ = fmt.Fprintf(out, "%s\t%d s\t%d\t%.0f\t\n", a.Name, a.Lag, a.Waited, a.PodMinutes)
	}
	_, _ = fmt.Fprintf(out, "\nThe plot is in %s. To replay your own load, give a file.\n", o.Plot)
	return out.Flush()
}

func (r *showReport) plot(file string) error {
	thousands := func(y []float64) (scaled []float64) {
		for _, v := range y {
			scaled = append(scaled, v/1000)
		}
		return scaled
	}
	d := plot.ShowData{Start: r.start, Step: hpa.Period, Unit: "1,000 clients", Load: thousands(r.load)}
	for _, a := range r.Autoscalers {
		d.Titles = append(d.Titles, fmt.Sprintf("%s: lag %d s, %d clients waited, %.0f pod minutes", a.Name, a.Lag, a.Waited, a.PodMinutes))
		d.Capacity = append(d.Capacity, thousands(a.capacity))
	}
	return plot.Show(file, d)
}
