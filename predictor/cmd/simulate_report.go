package cmd

import (
	"fmt"
	"io"
	"math"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/predictor/series"
	"github.com/barrage-im/barrage/predictor/study/plot"
	"github.com/barrage-im/barrage/predictor/study/sim"
)

// print writes the table of costs. In Policies and Costs, index 0 is the plain HPA, 1 is the predictor,
// and the rest are the methods of --told.
func (r *simulation) print(w io.Writer) error {
	_, _ = fmt.Fprintf(w, "%s: a pod handles a load of %.4g and starts in %.0f s; the cheapest plan that always has enough pods, computed from the known load, needs %.1f pod hours\n\n", r.Series, r.Capacity, r.Startup, r.Oracle.BilledPodHours)
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprint(out, "minutes with too few pods\t")
	for i, p := range r.Policies {
		_, _ = fmt.Fprintf(out, "%s\t", p.Name)
		if i > 0 {
			_, _ = fmt.Fprint(out, "overhead / hpa's\t")
		}
	}
	_, _ = fmt.Fprintln(out)

	for _, l := range r.Levels {
		_, _ = fmt.Fprintf(out, "%g %%\t%s\t%s\t%s\t", l.Violated, optional(l.Costs[0]), optional(l.Costs[1]), optional(l.Overhead))
		for i, over := range l.Overheads {
			_, _ = fmt.Fprintf(out, "%s\t%s\t", optional(l.Costs[2+i]), optional(over))
		}
		_, _ = fmt.Fprintln(out)
	}

	if err := out.Flush(); err != nil {
		return err
	}
	return r.printShortages(w)
}

// printShortages shows how much load was not served. The table of costs only counts the minutes with a shortage.
func (r *simulation) printShortages(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprint(out, "\nwith its usual setting\tcost\tminutes short\tload not served\tin the worst tick\tcheapest equal hpa\toverhead ratio\t\n")
	for _, p := range r.Policies {
		s := p.Plotted
		_, _ = fmt.Fprintf(out, "%s\t%.3f\t%.2f %%\t%.3f %%\t%.0f %%\t", p.Name, s.CostVsOracle, s.ViolationPct, 100*s.Overload, 100*s.Deepest)
		if m := p.Matched; m != nil {
			_, _ = fmt.Fprintf(out, "%.3f at %.2f %%\t%s\t\n", m.Cost, m.Violated, optional(m.Overhead))
		} else {
			_, _ = fmt.Fprint(out, "\t\t\n")
		}
	}
	_, _ = fmt.Fprintln(out)
	return out.Flush()
}

// printOverheads prints the means over several replays, for each start-up time.
func printOverheads(w io.Writer, all []*simulation) error {
	_, err := fmt.Fprintln(w, "Costs are pod hours divided by those of the cheapest plan; – means that no setting of the policy reaches this level.")

	logSums, counts := map[float64]float64{}, map[float64]float64{}
	var order []float64
	for _, r := range all {
		over := r.headline()
		if over == nil || *over <= 0 {
			continue
		}
		if counts[r.Startup] == 0 {
			order = append(order, r.Startup)
		}
		logSums[r.Startup] += math.Log(*over)
		counts[r.Startup]++
	}

	for _, startup := range order {
		if counts[startup] > 1 {
			_, _ = fmt.Fprintf(w, "pods start in %.0f s: overhead with the usual setting / the cheapest equal hpa's, geometric mean over %.0f series: %.3f\n", startup, counts[startup], math.Exp(logSums[startup]/counts[startup]))
		}
	}
	return err
}

// headline returns the overhead of the predictor with its default setting.
func (r *simulation) headline() *float64 { return r.Policies[1].Matched.Overhead }

func optional(v *float64) string {
	if v == nil {
		return "–"
	}
	return fmt.Sprintf("%.3f", *v)
}

func plotSimulation(file string, y series.Series, t *sim.Trace, r *simulation) error {
	const tick = sim.TickSeconds * time.Second
	d := plot.ReplicaData{
		Title: fmt.Sprintf("%s: pods that start in %.0f s", displayName(r.Series), r.Startup),
		Start: y.At(len(t.History)), Step: tick,
	}
	for _, v := range t.Load[t.First:] {
		d.Need = append(d.Need, v/r.Capacity)
	}

	for _, p := range r.Policies {
		d.Names = append(d.Names, p.Name)
		ready := make([]float64, len(p.ready))
		for i, n := range p.ready {
			ready[i] = float64(n)
		}
		d.Ready = append(d.Ready, ready)

		var f []plot.Point
		for _, q := range p.Frontier {
			f = append(f, plot.Point{Cost: q.CostVsOracle, Violated: q.ViolationPct})
		}
		d.Frontiers = append(d.Frontiers, f)
	}
	return plot.Replicas(file, d)
}
