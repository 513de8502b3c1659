package spam

import (
	"bytes"
	"strings"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol"
)

// A wordList has a room's own blocked words.
type wordList struct {
	folded  *filter.Filter
	literal [][]byte // the rare words that package filter refuses
}

func compileWords(words []string) *wordList {
	if len(words) == 0 {
		return nil
	}

	options := filter.Options{Engine: "folded"} // the other engine takes 4 KiB for each letter
	entries := make([]filter.Entry, len(words))
	for i, word := range words {
		entries[i] = filter.NewEntry(strings.TrimSpace(word), filter.Block)
	}

	var w wordList
	var err error
	if w.folded, err = filter.Compile(entries, options); err == nil {
		return &w
	}

	// Find the words that do not compile, and search for those literally.
	var usable []filter.Entry
	for _, e := range entries {
		if _, err := filter.Compile([]filter.Entry{e}, options); err != nil {
			w.literal = append(w.literal, []byte(e.Word))
		} else {
			usable = append(usable, e)
		}
	}
	if w.folded, err = filter.Compile(usable, options); err != nil {
		panic("spam: words that compile one by one do not compile together: " + err.Error())
	}
	return &w
}

// Words returns the verdict of the room's own words, which are found in the same spellings as those of a word list.
func (r *Rules) Words(text []byte) Hit {
	if r == nil || r.words == nil {
		return Hit{}
	}

	var buffer [4]filter.Span
	if spans := r.words.folded.Scan(buffer[:0], text); len(spans) > 0 {
		return newHit(filter.Block, protocol.RuleWords, text[spans[0].Start:spans[0].End])
	}

	for _, word := range r.words.literal {
		if bytes.Contains(text, word) {
			return newHit(filter.Block, protocol.RuleWords, word)
		}
	}
	return Hit{}
}

// MaskWords returns the text with asterisks in place of the room's own words. The result may be the text itself.
func (r *Rules) MaskWords(text []byte) []byte {
	if r.Words(text).Action == filter.Pass {
		return text
	}
	text = r.words.folded.AppendMasked(nil, text, filter.MinSeverity)
	for _, word := range r.words.literal {
		text = bytes.ReplaceAll(text, word, appendStars(nil, word))
	}
	return text
}
