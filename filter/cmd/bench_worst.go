package cmd

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
)

// The slowest texts that a sender who knows the list and the engine could write.

// A family is a group of texts that are slow for the same reason. They are made from
// listed words.
type family struct {
	name  string
	write func(dst []byte, word string) []byte // appends the next piece of a text, made from one listed word
}

var families = []family{
	{"listed words", func(dst []byte, w string) []byte { return append(dst, w...) }},
	{"listed words without their last letter", func(dst []byte, w string) []byte { return append(dst, withoutLastLetter(w)...) }},
	{"the same, three times each", func(dst []byte, w string) []byte { return append(dst, strings.Repeat(withoutLastLetter(w), 3)...) }},
	{"three letters of listed words", func(dst []byte, w string) []byte {
		letters := []rune(w)
		return append(dst, string(letters[:min(3, len(letters))])...)
	}},
	{"listed words with symbols inserted", func(dst []byte, w string) []byte {
		for _, r := range withoutLastLetter(w) {
			dst = append(utf8.AppendRune(dst, r), "-.-"...)
		}
		return dst
	}},
	{"listed words with each letter three times", func(dst []byte, w string) []byte {
		for _, r := range withoutLastLetter(w) {
			dst = append(dst, strings.Repeat(string(r), 3)...)
		}
		return dst
	}},
	{"leetspeak", func(dst []byte, w string) []byte { return append(dst, "@$!|"+withoutLastLetter(w)+"l33t!"...) }},
	{"one letter", func(dst []byte, _ string) []byte { return append(dst, 'a') }},
	{"combining marks", func(dst []byte, _ string) []byte { return append(dst, "a\u0301\u0308\u0336\u0332\u0301\u0308"...) }},
	{"characters without width", func(dst []byte, w string) []byte {
		for _, r := range withoutLastLetter(w) {
			dst = append(utf8.AppendRune(dst, r), "\u200b"...)
		}
		return dst
	}},
	{"emoji", func(dst []byte, _ string) []byte { return append(dst, "😂🔥"...) }},
	{"bytes that are not UTF-8", func(dst []byte, _ string) []byte { return append(dst, 0xe4, 0xff, 0x80) }},
}

// withoutLastLetter returns a word without its last letter.
func withoutLastLetter(word string) string {
	_, size := utf8.DecodeLastRuneInString(word)
	return word[:len(word)-size]
}

// worstLengths are the length of a short message, and the default maximum in core.
var worstLengths = []int{100, 4096}

const worstTexts = 64 // texts for each family and length

// worstCase is the cost of a byte in the texts of a family, relative to ordinary chat.
type worstCase struct {
	Family string  `json:"family"`
	Bytes  int     `json:"bytes"` // of a text
	MBs    float64 `json:"mb_s"`
	Ratio  float64 `json:"ratio"`
}

// worstCases measures all families, in turns with ordinary chat. For each family it
// returns the length with the higher cost per byte.
func worstCases(ctx context.Context, f *filter.Filter, words []string, clean [][]byte, seconds float64) ([]worstCase, error) {
	// Index 0 of all and texts is ordinary chat, so out[i] belongs to their index i+1.
	chat := &contestant{scan: f.Scan, filter: f}
	all := []*contestant{chat}
	out := []worstCase{}
	texts := [][][]byte{clean}
	for _, fam := range families {
		for _, n := range worstLengths {
			all = append(all, &contestant{scan: f.Scan, filter: f})
			texts = append(texts, fam.texts(words, n))
			out = append(out, worstCase{Family: fam.name, Bytes: n})
		}
	}

	end := time.Now().Add(time.Duration(seconds * float64(time.Second)))
	for first := true; first || time.Now().Before(end); first = false {
		for i, c := range all {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			c.bestScanTime = bestPassTime(c.bestScanTime, texts[i], c.pass)
		}
	}

	perByte := func(i int) float64 {
		return float64(all[i].bestScanTime.Nanoseconds()) / float64(totalBytes(texts[i]))
	}
	for i := range out {
		out[i].MBs = 1e3 / perByte(i+1) // one byte per nanosecond is 1,000 MB/s
		out[i].Ratio = perByte(i+1) / perByte(0)
	}

	// Keep the slowest result of each family.
	slices.SortStableFunc(out, func(a, b worstCase) int { return cmp.Compare(b.Ratio, a.Ratio) })
	seen := map[string]bool{}
	return slices.DeleteFunc(out, func(w worstCase) bool {
		again := seen[w.Family]
		seen[w.Family] = true
		return again
	}), nil
}

