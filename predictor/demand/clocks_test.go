package demand

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

func TestClockOffsetComesFromResponses(t *testing.T) {
	for name, c := range map[string]struct {
		ahead []time.Duration // of each edge
		date  string          // a Date header to send instead, if not empty; "-": no header
		want  time.Duration
		none  bool
	}{
		"one":               {ahead: []time.Duration{time.Hour}, want: time.Hour},
		"most":              {ahead: []time.Duration{-25 * time.Hour, 0, 0}},
		"no date":           {ahead: []time.Duration{0}, date: "-"},
		"no date to read":   {ahead: []time.Duration{0}, date: "noon"},
		"an impossible day": {ahead: []time.Duration{0}, date: "Fri, 31 Dec 9999 23:59:59 GMT", none: true},
	} {
		t.Run(name, func(t *testing.T) {
			var cfg Config
			for _, ahead := range c.ahead {
				edge := serving(t, func(w http.ResponseWriter, _ *http.Request) {
					switch c.date {
					case "":
						w.Header().Set("Date", time.Now().Add(ahead).UTC().Format(http.TimeFormat))
					case "-":
						w.Header()["Date"] = nil
					default:
						w.Header().Set("Date", c.date)
					}
					fmt.Fprintln(w, Metric, 1)
				})
				cfg.Edges = append(cfg.Edges, edge.URL)
			}
			source := open(t, cfg)
			if _, known := source.Ahead(); known {
				t.Error("nobody was asked, and the time is known")
			}
			begun := time.Now()
			if _, err := source.Now(t.Context(), begun); err != nil {
				t.Fatal(err)
			}
			got, known := source.Ahead()
			if known == c.none || (got-c.want).Abs() > time.Second+time.Since(begun) {
				t.Errorf("%v ahead, known: %v; want %v", got, known, c.want)
			}
			if _, known := source.Ahead(); known {
				t.Error("an answer counts twice")
			}
		})
	}
}
