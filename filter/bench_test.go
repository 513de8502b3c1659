package filter_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
)

// "barrage filter bench" measures more, and compares with a plain byte automaton.

var benchSizes = []int{1000, 10_000, 100_000}

// benchSpans has space for the matches of any message below.
var benchSpans = make([]filter.Span, 0, 256)

// benchRules returns a filter of n built-in words without options, and messages of which
// one in 50 contains one of the words.
func benchRules(b *testing.B, n int, engine string) (f *filter.Filter, texts [][]byte, size int) {
	b.Helper()
	f = compile(b, listed(b, corpus.Words(n)), engine)
	texts = corpus.Messages(8000, 1, corpus.Words(n), 0.02)
	for _, t := range texts {
		size += len(t)
	}
	return f, texts, size
}

func benchOver(b *testing.B, call func(f *filter.Filter, text []byte)) {
	for _, n := range benchSizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			f, texts, size := benchRules(b, n, "folded")
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				for _, t := range texts {
					call(f, t)
				}
			}
			b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/float64(len(texts)), "ns/message")
			b.ReportMetric(float64(f.MemBytes())/1e6, "MB")
		})
	}
}

func BenchmarkScan(b *testing.B) {
	benchOver(b, func(f *filter.Filter, text []byte) { f.Scan(benchSpans[:0], text) })
}

func BenchmarkJudge(b *testing.B) {
	benchOver(b, func(f *filter.Filter, text []byte) { f.Judge(text, filter.MinSeverity) })
}

func BenchmarkCompile(b *testing.B) {
	for _, n := range benchSizes {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			entries := listed(b, corpus.Words(n))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := filter.Compile(entries, filter.Options{}); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// BenchmarkSmallLists compares the engines on the lists between which Compile chooses. They
// take turns, and the best run of each counts.
func BenchmarkSmallLists(b *testing.B) {
	for _, n := range []int{1, 2, 4, 8, 16, 64} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			entries, engines := listed(b, corpus.Words(n)), []string{"folded", "cloudflare"}
			texts := corpus.Messages(2000, 1, corpus.Words(n), 0.02)
			build, judge, size := []time.Duration{time.Hour, time.Hour}, []time.Duration{time.Hour, time.Hour}, []int{0, 0}
			for b.Loop() {
				for i, engine := range engines {
					start := time.Now()
					f := compile(b, entries, engine)
					built := time.Now()
					for _, t := range texts {
						f.Judge(t, filter.MinSeverity)
					}
					build[i], judge[i], size[i] = min(build[i], built.Sub(start)), min(judge[i], time.Since(built)), f.MemBytes()
				}
			}
			for i, engine := range engines {
				b.ReportMetric(float64(judge[i].Nanoseconds())/float64(len(texts)), engine+"-ns/message")
				b.ReportMetric(float64(build[i].Nanoseconds())/1e3, engine+"-µs/build")
				b.ReportMetric(float64(size[i])/1e3, engine+"-kB")
			}
			b.ReportMetric(0, "ns/op")
		})
	}
}

// BenchmarkFoldedAgainst runs the engines alternately, so that other load on the machine
// slows all of them. The metric "×" is how many times faster the folded engine is,
// comparing the best runs.
func BenchmarkFoldedAgainst(b *testing.B) {
	b.Run("cloudflare", func(b *testing.B) {
		folded, texts, _ := benchRules(b, 1000, "folded")
		cloudflare, _, _ := benchRules(b, 1000, "cloudflare")
		benchRatio(b, texts, folded, func(i int) { cloudflare.Scan(benchSpans[:0], texts[i]) })
	})
	for _, n := range benchSizes { // the time that the machine needs only to decode UTF-8
		b.Run(fmt.Sprintf("decode-%d", n), func(b *testing.B) {
			folded, texts, _ := benchRules(b, n, "folded")
			written := make([]string, len(texts))
			for i, t := range texts {
				written[i] = string(t)
			}
			letters := 0
			benchRatio(b, texts, folded, func(i int) {
				for _, r := range written[i] {
					letters += int(r & 1)
				}
			})
			if letters == 0 {
				b.Fatal("nothing was read")
			}
		})
	}
}

func benchRatio(b *testing.B, texts [][]byte, folded *filter.Filter, other func(i int)) {
	b.Helper()
	ours, theirs := time.Hour, time.Hour
	for b.Loop() {
		start := time.Now()
		for _, t := range texts {
			folded.Scan(benchSpans[:0], t)
		}
		ours = min(ours, time.Since(start))
		start = time.Now()
		for i := range texts {
			other(i)
		}
		theirs = min(theirs, time.Since(start))
	}
	b.ReportMetric(float64(theirs)/float64(ours), "×")
	b.ReportMetric(float64(ours.Nanoseconds())/float64(len(texts)), "ns/message")
	b.ReportMetric(0, "ns/op")
}