// texts returns the family's texts, each of up to n bytes.
func (fam family) texts(words []string, n int) (texts [][]byte) {
	next := 0
	for range worstTexts {
		var text []byte
		for tries := 0; len(text) < n && tries < 2*n; tries++ {
			next = (next + 7919) % len(words) // a prime, so that consecutive words are not neighbours in the list
			text = fam.write(text, words[next])
		}
		texts = append(texts, text[:min(n, len(text))])
	}
	return texts
}

// latency has the times of single calls of Scan.
type latency struct {
	Idle   latencyQuantiles `json:"idle"`
	Reload latencyQuantiles `json:"reload"` // while another list is compiled
}

type latencyQuantiles struct {
	P50  float64 `json:"p50_us"`
	P999 float64 `json:"p999_us"`
}

// reloadRounds is how often the latency is measured. Idle and Reload each keep the round with the lowest
// 99.9th percentile, which other load on the machine has disturbed least.
const reloadRounds = 5

// measureLatency measures every call: when the machine is idle, and while another
// goroutine compiles a large list.
func measureLatency(ctx context.Context, f *filter.Filter, texts [][]byte, large []filter.Entry) (l latency, err error) {
	keepBest := func(best *latencyQuantiles, o latencyQuantiles) {
		if best.P999 == 0 || o.P999 < best.P999 {
			*best = o
		}
	}

	for range reloadRounds {
		if err := ctx.Err(); err != nil {
			return l, err
		}

		compiled := make(chan error, 1)
		go func() {
			_, err := filter.Compile(large, filter.Options{})
			compiled <- err
		}()
		var whileCompiling histogram
		for done := false; !done; {
			whileCompiling.measure(f, texts)
			select {
			case err = <-compiled:
				done = true
			default:
			}
		}
		if err != nil {
			return l, err
		}
		keepBest(&l.Reload, whileCompiling.summary())

		var idle histogram
		for idle.n < whileCompiling.n {
			idle.measure(f, texts)
		}
		keepBest(&l.Idle, idle.summary())
	}
	return l, nil
}

// A histogram counts durations, with 8 steps for each doubling.
type histogram struct {
	count [64 << subBucketBits]int
	n     int
}

// subBucketBits is the number of bits that select one of the 8 steps.
const subBucketBits = 3

func (t *histogram) measure(f *filter.Filter, texts [][]byte) {
	var buffer [256]filter.Span
	for _, text := range texts {
		start := time.Now()
		f.Scan(buffer[:0], text)
		t.add(uint64(time.Since(start)))
	}
}

// add counts a duration. Its bucket depends on its magnitude and on its four highest bits.
func (t *histogram) add(ns uint64) {
	shift := max(0, bits.Len64(ns)-1-subBucketBits)
	t.count[min(shift<<subBucketBits+int(ns>>shift), len(t.count)-1)]++
	t.n++
}

func (t *histogram) summary() latencyQuantiles {
	return latencyQuantiles{P50: t.quantile(0.5), P999: t.quantile(0.999)}
}

// quantile returns microseconds.
func (t *histogram) quantile(q float64) float64 {
	rest := int(float64(t.n) * (1 - q))
	for i := len(t.count) - 1; i >= 0; i-- {
		rest -= t.count[i]
		if rest < 0 {
			// Return the lower bound of bucket i. This is the inverse of the calculation in add.
			shift := max(0, i>>subBucketBits-1)
			return float64(uint64(i-shift<<subBucketBits)<<shift) / 1e3
		}
	}
	return 0
}
