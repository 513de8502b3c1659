package filter_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// family is a group of texts that are slow for the same reason.
type family struct {
	name  string
	texts [][]byte
	// hits says that the texts consist only of listed words, so that each word is
	// verified and reported.
	hits bool
}

// slowest makes the slowest texts that we could think of for a filter of these words.
// They are as long as one long chat message, or as many.
func slowest(words []string, r *rand.Rand) []family {
	const size, texts = 600, 60
	fill := func(piece func() string) [][]byte {
		var all [][]byte
		for range texts {
			var b []byte
			for len(b) < size {
				b = append(b, piece()...)
			}
			all = append(all, b)
		}
		return all
	}
	word := func() string { return words[r.IntN(len(words))] }
	runes := func(w string) []string { return strings.Split(w, "") }
	head := func() string { // a listed word without its last letter
		w := word()
		_, last := utf8.DecodeLastRuneInString(w)
		return w[:len(w)-last]
	}
	stretch := func(w string, times int) (stretched string) { // repeats each letter
		for _, c := range runes(w) {
			stretched += strings.Repeat(c, times)
		}
		return stretched
	}
	leet := strings.NewReplacer("a", "@", "i", "!", "s", "$", "l", "|")
	repeat := func(piece func() string) [][]byte { // each text repeats one piece
		var all [][]byte
		for range texts {
			p := piece()
			all = append(all, []byte(strings.Repeat(p, size/len(p)+1)))
		}
		return all
	}
	var deep []string // the prefixes that most words share
	counts := map[string]int{}
	for _, w := range words {
		for i := range w {
			if utf8.RuneCountInString(w[:i]) >= 3 {
				counts[w[:i]]++
				if counts[w[:i]] == 3 {
					deep = append(deep, w[:i])
				}
			}
		}
	}
	longest := words[0]
	for _, w := range words {
		if utf8.RuneCountInString(w) > utf8.RuneCountInString(longest) {
			longest = w
		}
	}
	return []family{
		{name: "one letter", texts: repeat(func() string { return runes(word())[0] })},
		{name: "two letters in turn", texts: repeat(func() string { w := runes(word()); return w[0] + w[1%len(w)] })},
		{name: "first letters, repeated", texts: repeat(func() string { w := runes(word()); return strings.Repeat(w[0], 23) + strings.Repeat(w[1%len(w)], 23) })},
		{hits: true, name: "words", texts: fill(word)},
		{hits: true, name: "words with spaces", texts: fill(func() string { return word() + " " })},
		{hits: true, name: "one word", texts: repeat(word)},
		{name: "words but the last letter", texts: fill(head)},
		{name: "one word but its last letter", texts: repeat(head)},
		{name: "words but the last letter, spaced", texts: fill(func() string { return head() + " " })},
		{name: "words but the last letter, repeated letters", texts: fill(func() string { return stretch(head(), 3) })},
		{hits: true, name: "letters repeated thrice", texts: fill(func() string { return stretch(word(), 3) })},
		{hits: true, name: "letters repeated thirty times", texts: fill(func() string { return stretch(word(), 30) })},
		{hits: true, name: "words dotted", texts: fill(func() string { return strings.Join(runes(word()), "...") })},
		{hits: true, name: "words with zero-width characters", texts: fill(func() string { return strings.Join(runes(word()), "\u200b") })},
		{hits: true, name: "words with much that is invisible", texts: fill(func() string { return strings.Join(runes(word()), strings.Repeat("\u200b", 30)) })},
		{name: "words but the last letter, with zero-width characters", texts: fill(func() string { return strings.Join(runes(head()), "\u200b") })},
		{hits: true, name: "words in leetspeak's symbols", texts: fill(func() string { return leet.Replace(word()) + " $a@ " })},
		{hits: true, name: "words, and symbols everywhere", texts: fill(func() string { return strings.Join(runes(word()), "@") })},
		{name: "beginnings that words share", texts: fill(func() string {
			if len(deep) == 0 {
				return head()
			}
			return deep[r.IntN(len(deep))]
		})},
		{hits: true, name: "first letter again and again before words", texts: fill(func() string { w := word(); return strings.Repeat(runes(w)[0], 6) + w })},
		{hits: true, name: "first letter apart before words", texts: fill(func() string { w := word(); return strings.Repeat(runes(w)[0]+".", 6) + w })},
		{hits: true, name: "words inside other words", texts: fill(func() string { return "x" + word() + "x" })},
		{name: "the longest word but its end", texts: repeat(func() string { _, n := utf8.DecodeLastRuneInString(longest); return longest[:len(longest)-n] })},
		{hits: true, name: "mathematical letters", texts: fill(func() string {
			w, _ := corpus.Evasions()[3].Apply(word(), r.Uint64())
			return w
		})},
		{hits: true, name: "combining marks", texts: repeat(func() string { return word() + strings.Repeat("\u0301", 40) })},
		{name: "damaged", texts: repeat(func() string { return "\xff\xe4\xbd" + head() })},
	}
}

