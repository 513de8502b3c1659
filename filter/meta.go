package filter

import (
	"slices"
	"strings"

	"github.com/barrage-im/barrage/filter/fold"
)

// rules contains the data of all entries in a packed form. With pointers, every garbage
// collection would have to follow them.
type rules struct {
	text  string // all words, one after the other; each followed by its composed form, if that differs
	meta  []meta
	kinds []kind // each combination of language and categories once
}

// meta is the packed form of one Entry.
type meta struct {
	at             uint32 // offset in rules.text
	line           uint32
	size           uint16 // length of the word in bytes
	kind           uint16 // index in rules.kinds
	action         Action
	severity       uint8
	match          Match
	flags          uint8
	letters        letterRules
	ignoreAlphabet bool
}

// The bits of meta.flags. The first four are the fields Left, Right, Allow and Strict of an Entry.
const (
	metaLeft = 1 << iota
	metaRight
	metaAllow
	metaStrict
	metaAccents  // an exception that counts only if the text has its accents
	metaPrefixed // an Arabic word, which may have a prefix
	metaChecked  // the entry is Normal or Exact, so the spelling of a match is checked
	metaPlain    // the entry is Normal, folding does not change its word, and I is the capital of i
)

type kind struct {
	language   string
	categories []string
}

// maxKinds is the maximum number of combinations of language and categories. Entries with
// further combinations are still found, but lose their language and categories.
const maxKinds = 1 << 16

func newRules(entries []Entry) rules {
	size := 0
	for i := range entries {
		size += min(len(entries[i].Word), MaxWordBytes)
	}
	var text strings.Builder
	text.Grow(size)

	r := rules{meta: make([]meta, len(entries)), kinds: []kind{{}}}
	kindIndexes := map[string]uint16{"": 0}
	for i := range entries {
		e := &entries[i]
		word := e.Word[:min(len(e.Word), MaxWordBytes)]
		m := meta{at: uint32(text.Len()), size: uint16(len(word)), line: uint32(e.Line), action: e.Action, severity: e.Severity, match: e.Match}
		text.WriteString(word)
		composed := composedWord(word)
		if composed != word {
			text.WriteString(composed)
		}

		m.letters = newLetterRules(e, composed)
		m.ignoreAlphabet = e.IgnoreAlphabet
		plain := e.Match == Normal && !m.letters.alphabet.DotlessI() &&
			!strings.ContainsFunc(word, func(r rune) bool { return fold.Fine(r) != r })
		m.flags = flagIf(e.Left, metaLeft) |
			flagIf(e.Right, metaRight) |
			flagIf(e.Allow, metaAllow) |
			flagIf(e.Strict, metaStrict) |
			flagIf(takesPrefix(e), metaPrefixed) |
			flagIf(e.Match <= Exact, metaChecked) |
			flagIf(plain, metaPlain)

		if e.Language != "" || len(e.Categories) > 0 {
			name := e.Language + "\x00" + strings.Join(e.Categories, "\x00")
			k, ok := kindIndexes[name]
			if !ok && len(r.kinds) < maxKinds {
				k = uint16(len(r.kinds))
				kindIndexes[name] = k
				r.kinds = append(r.kinds, kind{strings.Clone(e.Language), slices.Clone(e.Categories)})
			}
			m.kind = k
		}
		r.meta[i] = m
	}

	r.text = text.String()
	return r
}

func flagIf(on bool, flag uint8) uint8 {
	if on {
		return flag
	}
	return 0
}

// word returns an entry's word in the form in which texts are scanned.
func (r *rules) word(i uint32) string {
	// The composed form is stored last, so it ends where the next entry begins.
	end := len(r.text)
	if int(i)+1 < len(r.meta) {
		end = int(r.meta[i+1].at)
	}
	return r.text[end-int(r.meta[i].size) : end] // composing keeps the size
}

func (r *rules) entry(i uint32) Entry {
	m := &r.meta[i]
	k := &r.kinds[m.kind]
	return Entry{
		Word: r.text[m.at : m.at+uint32(m.size)], Language: k.language, Categories: k.categories,
		Severity: m.severity, Action: m.action, Match: m.match, Line: int(m.line), IgnoreAlphabet: m.ignoreAlphabet,
		Left: m.flags&metaLeft != 0, Right: m.flags&metaRight != 0, Allow: m.flags&metaAllow != 0, Strict: m.flags&metaStrict != 0,
	}
}

func (r *rules) bytes() int {
	const metaBytes, kindBytes = 20, 40
	return len(r.text) + metaBytes*len(r.meta) + kindBytes*len(r.kinds)
}
