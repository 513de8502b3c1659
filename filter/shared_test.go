package filter_test

import (
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// Several goroutines may use one filter at the same time.
func TestFilterIsSharedByGoroutines(t *testing.T) {
	entries := append(corpus.List(), listed(t, corpus.Words(500))...)
	for _, engine := range []string{"folded", "cloudflare"} {
		f := compile(t, entries, engine)
		texts := corpus.Messages(1500, 4, corpus.Words(500), 0.5)
		want := make([][]filter.Span, len(texts))
		verdicts := make([]filter.Verdict, len(texts))
		hits := 0
		for i, text := range texts {
			want[i], verdicts[i] = f.Scan(nil, text), f.Judge(text, 2)
			hits += len(want[i])
		}
		if hits < len(texts)/3 {
			t.Fatalf("%d matches in %d texts: too few", hits, len(texts))
		}
		var wait sync.WaitGroup
		for w := range 8 {
			wait.Go(func() {
				var dst []filter.Span
				for n := range texts {
					i := (n*7 + w*100) % len(texts)
					dst = f.Scan(dst[:0], texts[i])
					if !slices.Equal(dst, want[i]) {
						t.Errorf("%s: %q: %v, want %v as with one goroutine", engine, texts[i], dst, want[i])
						return
					}
					if v := f.Judge(texts[i], 2); v != verdicts[i] {
						t.Errorf("%s: %q: %v, want %v as with one goroutine", engine, texts[i], v, verdicts[i])
						return
					}
				}
			})
		}
		wait.Wait()
	}
}

// late returns the 99.9th percentile of the time of a Scan call. It ignores calls during
// which the kernel took the processor from this thread.
func late(f *filter.Filter, texts [][]byte, taken []time.Duration, until func(n int) bool) time.Duration {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	const batch = 64 // calls between two checks whether the thread kept its processor
	dst := make([]filter.Span, 0, 256)
	taken = taken[:0]
	for n := 0; len(taken)+batch <= cap(taken) && !until(n); {
		before, kept := preempted(), len(taken)
		for range batch {
			text := texts[n%len(texts)]
			start := time.Now()
			dst = f.Scan(dst[:0], text)
			taken = append(taken, time.Since(start))
			n++
		}
		if preempted() != before {
			taken = taken[:kept]
		}
	}
	if len(taken) == 0 {
		return 0
	}
	slices.Sort(taken)
	return taken[len(taken)*999/1000]
}

// preempted returns how often the kernel took the processor from this thread.
func preempted() int64 {
	const thread = 1 // RUSAGE_THREAD, getrusage(2)
	var u syscall.Rusage
	_ = syscall.Getrusage(thread, &u)
	return u.Nivcsw
}

// BenchmarkScanDuringAReload reports the 99.9th percentile of Scan while a list of 100,000
// words is compiled, and how many times that of an idle process it is. The goal is 2.
func BenchmarkScanDuringAReload(b *testing.B) {
	words := corpus.Words(100_000)
	entries := listed(b, words)
	f := compile(b, entries, "")
	texts := corpus.Messages(4000, 9, words, 0.02)
	taken := make([]time.Duration, 0, 1_000_000)
	var ratios, busy []float64
	for b.Loop() {
		var compiling sync.WaitGroup
		var compiled atomic.Bool
		compiling.Go(func() {
			defer compiled.Store(true)
			if _, err := filter.Compile(entries, filter.Options{}); err != nil {
				b.Error(err)
			}
		})
		during := late(f, texts, taken, func(int) bool { return compiled.Load() })
		compiling.Wait()
		alone := late(f, texts, taken, func(n int) bool { return n == 200_000 })
		if alone > 0 && during > 0 { // else other processes used the CPU in every batch
			ratios, busy = append(ratios, float64(during)/float64(alone)), append(busy, float64(during))
		}
	}
	b.ReportMetric(median(busy), "p99.9-ns")
	b.ReportMetric(median(ratios), "×")
	b.ReportMetric(0, "ns/op")
}

// median returns 0 for an empty slice.
func median(of []float64) float64 {
	if len(of) == 0 {
		return 0
	}
	of = slices.Sorted(slices.Values(of))
	return of[len(of)/2]
}

// The garbage collector has to scan only memory with pointers. In a filter, only the few
// words with symbols between their letters have any.
func TestLargeFilterHasLowGCCost(t *testing.T) {
	need.Tier(t, need.Slow)
	const words, most = 100_000, 1 << 20 // one more pointer for each word would exceed it
	scannable := func() int64 {
		runtime.GC()
		runtime.GC() // pools keep their contents for one collection
		sample := []metrics.Sample{{Name: "/gc/scan/heap:bytes"}}
		metrics.Read(sample)
		return int64(sample[0].Value.Uint64())
	}
	f := compile(t, listed(t, corpus.Words(words)), "")
	with := scannable()
	memory := f.MemBytes() // the last use of f
	added := with - scannable()
	t.Logf("the collector scans %d of the filter's %d bytes", added, memory)
	if added > most {
		t.Errorf("the collector scans %d bytes of the filter, want at most %d", added, most)
	}
}
