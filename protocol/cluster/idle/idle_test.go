package idle_test

import (
	"bytes"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

var now = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

func TestClassesAreText(t *testing.T) {
	for _, c := range []idle.Class{
		{},
		{Transport: idle.WebTransport, IPv6: true, Access: idle.Cellular, Network: strings.Repeat("n", idle.MaxNetwork)},
		{Transport: idle.QUIC, IPv6: true, Network: "2001:db8::/32"},
		{Transport: idle.WebSocket, Access: idle.WiFi, Network: "Büro 3/Süd"},
	} {
		got, err := idle.ParseClass(c.String())
		if err != nil || got != c {
			t.Errorf("%q is read as %+v, %v", c, got, err)
		}
		if len(c.String()) > idle.MaxClass {
			t.Errorf("%q is longer than MaxClass", c)
		}
	}
	for _, text := range []string{"", "tcp", "tcp/v4/any", "udp/v4/any/x", "tcp/v5/any/x", "tcp/v4/home/x", "tcp/v4/any/a\nb", "tcp/v4/any/\xff", "tcp/v4/any/" + strings.Repeat("n", idle.MaxNetwork+1)} {
		if c, err := idle.ParseClass(text); err == nil {
			t.Errorf("%q is read as %+v", text, c)
		}
	}
}

func TestBinsCoverASecondToTwoHours(t *testing.T) {
	if idle.Silence(0) != time.Second || idle.Silence(idle.Bins-1) != idle.Longest {
		t.Errorf("the bins go from %v to %v", idle.Silence(0), idle.Silence(idle.Bins-1))
	}
	for i := range idle.Bins - 1 {
		lo, hi := idle.Silence(uint8(i)), idle.Silence(uint8(i+1))
		if step := hi.Seconds() / lo.Seconds(); step < 1.03 || step > 1.04 {
			t.Errorf("bin %d is %v wide", i, step)
		}
		if idle.BinOf(lo) != uint8(i) || idle.BinOf(hi-1) != uint8(i) {
			t.Errorf("bin %d does not contain the silences between %v and %v", i, lo, hi)
		}
	}
	if idle.BinOf(0) != 0 || idle.BinOf(1000*time.Hour) != idle.Bins-1 {
		t.Error("silences outside the scale are not in the first and the last bin")
	}
}

// A new epoch must be kept even before anything is counted in it.
func TestEpochIsKeptForOneDay(t *testing.T) {
	for _, test := range []struct {
		name   string
		counts idle.Counts
		after  time.Duration
		spent  bool
	}{
		{"nothing", idle.Counts{}, 0, true},
		{"a new epoch", idle.Counts{Epoch: uint32(now.Unix())}, 23 * time.Hour, false},
		{"an old epoch", idle.Counts{Epoch: uint32(now.Unix())}, 24 * time.Hour, true},
		{"a count", idle.Counts{Hour: uint32(now.Unix() / 3600), Bins: []idle.Bin{{At: 1, Alive: idle.Unit}}}, 48 * time.Hour, false},
	} {
		if got := test.counts.Spent(now.Add(test.after)); got != test.spent {
			t.Errorf("%s: Spent returned %v", test.name, got)
		}
	}
}

func TestEvidenceFades(t *testing.T) {
	var c idle.Counts
	c.Observe(time.Minute, false, 100*idle.Unit, now)
	c.Observe(time.Hour, true, 100*idle.Unit, now)
	steps := c.Clone()
	for at := now; at.Before(now.Add(idle.HalfLife)); at = at.Add(7 * time.Minute) {
		steps.Fade(at)
	}
	steps.Fade(now.Add(idle.HalfLife))
	c.Fade(now.Add(idle.HalfLife))
	if alive, dead := c.Total(); alive < 49.9 || alive > 50.1 || dead != alive {
		t.Errorf("after the half-life %v alive and %v dead of 100 are left, want half", alive, dead)
	}
	if !reflect.DeepEqual(c, steps) {
		t.Errorf("fading in many steps gives %v, in one step %v", steps, c)
	}
	c.Fade(now.Add(60 * idle.HalfLife))
	if len(c.Bins) != 0 {
		t.Errorf("after two months there should be no counts, but there is %v", c.Bins)
	}
}

func TestWrongClockIsCorrected(t *testing.T) {
	var ahead, c idle.Counts
	ahead.Observe(time.Minute, false, idle.Unit, now.AddDate(9, 0, 0))
	ahead.Epoch = uint32(now.AddDate(9, 0, 0).Unix())
	c.Observe(time.Minute, false, idle.Unit, now)
	c.Add(ahead, now)
	if alive, _ := c.Total(); alive != 1 || c.Epoch != uint32(now.Unix()) {
		t.Errorf("%v observations of epoch %d are left", alive, c.Epoch)
	}
	c.Fade(now.Add(idle.HalfLife))
	if alive, _ := c.Total(); alive > 0.51 {
		t.Errorf("counts with a corrected time stamp do not fade: %v", alive)
	}
}

// random makes counts with some bins.
func random(r *rand.Rand, epoch uint32) idle.Counts {
	c := idle.Counts{Epoch: epoch}
	for range r.IntN(20) {
		c.Observe(time.Duration(r.Int64N(int64(2*idle.Longest))), r.IntN(2) == 0, 1+r.Uint32N(5*idle.Unit), now)
	}
	c.Fade(now)
	return c
}

func TestCountsAddUpInAnyOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		parts := []idle.Counts{random(r, 5), random(r, 5), random(r, 5), random(r, 4)}
		var sum, other idle.Counts
		for i := range parts {
			sum.Add(parts[i], now)
			other.Add(parts[len(parts)-1-i], now)
		}
		if !reflect.DeepEqual(sum.Append(nil), other.Append(nil)) {
			t.Fatalf("%v\nbackwards: %v", sum, other)
		}
		alive, _ := sum.Total()
		want := 0.0
		for _, p := range parts[:3] { // the last is of an earlier epoch
			a, _ := p.Total()
			want += a
		}
		if alive != want {
			t.Fatalf("%v alive, want %v", alive, want)
		}
	}
}

