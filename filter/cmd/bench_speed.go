package cmd

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
)

// Names of the engines that are measured.
const (
	benchDecode     = "decode" // range over the text: the time that decoding UTF-8 takes on this machine
	benchFolded     = "folded"
	benchReference  = "dfa"
	benchCloudflare = "cloudflare"
)

// contestant is an engine and its results.
type contestant struct {
	Engine  string  `json:"engine"`
	Refused string  `json:"refused,omitempty"` // reason why it is not measured
	Bytes   int     `json:"bytes"`             // as the engine reports it
	Heap    int64   `json:"heap"`              // as the Go runtime reports it
	BuildMS float64 `json:"build_ms"`
	GCMS    float64 `json:"gc_ms"` // additional time of a garbage collection because of this engine

	MBs         float64 `json:"mb_s"`
	Nanoseconds float64 `json:"ns_message"`
	JudgeNS     float64 `json:"judge_ns_message,omitempty"`
	Hits        int     `json:"hits"`
	Allocations float64 `json:"allocations_message"`

	filter        *filter.Filter // nil for engines that are not in package filter
	texts         []string       // the texts as strings; set only for benchDecode
	scan          func(dst []filter.Span, text []byte) []filter.Span
	bestScanTime  time.Duration // best time of a pass over all texts
	bestJudgeTime time.Duration
}

// decodeOnly only decodes UTF-8. This shows how fast the machine is.
func decodeOnly(texts []string) {
	sum := rune(0)
	for _, t := range texts {
		for _, r := range t {
			sum += r
		}
	}
	runtime.KeepAlive(sum) // otherwise the compiler would remove the loop
}

// build makes a contestant for a list, and measures its memory and build time.
func build(engine string, entries []filter.Entry, seconds float64) *contestant {
	c := &contestant{Engine: engine}
	if engine == benchDecode {
		return c
	}

	lower, size := lowered(entries)
	if engine == benchCloudflare && len(lower) > filter.MaxSmallWords {
		c.Bytes = filter.SmallNodeBytes * size
		c.Refused = fmt.Sprintf("more than %d words", filter.MaxSmallWords)
		return c
	}

	gcBefore := gcTime(seconds)
	heapBefore := liveHeap()
	var keepAlive any
	var err error
	c.BuildMS, err = bestBuildTime(engine, func() (err error) {
		if engine == benchReference {
			var r *reference
			if r, err = newReference(lower); err == nil {
				keepAlive = r
				c.scan = r.scan
				c.Bytes = r.bytes()
			}
			return err
		}

		var f *filter.Filter
		if f, err = filter.Compile(entries, filter.Options{Engine: engine}); err == nil {
			keepAlive = f
			c.filter = f
			c.scan = f.Scan
			c.Bytes = f.MemBytes()
		}
		return err
	})
	if err != nil {
		c.Refused = err.Error()
		return c
	}

	c.Heap = liveHeap() - heapBefore
	c.GCMS = milliseconds(max(0, gcTime(seconds)-gcBefore))
	runtime.KeepAlive(keepAlive)
	return c
}

// bestBuildTime returns the shortest build time. It builds the engine folded several times, and
// the others only once, because they are slow.
func bestBuildTime(engine string, once func() error) (ms float64, err error) {
	const builds = 5
	for i := range builds {
		runtime.GC() // free the previous build, so that it does not slow this one
		start := startWatch()
		if err := once(); err != nil {
			return 0, err
		}
		if took := milliseconds(start.elapsed()); i == 0 || took < ms {
			ms = took
		}
		if engine != benchFolded {
			break
		}
	}
	return ms, nil
}

// lowered returns the words for the reference in lower case, and their number of letters.
func lowered(entries []filter.Entry) (words []string, size int) {
	for _, w := range benchWordsOf(entries) {
		words = append(words, strings.ToLower(w))
		size += utf8.RuneCountInString(w)
	}
	return words, size
}

// liveHeap returns the used bytes of the heap.
func liveHeap() int64 {
	var m runtime.MemStats
	runtime.GC()
	runtime.GC() // a second collection frees the contents of pools
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// gcTime returns the shortest time of several garbage collections. Most of them are
// slowed by other load on the machine.
func gcTime(seconds float64) time.Duration {
	best := time.Hour
	end := time.Now().Add(time.Duration(min(1, seconds/4) * float64(time.Second)))
	for best == time.Hour || time.Now().Before(end) {
		start := startWatch()
		runtime.GC()
		best = min(best, start.elapsed())
	}
	return best
}

// race lets all contestants scan the texts in turns for some time. The best pass of each
// counts, because other load on the machine can only make a pass slower.
func race(ctx context.Context, all []*contestant, texts [][]byte, seconds float64) error {
	all = slices.DeleteFunc(slices.Clone(all), func(c *contestant) bool { return c.Refused != "" })
	for _, c := range all {
		if c.Engine == benchDecode {
			for _, t := range texts {
				c.texts = append(c.texts, string(t))
			}
		}
		c.countAllocations(texts)
	}

	end := time.Now().Add(time.Duration(seconds * float64(time.Second)))
	for first := true; first || time.Now().Before(end); first = false {
		for _, c := range all {
			if err := ctx.Err(); err != nil {
				return err
			}
			c.bestScanTime = bestPassTime(c.bestScanTime, texts, c.pass)
			if c.filter != nil {
				c.bestJudgeTime = bestPassTime(c.bestJudgeTime, texts, c.judgeAll)
			}
		}
	}

	for _, c := range all {
		c.MBs = float64(totalBytes(texts)) / c.bestScanTime.Seconds() / 1e6
		c.Nanoseconds = float64(c.bestScanTime.Nanoseconds()) / float64(len(texts))
		c.JudgeNS = float64(c.bestJudgeTime.Nanoseconds()) / float64(len(texts))
	}
	return nil
}

// bestPassTime returns the shortest of the previous best (0: none) and two passes. The first
// pass also loads the engine's tables into the CPU's caches.
func bestPassTime(best time.Duration, texts [][]byte, pass func([][]byte)) time.Duration {
	for range 2 {
		start := startWatch()
		pass(texts)
		if took := start.elapsed(); best == 0 || took < best {
			best = took
		}
	}
	return best
}

func (c *contestant) pass(texts [][]byte) {
	if c.texts != nil {
		decodeOnly(c.texts)
		return
	}

	var buffer [256]filter.Span
	c.Hits = 0
	for _, t := range texts {
		c.Hits += len(c.scan(buffer[:0], t))
	}
}

func (c *contestant) judgeAll(texts [][]byte) {
	for _, t := range texts {
		c.filter.Judge(t, filter.MinSeverity)
	}
}

func (c *contestant) countAllocations(texts [][]byte) {
	const passes = 10 // the average of several passes, because the runtime itself sometimes allocates
	c.pass(texts)     // fills pools

	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for range passes {
		c.pass(texts)
	}
	runtime.ReadMemStats(&after)
	c.Allocations = float64(after.Mallocs-before.Mallocs) / passes / float64(len(texts))
}

func totalBytes(texts [][]byte) (n int) {
	for _, t := range texts {
		n += len(t)
	}
	return n
}

func milliseconds(d time.Duration) float64 { return float64(d.Nanoseconds()) / 1e6 }