// No text takes many more steps than ordinary chat of the same length.
// BenchmarkSlowestTexts measures the time of the same texts.
func TestWorstCaseCostIsBounded(t *testing.T) {
	need.Tier(t, need.Slow)
	withSteps(t, noTextIsMuchDearerThanOrdinaryOnes)
}

func noTextIsMuchDearerThanOrdinaryOnes(t *testing.T) {
	const (
		most = 3.0
		// maxRatioWithHits is the limit for texts that consist only of listed words. Every word
		// is verified and reported, and a text with leetspeak symbols is scanned twice.
		maxRatioWithHits = 6.0
	)
	for _, n := range []int{1000, 10_000, 100_000} {
		words := corpus.Words(n)
		f := compile(t, listed(t, words), "folded")
		perByte := func(texts [][]byte) float64 {
			return float64(steps(t, func() { scanAll(f, texts) })) / float64(bytesOf(texts))
		}
		ordinary := perByte(corpus.Clean(4000, 5))
		t.Logf("%d words: ordinary chat takes %.2f steps a byte", n, ordinary)
		for _, h := range slowest(words, rand.New(rand.NewPCG(1, 2))) {
			limit := most
			if h.hits {
				limit = maxRatioWithHits
			}
			ratio := perByte(h.texts) / ordinary
			t.Logf("%-55s %5.2f times as many", h.name, ratio)
			if ratio > limit {
				t.Errorf("%d words: %s: a byte takes %.2f times the steps of ordinary chat, want at most %g", n, h.name, ratio, limit)
			}
		}
	}
}

// BenchmarkSlowestTexts reports the CPU time per byte of each family, and how many times
// that of ordinary chat it is. Both times are the minimum of all passes.
func BenchmarkSlowestTexts(b *testing.B) {
	ordinary := corpus.Clean(4000, 5)
	for _, n := range []int{1000, 10_000, 100_000} {
		words := corpus.Words(n)
		f := compile(b, listed(b, words), "folded")
		perByte := func(texts [][]byte) float64 {
			size := bytesOf(texts)
			rounds := max(1, 200_000/size)
			before := proc.CPUTime()
			for range rounds {
				scanAll(f, texts)
			}
			return float64(proc.CPUTime()-before) / float64(rounds*size)
		}
		for _, h := range slowest(words, rand.New(rand.NewPCG(1, 2))) {
			b.Run(fmt.Sprintf("words=%d/%s", n, h.name), func(b *testing.B) {
				slow, usual := math.Inf(1), math.Inf(1)
				for b.Loop() {
					slow, usual = min(slow, perByte(h.texts)), min(usual, perByte(ordinary))
				}
				b.ReportMetric(slow, "ns/byte")
				b.ReportMetric(slow/usual, "×")
				b.ReportMetric(0, "ns/op")
			})
		}
	}
}

func scanAll(f *filter.Filter, texts [][]byte) {
	for _, text := range texts {
		benchSpans = f.Scan(benchSpans[:0], text)
	}
}

func bytesOf(texts [][]byte) (n int) {
	for _, text := range texts {
		n += len(text)
	}
	return n
}
