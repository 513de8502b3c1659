package filter_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/ops/proc"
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
				if counts[w[:i]]++; counts[w[:i]] == 3 {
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

// costs has the time per byte of the texts: the minimum of several passes. It is
// processor time, which is more reliable than wall-clock time on a busy machine.
type costs struct {
	f      *filter.Filter
	texts  [][]byte
	rounds int
	least  float64
}

func (c *costs) pass(dst []filter.Span) []filter.Span {
	bytes := 0
	before := proc.CPUTime()
	for range c.rounds {
		for _, m := range c.texts {
			dst = c.f.Scan(dst[:0], m)
			bytes += len(m)
		}
	}
	if each := float64(proc.CPUTime()-before) / float64(bytes); c.least == 0 || each < c.least {
		c.least = each
	}
	return dst
}

func TestNoTextIsMuchDearerThanOrdinaryOnes(t *testing.T) {
	if raceDetector || testing.Short() {
		t.Skip("costs are measured without the race detector")
	}
	const (
		passes, more = 10, 4 // more: how often a result that seems too slow is measured again
		most         = 3.0
		// mostOfHits is the limit for texts that consist only of listed words. They miss
		// the goal of 3. To find, verify and report a word costs about three times as
		// much as to scan its letters, and a text with leetspeak symbols is scanned
		// twice. The limit finds a mistake that makes the time quadratic.
		mostOfHits = 15.0
	)
	for _, n := range []int{1000, 10_000, 100_000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			runtime.LockOSThread() // preempted counts for one thread
			defer runtime.UnlockOSThread()
			words := corpus.Words(n)
			f := compile(t, listed(t, words), "folded")
			families := slowest(words, rand.New(rand.NewPCG(1, 2)))
			clean := &costs{f: f, texts: corpus.Clean(4000, 5), rounds: 1}
			all := []*costs{clean}
			for _, h := range families {
				all = append(all, &costs{f: f, texts: h.texts, rounds: max(1, 200_000/len(bytes.Join(h.texts, nil)))})
			}
			dst := make([]filter.Span, 0, 4096)
			for range passes {
				for _, c := range all {
					dst = c.pass(dst)
				}
			}
			t.Logf("%-55s %6.2f ns a byte", "ordinary chat", clean.least)
			for i, h := range families {
				c, bound := all[i+1], most
				if h.hits {
					bound = mostOfHits
				}
				disturbed := 0
				for n := 0; n < more*passes && c.least > bound*clean.least; n++ {
					before := preempted()
					dst = clean.pass(dst)
					dst = c.pass(dst)
					if preempted() != before {
						disturbed++
					}
				}
				// Other processes evict the filter's tables from the processor's caches. That costs
				// these texts more than ordinary chat, so a busy machine can only check a wider limit.
				if disturbed > more*passes/2 {
					bound *= 2
				}
				ratio := c.least / clean.least
				t.Logf("%-55s %6.2f ns a byte, %5.2f times as much", h.name, c.least, ratio)
				if ratio > bound {
					t.Errorf("%s: a byte costs %.2f times as much as in ordinary chat, want at most %.0f", h.name, ratio, bound)
				}
			}
		})
	}
}
