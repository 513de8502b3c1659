package cmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barrage-im/barrage/predictor/study/plot"
	"github.com/barrage-im/barrage/predictor/study/sim"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
	"github.com/barrage-im/barrage/protocol/ops/human"
)

type simulateOptions struct {
	Source   sourceOptions `yaml:",inline"`
	Events   eventOptions  `yaml:",inline"`
	Test     int           `yaml:"test" help:"number of samples at the end of the series that are replayed; 0: a quarter of the series"`
	Startup  []string      `yaml:"startup" help:"time from the scaling decision until a pod is ready; one or more; --plot uses only the first default"`
	Drain    time.Duration `yaml:"drain" help:"how long a removed pod still runs and costs"`
	Min      int           `yaml:"min" help:"minimum number of pods"`
	Capacity float64       `yaml:"capacity" help:"load that one pod can handle; 0: chosen so that 50 pods cover the load 99 % of the time"`
	Target   float64       `yaml:"target" help:"target utilisation of the plotted autoscalers"`
	Violated []string      `yaml:"violated" help:"compare costs at these percentages of minutes with too few pods"`
	Told     []string      `yaml:"told" help:"also replay an HPA that gets the forecast of this method as a metric: ensemble, emd-arima"`
	Plot     string        `yaml:"plot" value:"FILE" help:"file for a plot of replicas and load, and of the cost at each share of minutes with too few pods (.svg or .png)"`

	ShowTimezone string `yaml:"show_timezone" help:"time zone whose clock changes regular shows follow, like the service's timezone; empty: that of --timezone"`

	levels   []float64
	startups []time.Duration
}

// Validate checks the options that do not depend on the series.
func (o *simulateOptions) Validate() error {
	const tick = sim.TickSeconds * time.Second
	switch {
	case o.Test < 0:
		return fmt.Errorf("test %d: use 0 or more", o.Test)
	case o.Drain < 0 || o.Drain > time.Hour || o.Drain%tick != 0:
		return fmt.Errorf("drain %v: use a multiple of %v, an hour at most", o.Drain, tick)
	case o.Min < 1 || o.Min > maxPods:
		return fmt.Errorf("min %d: use 1 to %d", o.Min, maxPods)
	case !(o.Capacity >= 0) || math.IsInf(o.Capacity, 0):
		return fmt.Errorf("capacity %v: use the load of one pod, or 0", o.Capacity)
	case !(o.Target > 0 && o.Target <= 1):
		return fmt.Errorf("target %v: use more than 0, 1 at most", o.Target)
	case len(o.Violated) == 0:
		return errors.New("violated: give one level or more, in percent")
	}
	o.levels, o.startups = nil, nil
	for _, text := range o.Startup {
		d, err := time.ParseDuration(text)
		if err != nil || d < tick || d > time.Hour || d%tick != 0 {
			return fmt.Errorf("startup %.40q: use a multiple of %v, such as 90s; an hour at most", text, tick)
		}
		o.startups = append(o.startups, d)
	}
	for _, text := range o.Violated {
		v, err := strconv.ParseFloat(text, 64)
		if err != nil || !(v > 0 && v < 100) {
			return fmt.Errorf("violated %.40q: use percent, more than 0", text)
		}
		o.levels = append(o.levels, v)
	}
	_, err := loadZone(o.ShowTimezone)
	return errors.Join(err, o.Source.Validate(), plot.CheckName(o.Plot), checkForecastMethods(o.Told))
}

const maxPods = 100_000

// Target utilisations for the frontier of an autoscaler.
func hpaTargets() []float64 { return []float64{.4, .5, .6, .65, .7, .75, .8, .85, .9, .95} }

func defaultSimulate() simulateOptions {
	return simulateOptions{
		Source: defaultSource(), Startup: []string{"90s", "300s"}, Drain: 120 * time.Second, Min: 2, Target: 0.7,
		Violated: []string{"1", "0.5", "0.1"},
	}
}

func simulateTool(ctx context.Context, c *cli.Call, o *simulateOptions) error {
	names, err := o.Source.names(c)
	if err != nil {
		return err
	}
	if err := o.Events.read(c); err != nil {
		return err
	}
	if o.Plot != "" && !c.Given("startup") && slices.Equal(o.Startup, defaultSimulate().Startup) {
		o.startups = o.startups[:1]
	}
	if len(names)*len(o.startups) > 1 && o.Plot != "" {
		return ops.Usagef("a plot needs exactly one series and one start-up time: give one file and one --startup")
	}
	var all []*simulation
	for _, name := range names {
		list, err := o.simulate(ctx, c, name)
		if err != nil {
			return err
		}
		all = append(all, list...)
	}
	if c.JSON {
		return ops.WriteJSON(c.Out, all)
	}
	return printOverheads(c.Out, all)
}

