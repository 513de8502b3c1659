package idle

import (
	"math"
	"slices"
	"sort"
	"time"
)

// The bins of the counts: silences from one second to two hours, in steps of 3.5 %.
const (
	Bins    = 256
	Longest = 2 * time.Hour
)

// HalfLife is the time after which an observation has half its weight.
const HalfLife = 24 * time.Hour

// Unit is the weight of one new observation in Counts. Weights are whole numbers, so that
// every process that fades them gets the same result.
const Unit = 1 << 10

// maxCount is the largest weight in a bin: about a million observations.
const maxCount = 1 << 30

// Counts say how many idle connections survived a silence and how many did not. They can
// be added up, so edges can gather them separately. The zero value is empty.
type Counts struct {
	// Epoch is when the counts were last reset, in Unix seconds; 0: never. Counts of an
	// earlier epoch are void, because the network has changed since.
	Epoch uint32
	Hour  uint32 // time of the last fading, in hours since 1970
	Bins  []Bin  // the bins that are not empty, by silence
}

// A Bin counts the connections that were silent for as long as Silence(At), or up to
// 3.5 % longer.
type Bin struct {
	At    uint8
	Alive uint32 // survived the silence
	Dead  uint32 // did not survive it
}

var silences = func() (s [Bins]time.Duration) {
	for i := range s {
		s[i] = time.Duration(math.Round(float64(time.Second) * math.Pow(Longest.Seconds(), float64(i)/(Bins-1))))
	}
	return s
}()

// Silence returns the shortest silence of a bin.
func Silence(bin uint8) time.Duration { return silences[bin] }

// BinOf returns the bin of a silence. Silences outside the scale belong to the first or
// the last bin.
func BinOf(silence time.Duration) uint8 {
	after := sort.Search(Bins, func(i int) bool { return silences[i] > silence })
	return uint8(max(after-1, 0))
}

// Observe adds one observation with a weight of units; Unit is the full weight.
func (c *Counts) Observe(silence time.Duration, dead bool, units uint32, now time.Time) {
	one := Bin{At: BinOf(silence), Alive: units}
	if dead {
		one.Alive, one.Dead = 0, units
	}
	c.Fade(now)
	c.Bins = merge(c.Bins, []Bin{one}, sum)
}

// Add adds other counts. Counts of a later epoch replace those of an earlier one.
func (c *Counts) Add(other Counts, now time.Time) {
	other = other.Clone()
	c.Fade(now)
	other.Fade(now)
	switch {
	case other.Epoch > c.Epoch:
		*c = other
	case other.Epoch == c.Epoch:
		c.Bins = merge(c.Bins, other.Bins, sum)
	}
}

// Clone returns a deep copy.
func (c Counts) Clone() Counts {
	c.Bins = slices.Clone(c.Bins)
	return c
}

func sum(x, y uint32) uint32 { return min(x+y, maxCount) }

// merge returns the bins of a and b in order. combine gives the weights of a bin that is in both.
func merge(a, b []Bin, combine func(x, y uint32) uint32) []Bin {
	out := make([]Bin, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		switch x, y := a[0], b[0]; {
		case x.At < y.At:
			out = append(out, x)
			a = a[1:]
		case x.At > y.At:
			out = append(out, y)
			b = b[1:]
		default:
			out = append(out, Bin{x.At, combine(x.Alive, y.Alive), combine(x.Dead, y.Dead)})
			a, b = a[1:], b[1:]
		}
	}
	return append(append(out, a...), b...)
}

// Counts fade in steps of whole hours, so the result does not depend on how often Fade is
// called.
const (
	hourlyFadeFactor = 63670   // 2^(-1/24) in 65536ths, which halves a weight in HalfLife
	maxFadeHours     = 24 * 40 // after this many hours, every weight is 0
)

// Fade reduces the weights by the time that has passed until now. It corrects time stamps
// in the future, which come from machines with a wrong clock.
func (c *Counts) Fade(now time.Time) {
	seconds := max(now.Unix(), 0)
	hour := uint32(seconds / 3600)
	c.Epoch = min(c.Epoch, uint32(seconds))

	elapsedHours := 0
	if hour > c.Hour {
		elapsedHours = int(min(hour-c.Hour, maxFadeHours))
	}
	c.Hour = hour
	if elapsedHours == 0 || len(c.Bins) == 0 {
		return
	}

	for i := range c.Bins {
		b := &c.Bins[i]
		b.Alive = fade(b.Alive, elapsedHours)
		b.Dead = fade(b.Dead, elapsedHours)
	}
	c.Bins = slices.DeleteFunc(c.Bins, func(b Bin) bool { return b.Alive == 0 && b.Dead == 0 })
}

// Spent fades the counts and reports whether they can be deleted. A new epoch without
// counts is kept for a day: processes that have not received it yet still use the void
// counts.
func (c *Counts) Spent(now time.Time) bool {
	c.Fade(now)
	return len(c.Bins) == 0 && now.Unix()-int64(c.Epoch) >= int64(HalfLife/time.Second)
}

func fade(n uint32, hours int) uint32 {
	for ; hours > 0 && n > 0; hours-- {
		n = uint32(uint64(n) * hourlyFadeFactor >> 16)
	}
	return n
}

// Total returns the remaining weight, in observations.
func (c *Counts) Total() (alive, dead float64) {
	for _, b := range c.Bins {
		alive += float64(b.Alive) / Unit
		dead += float64(b.Dead) / Unit
	}
	return alive, dead
}