func TestKnownIsWhatMostSurvive(t *testing.T) {
	type seen struct {
		silence time.Duration
		dead    bool
		n       uint32
	}
	for name, test := range map[string]struct {
		seen []seen
		want time.Duration // 0: nothing is known
	}{
		"nothing":                     {nil, 0},
		"only deaths":                 {[]seen{{time.Minute, true, 3}}, 0},
		"one connection":              {[]seen{{280 * time.Second, false, 1}, {300 * time.Second, true, 1}}, 280 * time.Second},
		"none died":                   {[]seen{{1500 * time.Second, false, 2}}, 1500 * time.Second},
		"one in ten has a second NAT": {[]seen{{280 * time.Second, false, 9}, {300 * time.Second, true, 9}, {60 * time.Second, false, 1}, {70 * time.Second, true, 1}}, 280 * time.Second},
		"half of them have":           {[]seen{{280 * time.Second, false, 5}, {300 * time.Second, true, 5}, {60 * time.Second, false, 5}, {70 * time.Second, true, 5}}, 60 * time.Second},
		"deaths after a longer silence do not count": {[]seen{{280 * time.Second, false, 1}, {1500 * time.Second, true, 50}}, 280 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			var c idle.Counts
			for _, s := range test.seen {
				c.Observe(s.silence, s.dead, s.n*idle.Unit, now)
			}
			got := c.Known()
			if got > test.want || got < test.want*96/100 {
				t.Errorf("%v, want %v or up to 4 %% less", got, test.want)
			}
		})
	}
}

func TestExpiredEvidenceIsNoEstimate(t *testing.T) {
	var c idle.Counts
	c.Observe(time.Minute, false, idle.Unit, now)
	c.Fade(now.Add(idle.HalfLife))
	if c.Known() == 0 {
		t.Error("an observation from yesterday should still count")
	}
	c.Fade(now.Add(3 * idle.HalfLife))
	if d := c.Known(); d != 0 {
		t.Errorf("an observation from three days ago should not count, but Known returned %v", d)
	}
}

func FuzzParse(f *testing.F) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 20 {
		f.Add(random(r, 7).Append(nil))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		c, err := idle.Parse(b)
		if err != nil {
			return
		}
		if again := c.Append(nil); !bytes.Equal(again, b) {
			t.Errorf("%x is read as %v and written as %x", b, c, again)
		}
		c.Known()
		c.Add(c, now)
	})
}

func TestLargeCountsFit(t *testing.T) {
	c := idle.Counts{Epoch: 1<<32 - 1, Hour: 1<<32 - 1}
	for i := range idle.Bins {
		c.Bins = append(c.Bins, idle.Bin{At: uint8(i), Alive: 1 << 30, Dead: 1 << 30})
	}
	b := c.Append(nil)
	if len(b) > idle.MaxEncoded {
		t.Errorf("%d bytes", len(b))
	}
	if got, err := idle.Parse(b); err != nil || !reflect.DeepEqual(got, c) {
		t.Errorf("read as %v, %v", got, err)
	}
	if _, err := idle.Parse(append(b, 0, 1, 1)); err == nil {
		t.Error("a bin after the last is accepted")
	}
}
