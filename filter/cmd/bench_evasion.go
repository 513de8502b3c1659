package cmd

import (
	"context"
	"slices"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
)

// evasionResult is the number of words that are found in spite of one evasion.
type evasionResult struct {
	Name     string `json:"name"`
	OneToOne bool   `json:"one_to_one"`
	Tried    int    `json:"tried"`
	Caught   int    `json:"caught"`
	Loose    int    `json:"caught_loose"`     // if all entries have match=loose
	Missed   string `json:"missed,omitempty"` // the first word that was missed
}

func (e evasionResult) percent(found int) float64 {
	return 100 * float64(found) / float64(max(1, e.Tried))
}

// maxEvaded is the maximum number of words for each evasion.
const maxEvaded = 2000

// evasions applies each evasion to the listed words, puts them into sentences, and counts
// the words that are found. Words that are not found even in their original spelling,
// because an allowed word covers them, are left out.
func evasions(ctx context.Context, f *filter.Filter, entries []filter.Entry) ([]evasionResult, error) {
	found := func(text string) bool { return f.Judge([]byte(text), filter.MinSeverity).Action != filter.Pass }

	entries = slices.Clone(entries)
	for i := range entries {
		entries[i].Match = filter.Loose
	}
	loose, err := filter.Compile(entries, filter.Options{})
	if err != nil {
		return nil, err
	}

	var words []string
	// corpus.Carry puts a word into a sentence. Its second argument is the seed that selects the sentence.
	for i := range entries {
		if !entries[i].Allow && found(corpus.Carry(entries[i].Word, uint64(i))) {
			words = append(words, entries[i].Word)
		}
	}

	var out []evasionResult
	for _, evasion := range corpus.Evasions() {
		result := evasionResult{Name: evasion.Name, OneToOne: evasion.OneToOne}
		for i, word := range words {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
			evaded, ok := evasion.Apply(word, uint64(i))
			if !ok {
				continue
			}

			if loose.Judge([]byte(corpus.Carry(evaded, uint64(i))), filter.MinSeverity).Action != filter.Pass {
				result.Loose++
			}
			result.Tried++
			if found(corpus.Carry(evaded, uint64(i))) {
				result.Caught++
			} else if result.Missed == "" {
				result.Missed = word + " → " + evaded
			}

			if result.Tried == maxEvaded {
				break
			}
		}
		out = append(out, result)
	}
	return out, nil
}

// falseHits counts the messages of ordinary chat with a match.
func falseHits(f *filter.Filter, clean [][]byte) (n int) {
	for _, m := range clean {
		if f.Judge(m, filter.MinSeverity).Action != filter.Pass {
			n++
		}
	}
	return n
}