// simulate replays one series with each of the start-up times.
func (o *simulateOptions) simulate(ctx context.Context, c *cli.Call, name string) (list []*simulation, err error) {
	y, err := o.Source.read(ctx, c, name, &o.Events)
	if err != nil {
		return nil, err
	}
	if n := trimMissing(&y); n > 0 {
		_, _ = fmt.Fprintf(c.Err, "%s: %d missing samples at the start or end are not replayed\n", name, n)
	}
	if n := fill(y.Values); n > 0 {
		_, _ = fmt.Fprintf(c.Err, "%s: %d missing samples were interpolated\n", name, n)
	}
	test := cmp.Or(o.Test, len(y.Values)/testShare)
	if step := replayStep(y.Step); step != y.Step {
		_, _ = fmt.Fprintf(c.Err, "%s: resampled from steps of %v to %v\n", name, y.Step, step)
		test = int(math.Ceil(float64(test) * float64(y.Step) / float64(step)))
		y = resample(y, step)
	}
	seasons, err := o.Source.seasons(y.Step, len(y.Values)-test)
	if err != nil {
		return nil, err
	}
	trace, err := sim.NewTrace(traceName(name), y.Values, int(y.Step/time.Second), test, seasons)
	if err != nil {
		return nil, err
	}
	trace.Start = y.Start
	zone := cmp.Or(o.ShowTimezone, o.Source.Table.Zone)
	if zone == "" && strings.HasPrefix(name, madePrefix) {
		zone = sim.MadeZone
	}
	if trace.Zone, err = loadZone(zone); err != nil {
		return nil, err
	}
	o.Events.known(c, y, 0) // for its warning
	for _, startup := range o.startups {
		c.Progressf("%s: replaying with a start-up time of %s", name, human.Duration(startup))
		r, err := o.replay(trace, startup)
		c.Progressf("")
		if err != nil {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
		r.Series = name
		list = append(list, r)
		if o.Plot != "" {
			if err := plotSimulation(o.Plot, y, trace, r); err != nil {
				return nil, err
			}
		}
		if !c.JSON {
			if err := r.print(c.Out); err != nil {
				return nil, err
			}
		}
	}
	return list, nil
}

// traceName returns the name of a trace, which is the seed for the noise of its ticks. It
// has no folder and no .csv, so a public trace gets the same noise as in the tests.
func traceName(file string) string {
	return strings.TrimSuffix(base(file), ".csv")
}

// fill interpolates missing samples linearly, and returns their number. The first and the last sample must exist.
func fill(y []float64) (n int) {
	last := -1
	for i, v := range y {
		if math.IsNaN(v) {
			n++
			continue
		}
		for k := last + 1; k < i; k++ {
			y[k] = y[last] + (v-y[last])*float64(k-last)/float64(i-last)
		}
		last = i
	}
	return n
}

// simulation is what -o json prints.
type simulation struct {
	Series   string           `json:"series"`
	Capacity float64          `json:"capacity_per_pod"`
	Startup  float64          `json:"startup_s"`
	Oracle   sim.OracleResult `json:"oracle"`
	Policies []policyResult   `json:"policies"`
	Levels   []levelResult    `json:"cost_over_oracle_at_violated_minutes"`
	settings sim.Settings
}

type policyResult struct {
	Name     string       `json:"name"`
	Frontier sim.Frontier `json:"frontier"`
	Plotted  sim.Result   `json:"plotted"`
	ready    []int
}

type levelResult struct {
	Violated float64    `json:"violated_percent"`
	Costs    []*float64 `json:"costs"` // by policy; null if no setting reaches the level
	// Overhead is the additional cost of the predictor compared with the oracle, divided
	// by that of the HPA. Overheads has the same for the policies after it.
	Overhead  *float64   `json:"overhead_to_hpa,omitempty"`
	Overheads []*float64 `json:"further_overheads_to_hpa,omitempty"`
}

// bar is the percentage of minutes with too few pods at which policies are compared
// first. If the HPA does not reach it, its lowest percentage is used.
const bar = 0.5

// compared returns the requested levels, and the lowest level that the HPA reaches if it
// does not reach the bar.
func compared(levels []float64, hpa sim.Frontier) []float64 {
	lowest := math.Inf(1)
	for _, r := range hpa {
		lowest = min(lowest, r.ViolationPct)
	}
	if lowest > bar && !slices.Contains(levels, lowest) {
		levels = append(slices.Clone(levels), lowest)
	}
	return levels
}

func (o *simulateOptions) replay(t *sim.Trace, startup time.Duration) (*simulation, error) {
	c := cmp.Or(o.Capacity, t.Capacity())
	if !(c > 0) {
		return nil, errors.New("the test has no load, so the capacity of a pod must be given with --capacity")
	}
	s := sim.Settings{StartupSeconds: int(startup / time.Second), DrainSeconds: int(o.Drain / time.Second), Min: o.Min}
	r := &simulation{Capacity: c, Startup: startup.Seconds(), Oracle: sim.Oracle(t, c, s, 1), settings: s}
	hpa := func(target float64) sim.Policy { return sim.Reactive(sim.NewHPA(target*c, o.Min)) }
	plotted := sim.ReplayAll(t, c, s, hpa(o.Target))[0]
	reactive := policyResult{Name: "hpa", Frontier: sim.Sweep(t, c, s, hpaTargets(), hpa), Plotted: plotted.Score(t, c), ready: plotted.Ready}
	own, err := o.own(t, c, s)
	if err != nil {
		return nil, err
	}
	r.Policies = []policyResult{reactive, own}
	for _, method := range o.Told {
		p, err := o.hpaWithForecast(t, method, c, s)
		if err != nil {
			return nil, err
		}
		r.Policies = append(r.Policies, p)
	}
	for _, pct := range compared(o.levels, reactive.Frontier) {
		level := levelResult{Violated: pct}
		for _, p := range r.Policies {
			var cost *float64
			if v, ok := p.Frontier.CostAt(pct); ok {
				cost = &v
			}
			level.Costs = append(level.Costs, cost)
		}
		for i, cost := range level.Costs[1:] {
			var over *float64
			if hpa := level.Costs[0]; hpa != nil && cost != nil && *hpa > 1 {
				over = new((*cost - 1) / (*hpa - 1))
			}
			if i == 0 {
				level.Overhead = over
			} else {
				level.Overheads = append(level.Overheads, over)
			}
		}
		r.Levels = append(r.Levels, level)
	}
	return r, nil
}
