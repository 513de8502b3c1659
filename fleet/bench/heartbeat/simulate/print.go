package simulate

import (
	"fmt"
	"io"
	"text/tabwriter"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/human"
)

// Print writes the report as tables.
func (r *Report) Print(w io.Writer) error {
	out := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprint(out, "TCP\tbeats\tunreachable, %\t\t\t\tdisconnects\tconverged after\tbeats\t\n\tper hour\t")
	for _, n := range NATs() {
		_, _ = fmt.Fprintf(out, "%v\t", n)
	}
	_, _ = fmt.Fprintln(out, "per day\tmedian, p90\tmedian, p90\t")
	for _, l := range r.TCP {
		l.print(out)
	}

	_, _ = fmt.Fprint(out, "\t\t\t\t\t\t\t\t\t\nQUIC\tbeats\tunreachable\t\t\t\tforgotten\tconverged after\tbeats\t\n")
	for _, l := range r.QUIC {
		l.print(out)
	}
	if err := out.Flush(); err != nil {
		return err
	}

	for _, f := range r.Floors {
		_, _ = fmt.Fprintf(w, "\nTCP with a floor of %v s, unless a row says otherwise\n\n", f.Floor.Seconds())
		out = tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
		for _, b := range f.Bars {
			b.print(out)
		}
		if err := out.Flush(); err != nil {
			return err
		}
	}

	return printAudiences(w, r.Audiences)
}

func (l Line) print(w io.Writer) {
	a := l.NATs[0]
	_, _ = fmt.Fprintf(w, "%s\t%.1f\t", l.Rule, a.Beats)
	for i := range NATs() {
		if i < len(l.NATs) {
			_, _ = fmt.Fprintf(w, "%.3f\t", 100*l.NATs[i].Dark)
		} else {
			_, _ = fmt.Fprint(w, "\t")
		}
	}

	_, _ = fmt.Fprintf(w, "%.1f\t", a.Deaths+a.Revived)
	if a.Right < minConverged {
		_, _ = fmt.Fprintf(w, "never: %.0f %%\t\t\n", 100*(1-a.Right))
		return
	}
	_, _ = fmt.Fprintf(w, "%s, %s\t%d, %d\t\n", human.Duration(a.RightAfter[0].Round(time.Minute)), human.Duration(a.RightAfter[1].Round(time.Minute)), a.RightBeats[0], a.RightBeats[1])
}

// minConverged is the share of clients that must have found the interval for the quantiles to be
// meaningful.
const minConverged = 0.9

func (b Bar) print(w io.Writer) {
	limit := "at most"
	verdict := "met"
	if b.IsMin {
		limit = "at least"
	}
	if !b.Met() {
		verdict = "MISSED"
	}
	_, _ = fmt.Fprintf(w, "%s\t%.3g %s\t%s %g\t%s\n", b.Name, b.Got, b.Unit, limit, b.Limit, verdict)
}
