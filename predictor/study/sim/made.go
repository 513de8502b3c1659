package sim

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// Days of a generated load, and the steps (minutes) in a day and an hour.
const (
	madeDays = 28
	aDay     = 1440
	anHour   = 60
)

// generators has the generators of loads for which no public trace exists. A forecast may have
// no advantage on them.
var generators = map[string]func(r *rand.Rand, y []float64){
	"bursts":   bursts,
	"square":   square,
	"calls":    calls,
	"festival": festival,
	"raids":    raids,
	"shows":    shows,
	"spikes":   spikes,
	"viewers":  viewers,
}

// MadeKinds returns the kinds of load that Made generates.
func MadeKinds() []string {
	return slices.Sorted(maps.Keys(generators))
}

// MadeZone is the time zone whose clock changes the generated loads follow.
const MadeZone = "Europe/Berlin"

// MadeStart returns the time of the first sample of a kind of load.
func MadeStart(kind string) time.Time {
	if kind == "shows" {
		return time.Date(2026, 3, 2, 0, 0, 0, 0, time.UTC) // Europe's clocks change on its last day
	}
	return time.Date(2026, 1, 5, 0, 0, 0, 0, time.UTC)
}

// Made generates four weeks of load in steps of a minute, starting on a Monday. The same
// seed gives the same load.
func Made(kind string, seed uint64) ([]float64, error) {
	fill := generators[kind]
	if fill == nil {
		return nil, fmt.Errorf("unknown kind of load %.40q: use one of %s", kind, strings.Join(MadeKinds(), ", "))
	}

	r := rand.New(rand.NewPCG(seed, 20))
	y := make([]float64, madeDays*aDay)
	fill(r, y)

	groupNoise := 0.02
	if kind == "viewers" {
		groupNoise = 0 // it has its own, slower noise
	}
	for i, v := range y { // users arrive independently, and sometimes in small groups
		y[i] = math.Round(max(0, v*math.Exp(groupNoise*r.NormFloat64())+math.Sqrt(v)*r.NormFloat64()))
	}
	return y, nil
}

// wave is 1 at the given hour of the day and 0 twelve hours later.
func wave(minute int, peak float64) float64 {
	return 0.5 + 0.5*math.Cos(2*math.Pi*(float64(minute%aDay)/anHour-peak)/24)
}

// uniform returns a random number between the two.
func uniform(r *rand.Rand, from, to float64) float64 { return from + (to-from)*r.Float64() }

// bursts occur at random times, six hours apart on average, and last 5 to 40 minutes, for
// example because a link was shared widely.
func bursts(r *rand.Rand, y []float64) {
	for i := range y {
		y[i] = 400 + 100*wave(i, 20)
	}
	for at := 0.0; ; {
		at += 6 * anHour * r.ExpFloat64()
		from := int(at)
		size := uniform(r, 4, 5)
		at += uniform(r, 5, 40)
		if int(at) >= len(y) {
			return
		}
		for i := from; i < int(at); i++ {
			y[i] *= size
		}
	}
}

// square switches between the usual load and three times as much, like jobs that run in
// turn. The lengths are not related to the day and vary by a tenth.
func square(r *rand.Rand, y []float64) {
	length := [2]float64{uniform(r, 40, 240), uniform(r, 40, 240)}
	for i, high := 0, 0; i < len(y); high = 1 - high {
		until := min(len(y), i+int(length[high]*uniform(r, 0.9, 1.1)))
		for ; i < until; i++ {
			y[i] = 400 * float64(1+2*high)
		}
	}
}

// hump is 1 at 0 and decreases on both sides.
func hump(x float64) float64 { return math.Exp(-x * x) }

// calls is the load of a call centre: open from 8:00 to 20:00, with the maximum before
// noon and fewer calls at lunch, a third of the load at the weekend, and differences
// between the days.
func calls(r *rand.Rand, y []float64) {
	for day := range madeDays {
		size := 1500 * math.Exp(0.15*r.NormFloat64())
		if day%7 >= 5 {
			size /= 3
		}
		late := uniform(r, -0.25, 0.25) // hours
		for i := range aDay {
			hour := float64(i)/anHour - late
			open := 1 / (1 + math.Exp(-8*(hour-8))) / (1 + math.Exp(4*(hour-20)))
			course := hump((hour-10.5)/2.2) + 0.8*hump((hour-15.5)/2.5) + 0.15
			y[day*aDay+i] = 10 + size*open*course
		}
	}
}

