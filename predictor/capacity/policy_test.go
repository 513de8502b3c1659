package capacity_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/predictor/capacity"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func config() capacity.Config {
	c := capacity.Default()
	c.PerPod, c.Seasons = 10, []int{240}
	return c
}

// day is n ticks of a load with a daily pattern; a day has 240 steps of 4 ticks.
func day(n int, seed uint64) []float64 {
	random := rand.New(rand.NewPCG(seed, 7))
	y := make([]float64, n)
	for i := range y {
		y[i] = max(0, 300+250*math.Sin(2*math.Pi*float64(i)/960)) * math.Exp(0.03*random.NormFloat64())
	}
	return y
}

func newPolicy(t *testing.T, c capacity.Config) *capacity.Policy {
	t.Helper()
	p, err := capacity.New(c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// drive makes decisions for a load, with a fleet that follows them at once.
func drive(p *capacity.Policy, load []float64) []capacity.Decision {
	out := make([]capacity.Decision, len(load))
	n := 10
	for i, v := range load {
		out[i] = p.Decide(capacity.Tick{Load: v, Replicas: n, Ready: n})
		n = out[i].Replicas
	}
	return out
}

func TestNeverBelowTheReactiveNeed(t *testing.T) {
	need.Tier(t, need.Slow)
	for seed := range uint64(4) {
		load := day(4000, seed)
		for i := range load {
			if i%700 > 650 {
				load[i] *= 3 // unexpected bursts
			}
		}
		for i, d := range drive(newPolicy(t, config()), load) {
			recent := 0.0
			for k := max(0, i-3); k <= i; k++ {
				recent += load[k] / float64(i-max(0, i-3)+1)
			}
			if need := int(math.Ceil(recent/10 - 1e-9)); d.Replicas < need || d.Replicas < 2 {
				t.Fatalf("tick %d: %d replicas for a load of %.0f, which needs %d", i, d.Replicas, recent, need)
			}
		}
	}
}

func TestPodsGoSlowly(t *testing.T) {
	c := config()
	load := slices.Concat(day(3000, 1), make([]float64, 400)) // then all users leave at once
	n := 0
	var minute []int
	for i, d := range drive(newPolicy(t, c), load) {
		minute = append(minute, d.Replicas)
		if i >= 4 {
			from := minute[i-4]
			// a quarter of the pods of a minute before, or one in each tick
			if gone := from - d.Replicas; gone > max(4, int(c.MaxScaleDown*float64(from))+1) {
				t.Fatalf("tick %d: %d of %d pods go in a minute", i, gone, from)
			}
		}
		n = d.Replicas
	}
	if n != c.MinReplicas {
		t.Errorf("%d pods stay without load, want %d", n, c.MinReplicas)
	}
}

// While the load is not known, the number of pods stays the same.
func TestMissingLoadNeverShrinksTheFleet(t *testing.T) {
	for _, bad := range []float64{math.NaN(), math.Inf(1), math.Inf(-1), -1, 1e300} {
		p := newPolicy(t, config())
		drive(p, day(2000, 2))
		before := p.Decide(capacity.Tick{Load: 400, Replicas: 50, Ready: 50}).Replicas
		for i := range 1000 {
			d := p.Decide(capacity.Tick{Load: bad, Replicas: before, Ready: before})
			if d.Replicas != before || d.Fresh {
				t.Fatalf("tick %d without a load: %d replicas, fresh %v; want the %d of before", i, d.Replicas, d.Fresh, before)
			}
		}
		if d := p.Decide(capacity.Tick{Load: 400, Replicas: before, Ready: before}); d.Replicas < 40 || d.Replicas > 100 {
			t.Errorf("%d replicas when the load of 400 is known again", d.Replicas)
		}
	}
}

// Later ticks do not change earlier decisions, and the same ticks give the same
// decisions.
func TestDecisionsRestOnThePast(t *testing.T) {
	load := day(3000, 3)
	other := slices.Clone(load)
	random := rand.New(rand.NewPCG(9, 9))
	for i := 2500; i < len(other); i++ {
		other[i] = 1e4 * random.Float64()
	}
	a, b := drive(newPolicy(t, config()), load), drive(newPolicy(t, config()), other)
	if !slices.Equal(a[:2500], b[:2500]) {
		t.Error("decisions changed with what came after them")
	}
	if slices.Equal(a[2500:], b[2500:]) {
		t.Error("decisions do not depend on the load")
	}
}

// A higher price of a shortage never leads to fewer pods.
func TestHigherShortageCostTakesMorePods(t *testing.T) {
	load := day(4000, 4)
	last := 0
	for _, price := range []float64{1, 10, 100, 1000, 10_000} {
		c := config()
		c.ShortageCost = price
		sum := 0
		for _, d := range drive(newPolicy(t, c), load)[1000:] {
			sum += d.Replicas
		}
		if sum < last {
			t.Errorf("price %v takes %d pod ticks, less than the %d of a lower price", price, sum, last)
		}
		last = sum
	}
}

func TestZoneMayBeLost(t *testing.T) {
	c := config()
	c.Zones = 3
	load := day(2000, 5)
	for i, d := range drive(newPolicy(t, c), load) {
		if i < 4 {
			continue
		}
		recent := (load[i] + load[i-1] + load[i-2] + load[i-3]) / 4
		if left := d.Replicas - (d.Replicas+2)/3; float64(left)*10 < recent-10 {
			t.Fatalf("tick %d: %d replicas are left of %d without the largest zone, for a load of %.0f", i, left, d.Replicas, recent)
		}
	}
}

// Any input gives a valid number of pods.
func TestOddLoads(t *testing.T) {
	need.Tier(t, need.Slow)
	for name, f := range map[string]func(i int) float64{
		"zero":     func(int) float64 { return 0 },
		"constant": func(int) float64 { return 55 },
		"linear":   func(i int) float64 { return float64(i) },
		"shift":    func(i int) float64 { return map[bool]float64{true: 5, false: 5000}[i < 1500] },
		"spikes":   func(i int) float64 { return map[bool]float64{true: 1e6, false: 1}[i%100 == 0] },
		"huge":     func(int) float64 { return 1e15 },
	} {
		load := make([]float64, 3000)
		for i := range load {
			load[i] = f(i)
		}
		for i, d := range drive(newPolicy(t, config()), load) {
			if d.Replicas < 2 || d.Replicas > 1_000_000 || math.IsNaN(d.Peak+d.High) || d.Peak < 0 {
				t.Fatalf("%s, tick %d: %+v", name, i, d)
			}
		}
		last := drive(newPolicy(t, config()), load)[2999]
		if want := int(math.Ceil(load[2999] / 10)); name == "constant" && (last.Replicas < want || last.Replicas > want+2) {
			t.Errorf("%d pods for a constant load that needs %d", last.Replicas, want)
		}
	}
}

func TestHistoryOfAnyKind(t *testing.T) {
	for name, y := range map[string][]float64{
		"none": nil, "one": {5}, "eight": {1, 2, 3, 4, 5, 6, 7, 8},
		"missing": slices.Repeat([]float64{math.NaN()}, 500),
		"mixed":   slices.Repeat([]float64{math.NaN(), -1, math.Inf(1), 7}, 200),
	} {
		p := newPolicy(t, config())
		p.Fit(y)
		var d capacity.Decision
		for range 4 { // one minute
			d = p.Decide(capacity.Tick{Load: 95, Replicas: 5, Ready: 5})
		}
		if d.Replicas < 10 {
			t.Errorf("%s: %d replicas for a load that needs 10", name, d.Replicas)
		}
	}
}

// With a limit for shortages, the share of minutes with too few pods comes close to
// it.
func TestBudgetIsKept(t *testing.T) {
	need.Tier(t, need.Slow)
	const startup = 6
	c := config()
	c.MaxShortage = 0.02
	p := newPolicy(t, c)
	load := day(60_000, 6)
	wanted := slices.Repeat([]int{20}, startup)
	short, minutes, bad := 0, 0, false
	for i, v := range load {
		ready := min(wanted[i], wanted[i+startup-1])
		d := p.Decide(capacity.Tick{Load: v, Replicas: wanted[len(wanted)-1], Ready: ready})
		wanted = append(wanted, d.Replicas)
		if i < 20_000 {
			continue // the policy is still learning
		}
		bad = bad || v > float64(ready)*10
		if i%4 == 3 {
			minutes++
			if bad {
				short++
			}
			bad = false
		}
	}
	if share := float64(short) / float64(minutes); share < 0.01 || share > 0.04 {
		t.Errorf("%.4f of the minutes had too few pods, the budget is 0.02", share)
	}
}

func TestConfigurationsThatMakeNoSense(t *testing.T) {
	for name, f := range map[string]func(c *capacity.Config){
		"no load a pod":  func(c *capacity.Config) { c.PerPod = 0 },
		"NaN a pod":      func(c *capacity.Config) { c.PerPod = math.NaN() },
		"tick":           func(c *capacity.Config) { c.Tick = time.Millisecond },
		"step":           func(c *capacity.Config) { c.Step = 20 * time.Second },
		"startup":        func(c *capacity.Config) { c.Startup = 0 },
		"long startup":   func(c *capacity.Config) { c.Startup = 3 * time.Hour },
		"no replicas":    func(c *capacity.Config) { c.MinReplicas = 0 },
		"zones":          func(c *capacity.Config) { c.Zones = -1 },
		"short":          func(c *capacity.Config) { c.MaxShortage = 0 },
		"price":          func(c *capacity.Config) { c.ShortageCost = -5 },
		"shrink":         func(c *capacity.Config) { c.MaxScaleDown = 0 },
		"noise":          func(c *capacity.Config) { c.Noise = math.NaN() },
		"seasons":        func(c *capacity.Config) { c.Seasons = []int{7, 7} },
		"three seasons":  func(c *capacity.Config) { c.Seasons = []int{7, 8, 9} },
		"season of zero": func(c *capacity.Config) { c.Seasons = []int{0} },
	} {
		c := config()
		f(&c)
		if _, err := capacity.New(c); !errors.Is(err, capacity.ErrConfig) {
			t.Errorf("%s: %v, want ErrConfig", name, err)
		}
	}
}

func FuzzDecide(f *testing.F) {
	f.Add([]byte{1, 2, 3, 255, 0, 9})
	f.Fuzz(func(t *testing.T, b []byte) {
		p := newPolicy(t, config())
		p.Fit(day(200, 1))
		n := 5
		for i, v := range b {
			load := float64(v)
			switch v {
			case 255:
				load = math.NaN()
			case 254:
				load = 1e12
			}
			d := p.Decide(capacity.Tick{Load: load, Replicas: n, Ready: n})
			if d.Replicas < 2 || d.Replicas > 1_000_000 || math.IsNaN(d.Peak) {
				t.Fatalf("tick %d: %+v", i, d)
			}
			if v == 255 && d.Replicas < n {
				t.Fatalf("tick %d: %d of %d replicas stay without a load", i, d.Replicas, n)
			}
			n = d.Replicas
		}
	})
}

func BenchmarkDecide(b *testing.B) {
	c := capacity.Default()
	c.PerPod = 10
	p, err := capacity.New(c)
	if err != nil {
		b.Fatal(err)
	}
	load := day(1<<16, 1)
	p.Fit(load[:20_000])
	i := 0
	b.ReportAllocs()
	for b.Loop() {
		p.Decide(capacity.Tick{Load: load[i&(1<<16-1)], Replicas: 40, Ready: 40})
		i++
	}
}
