package trace

import (
	"testing"
	"time"
)

var t0 = time.Unix(1_700_000_000, 0)

func TestSamplingMatchesShare(t *testing.T) {
	const messages = 200_000
	for _, share := range []float64{0, 0.01, 0.5, 1} {
		s := newSampler(Config{Share: share, Rate: 1e9})
		n := 0
		for range messages {
			if s.choose(t0) {
				n++
			}
		}
		// The tolerance is at least eight standard deviations, so chance does not fail this test.
		if got := float64(n) / messages; got < share-0.01*min(1, share*100) || got > share+0.01*min(1, share*100) {
			t.Errorf("of a share of %v, %v were chosen", share, got)
		}
	}
}

func TestBudgetIsPerCause(t *testing.T) {
	tracer := &Tracer{sampler: newSampler(Config{Share: 1, Rate: 10})}
	requested := begin(Context{})
	for _, now := range []time.Time{t0, t0.Add(time.Second)} {
		for cause, begins := range map[string]func() bool{
			"random":    func() bool { return tracer.Choose(now) },
			"requested": func() bool { return tracer.Follow(requested, now) },
			"slow":      func() bool { return tracer.Slow(SlowAfter, now) },
		} {
			n := 0
			for range 100 {
				if begins() {
					n++
				}
			}
			if n != 10 {
				t.Errorf("%d %s traces began in a second, want 10", n, cause)
			}
		}
	}
}

func TestZeroShareDisablesTracing(t *testing.T) {
	requested := begin(Context{})
	for name, tracer := range map[string]*Tracer{"none": nil, "share 0": {sampler: newSampler(Default())}} {
		if tracer.Choose(t0) || tracer.Follow(requested, t0) || tracer.Slow(time.Hour, t0) {
			t.Errorf("%s: a message was chosen", name)
		}
		tracer.Record(nil)
	}
	tiny := &Tracer{sampler: newSampler(Config{Share: 1e-12, Rate: 10})}
	if !tiny.Follow(requested, t0) {
		t.Error("with a tiny share, a client's trace should still be followed")
	}
	requested.Sampled = false
	if tiny.Follow(requested, t0) {
		t.Error("a trace that the client does not sample was followed")
	}
}

func TestInvalidConfigIsRefused(t *testing.T) {
	for _, c := range []Config{{Share: 1.5, Rate: 10}, {Share: -1, Rate: 10}, {Share: 0.1}} {
		if c.Validate() == nil {
			t.Errorf("%+v was accepted", c)
		}
	}
	if err := Default().Validate(); err != nil {
		t.Error(err)
	}
}
