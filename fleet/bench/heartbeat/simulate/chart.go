package simulate

import (
	"time"

	"github.com/barrage-im/barrage/predictor/study/plot"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// Parameters of the search in the chart.
const (
	shownTimeout = 800 * time.Second
	shownSpan    = 5 * time.Hour
)

// chart shows how the rules of a report search for the interval, and their costs.
func (o *Options) chart(r *Report) (p plot.HeartbeatData) {
	p.Timeout = shownTimeout.Seconds()
	groups := []struct {
		name  string
		fits  func(Rule) bool // selects the rules of the group
		shown Rule            // the rule whose search is plotted; zero: none
	}{
		// The first of Barrage's rules follows the baseline rules in the report.
		{"Barrage", func(r Rule) bool { return r.Cap > 0 && !r.SideFlow }, r.TCP[len(baselineRules())].rule},
		{"Barrage, side flow", func(r Rule) bool { return r.SideFlow }, Rule{}},
		{"Mars", func(r Rule) bool { return r.Mars }, Rule{Mars: true}},
		{"fixed", func(r Rule) bool { return r.Every > 0 }, Rule{Every: 270 * time.Second}},
	}

	for _, g := range groups {
		var beats, unreachable []float64
		for _, l := range r.TCP {
			if g.fits(l.rule) {
				beats = append(beats, l.NATs[0].Beats)
				unreachable = append(unreachable, worstUnreachable(l.NATs))
			}
		}

		var hours, seconds []float64
		if g.shown != (Rule{}) {
			hours, seconds = o.search(g.shown)
		}

		p.Names = append(p.Names, g.name)
		p.Hours = append(p.Hours, hours)
		p.Seconds = append(p.Seconds, seconds)
		p.Beats = append(p.Beats, beats)
		p.Dark = append(p.Dark, unreachable)
	}
	return p
}

// search simulates one client. For each silence, it returns when it ended, in hours, and its length, in seconds.
func (o *Options) search(r Rule) (hours, seconds []float64) {
	n := &network{timeout: shownTimeout, rand: o.random(0)}
	rule, _ := r.connections(n, idle.TCP)
	for now := time.Duration(0); now < shownSpan; {
		s := rule.idle(now)
		now += s.total
		hours = append(hours, now.Hours())
		seconds = append(seconds, s.length.Seconds())
		rule.finishSilence(now, s)
	}
	return hours, seconds
}
