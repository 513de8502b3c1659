// Package corpus has texts, word lists and evasions for measurements and tests, and the
// check for false positives, which tries a list on ordinary messages.
//
// All results depend only on the arguments: the same seed gives the same bytes on every
// machine. The vocabulary is public data with frequencies (see README.md). The chat
// templates and the evaluation list were written for this project.
//
// The texts are not arranged to be easy for a filter: words are next to each other by
// chance, and parts of ordinary chat that also occur in listed words are kept.
package corpus

import (
	"bytes"
	"compress/gzip"
	_ "embed"
	"fmt"
	"io"
	"sort"
	"strconv"
	"strings"
	"sync"
)

//go:embed data/chinese.txt.gz
var chineseData []byte

//go:embed data/english.txt.gz
var englishData []byte

// A vocabulary has words and their frequencies.
type vocabulary struct {
	common     []string
	cumulative []float64 // sum of the frequencies of common[:i+1]
	rare       []string
}

var (
	chinese = sync.OnceValue(func() *vocabulary { return unpack("chinese", chineseData) })
	english = sync.OnceValue(func() *vocabulary { return unpack("english", englishData) })
)

// unpack reads a file of the command gen: lines with a frequency and the words that have
// it, a line "rare", then such lines for rarer words.
//
//	120 house water
//	rare
//	0.05 quoin
func unpack(name string, data []byte) *vocabulary {
	z, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		panic(fmt.Sprintf("corpus: the built-in %s vocabulary: %v", name, err))
	}
	text, err := io.ReadAll(z)
	if err != nil {
		panic(fmt.Sprintf("corpus: the built-in %s vocabulary: %v", name, err))
	}

	v := &vocabulary{}
	sum := 0.0
	rare := false
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if fields[0] == "rare" {
			rare = true
			continue
		}
		if rare {
			v.rare = append(v.rare, fields[1:]...)
			continue
		}

		count, err := strconv.ParseFloat(fields[0], 64)
		if err != nil {
			panic(fmt.Sprintf("corpus: the built-in %s vocabulary: %v", name, err))
		}
		for _, word := range fields[1:] {
			sum += count
			v.common = append(v.common, word)
			v.cumulative = append(v.cumulative, sum)
		}
	}
	return v
}

// draw returns a random common word, according to the frequencies.
func (v *vocabulary) draw(r *random) string {
	x := r.float() * v.cumulative[len(v.cumulative)-1]
	return v.common[sort.SearchFloat64s(v.cumulative, x)]
}
