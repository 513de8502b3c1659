package rollout

import (
	"math"
	"strings"
	"testing"
	"time"
)

// counts are what an edge has counted. The slow messages are among the published ones.
type counts struct{ published, slow, refused, ended float64 }

func sample(c counts) Sample {
	return Sample{
		Published: c.published, Connected: 1000, Refused: map[string]float64{"timeout": c.refused, "forbidden": 1e6}, Closed: map[string]float64{"heartbeat_timeout": c.ended, "client": 1e6},
		Latency: []Bucket{{.01, c.published - c.slow}, {.1, c.published - c.slow}, {1, c.published}, {math.Inf(1), c.published}},
	}
}

func TestEvaluate(t *testing.T) {
	bounds := Bounds{Errors: 0.5, Latency: 500 * time.Millisecond, Reconnects: 1}
	old := map[string]Sample{"a": sample(counts{published: 1e6, slow: 5e5, refused: 5e5, ended: 5e5})}
	plus := func(c counts) map[string]Sample {
		return map[string]Sample{"a": sample(counts{published: 1e6 + c.published, slow: 5e5 + c.slow, refused: 5e5 + c.refused, ended: 5e5 + c.ended})}
	}
	for name, c := range map[string]struct {
		bounds Bounds
		before map[string]Sample
		after  map[string]Sample
		known  bool
		broken string
	}{
		"well":                           {bounds, old, plus(counts{published: 10_000, slow: 50, refused: 20, ended: 5}), true, ""},
		"errors":                         {bounds, old, plus(counts{published: 10_000, refused: 60}), true, "0.60 % of 10060 publishes are refused, 0.5 % at most"},
		"all refused":                    {bounds, old, plus(counts{refused: 100}), true, "100.00 %"},
		"slow":                           {bounds, old, plus(counts{published: 10_000, slow: 300}), true, "99th percentile of acknowledgements"},
		"reconnects":                     {bounds, old, plus(counts{published: 10_000, ended: 21}), true, "1.05 % of 1000 connections end a minute"},
		"nobody published":               {bounds, old, plus(counts{published: 10}), false, ""},
		"nobody was asked":               {bounds, old, nil, false, ""},
		"nothing is bounded":             {Bounds{}, nil, nil, true, ""},
		"a new edge counts from zero":    {bounds, old, map[string]Sample{"b": sample(counts{published: 10_000, refused: 60})}, true, "0.60 %"},
		"an edge that started again":     {bounds, old, map[string]Sample{"a": sample(counts{published: 10_000, refused: 60})}, true, "0.60 %"},
		"only reconnects are bounded":    {Bounds{Reconnects: 1}, old, plus(counts{ended: 1}), true, ""},
		"an edge that is gone is not":    {bounds, map[string]Sample{"x": sample(counts{published: 5, refused: 9e9, ended: 9e9})}, map[string]Sample{"b": sample(counts{published: 10_000})}, true, ""},
		"what clients do wrong is not":   {Bounds{Errors: 0.001}, nil, map[string]Sample{"b": sample(counts{published: 10_000})}, true, ""},
		"buckets of another version":     {bounds, nil, map[string]Sample{"a": sample(counts{published: 10_000}), "b": {Published: 1, Latency: []Bucket{{math.Inf(1), 1}}}}, true, ""},
		"slower than the last bucket":    {Bounds{Latency: time.Second}, nil, map[string]Sample{"a": {Published: 100, Latency: []Bucket{{1, 0}, {math.Inf(1), 100}}}}, true, "beyond the last bucket"},
		"exactly at the bound is within": {Bounds{Errors: 1}, nil, map[string]Sample{"a": sample(counts{published: 990, refused: 10})}, true, ""},
	} {
		g := Evaluate(c.bounds, c.before, c.after, 2*time.Minute)
		text := strings.Join(g.Broken, "; ")
		wantEqual(t, name+": known", g.Known, c.known)
		if c.broken == "" {
			wantEqual(t, name+": broken bounds", text, "")
		} else if !strings.Contains(text, c.broken) {
			t.Errorf("%s: got the broken bounds %q, want %q", name, text, c.broken)
		}
	}
}

func TestQuantile(t *testing.T) {
	b := []Bucket{{1, 50}, {2, 100}, {math.Inf(1), 100}}
	for q, want := range map[float64]float64{0.25: 0.5, 0.5: 1, 0.75: 1.5, 1: 2} {
		if got := quantile(b, q); math.Abs(got-want) > 1e-12 {
			t.Errorf("quantile %v is %v, want %v", q, got, want)
		}
	}
	if got := quantile(nil, 0.99); got != 0 {
		t.Error(got)
	}
}

func TestCutOffEdgeHoldsTheGate(t *testing.T) {
	edges := map[string]Sample{"a": {Published: 900, Refused: map[string]float64{"timeout": 100}}, "b": {CutOff: true}}
	for bound, broken := range map[float64]bool{0: false, 50: false, 1: true} {
		if g := Evaluate(Bounds{Errors: bound}, nil, edges, time.Minute); g.Known != broken || len(g.Broken) > 0 != broken {
			t.Errorf("at most %v %% of errors: %+v", bound, g)
		}
	}
}