// festival is an event of four days in the last week. The load grows for a day and a half
// to about eight times the usual load, then decreases slowly. There is nothing similar
// before it.
func festival(r *rand.Rand, y []float64) {
	begin := uniform(r, 21.5, 23)
	size := uniform(r, 6, 9)
	for i := range y {
		y[i] = 100 + 200*wave(i, 20)
		if day := float64(i)/aDay - begin; day > 0 {
			grown := min(day/1.5, 1) / (1 + math.Exp(6*(day-4)))
			y[i] *= 1 + size*grown
		}
	}
}

// spikes are short bursts at irregular times, many of which are over before a new pod serves: 2.5 to 5 times the load
// for 2 to 14 minutes, every 30 to 200 minutes. Each seed has its own daily pattern.
func spikes(r *rand.Rand, y []float64) {
	swing := uniform(r, 0, 200)
	peak := uniform(r, 0, 24)
	for i := range y {
		y[i] = 400 + swing*wave(i, peak)
	}
	for at := int(uniform(r, 30, 200)); at < len(y); at += int(uniform(r, 30, 200)) {
		size := uniform(r, 2.5, 5)
		until := min(len(y), at+2+r.IntN(13))
		for i := at; i < until; i++ {
			y[i] *= size
		}
	}
}

// viewers is the smooth audience of a large site: a peak in the evening, a smaller one at noon, more towards the
// weekend, and a random drift of about 5 % that lasts for hours.
func viewers(r *rand.Rand, y []float64) {
	night := uniform(r, 0.15, 0.4)
	noon := uniform(r, 0.1, 0.3)
	peak := uniform(r, 19, 22)
	drift := 0.0
	for i := range y {
		drift = 0.997*drift + 0.004*r.NormFloat64()
		weekend := 1 + 0.2*wave(i/7, 20) // the daily wave stretched to a week, with its peak on Saturday evening
		y[i] = 600_000 * (night + math.Pow(wave(i, peak), 2) + noon*math.Pow(wave(i, 12.5), 16)) * weekend * math.Exp(drift)
	}
}

// raids come about once a day, when a streamer sends the viewers to another one: three to ten times the load within
// a minute, of which half leave every 10 to 40 minutes.
func raids(r *rand.Rand, y []float64) {
	for i := range y {
		y[i] = 400 + 400*wave(i, 20)
	}
	for at := int(aDay * r.ExpFloat64()); at < len(y); at += anHour + int(aDay*r.ExpFloat64()) {
		crowd := y[at] * uniform(r, 2, 9)
		halfLife := uniform(r, 10, 40)
		for i := at; i < len(y); i++ {
			y[i] += crowd * math.Exp2(-float64(i-at)/halfLife)
		}
	}
}

// shows are one every night at 20:00 in Berlin, with about ten times the load within a minute, and a smaller one on
// Saturdays at noon.
func shows(r *rand.Rand, y []float64) {
	const summerTime = 27 // index of the first day with daylight saving time
	for i := range y {
		y[i] = 7000 + 2000*wave(i, 20)
	}
	show := func(at, minutes int, crowd float64) {
		for i := range minutes {
			y[at+i] += crowd * min(1, float64(minutes-i)/10) // they leave over ten minutes
		}
	}
	for day := range madeDays {
		midnight := day*aDay - anHour // the samples are in UTC, and Berlin is an hour ahead in winter
		if day >= summerTime {
			midnight -= anHour
		}
		show(midnight+20*anHour, 2*anHour, 72_000*uniform(r, 0.95, 1.05))
		if day%7 == 5 {
			show(midnight+12*anHour, anHour, 32_000*uniform(r, 0.95, 1.05))
		}
	}
}
