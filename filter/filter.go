package filter

import (
	"cmp"
	"fmt"
	"slices"
	"unicode/utf8"
)

// Span is a match: the bytes from Start to End of the original text, and the index of the
// entry among the entries that were compiled.
type Span struct {
	Start, End int32
	Entry      uint32
}

// MaxText is the number of bytes that one call reads; the rest of a longer text is
// ignored. No message is that long, and offsets fit into 32 bits.
const MaxText = 1 << 30

// Options of Compile.
type Options struct {
	// Engine selects the engine: "folded" or "cloudflare". If it is empty, Compile
	// chooses by the size of the list; Filter.Engine returns the choice.
	Engine string
}

// A Filter is a set of compiled entries. It is immutable and safe for concurrent use.
type Filter struct {
	rules      rules
	words      matcher // listed words
	allowed    matcher // exceptions
	sounds     matcher // entries marked Strict, by their pinyin syllables
	composable uint64  // bits of scanner.seen which show that the text may have letters to compose
	accents    bool    // at least one exception counts only if the text has its accents, so shorter exceptions must be found too
}

// Compile makes a filter from entries. An error names the invalid entry and the reason.
func Compile(entries []Entry, o Options) (*Filter, error) {
	if len(entries) > MaxEntries {
		return nil, fmt.Errorf("%d entries: at most %d are allowed; split them into several sets", len(entries), MaxEntries)
	}

	f := &Filter{rules: newRules(entries), composable: composableLetters}
	var words, allowed, sounds builder
	var exceptions accents
	exceptions.addExceptions(entries)
	for i := range entries {
		e := &entries[i]
		if err := checkEntry(e); err != nil {
			return nil, entryError(e, err)
		}
		if hasKana(e.Word) {
			f.composable |= composableKana
		}

		word := f.rules.word(uint32(i))
		p, err := newPattern(word)
		if err != nil {
			return nil, entryError(e, err)
		}

		target := &words
		if e.Allow {
			target = &allowed
		} else {
			exceptions.markExceptions(p, &f.rules)
		}
		target.add(uint32(i), p, e)

		// An Arabic word with ة gets a second pattern, for its common spelling with ه.
		if other := otherHeh(word, e.Match); other != word {
			if p, err = newPattern(other); err != nil {
				return nil, entryError(e, err)
			}
			target.add(uint32(i), p, e)
		}

		if e.Strict && !e.Allow {
			if p, ok := soundPattern(e.Word); ok { // only words of Han characters have syllables
				sounds.add(uint32(i), p, e)
			}
		}
	}

	var err error
	if f.words, err = words.build(o.Engine, &f.rules, &folds); err != nil {
		return nil, err
	}
	if len(allowed.entry)+len(allowed.symbols) > 0 {
		if f.allowed, err = allowed.build(folded, &f.rules, &folds); err != nil {
			return nil, err
		}
	}
	f.accents = exceptions.marked
	f.sounds, err = sounds.buildSounds(&f.rules)
	return f, err
}

func entryError(e *Entry, err error) error {
	if e.Line > 0 {
		return fmt.Errorf("line %d: %.80q: %w", e.Line, e.Word, err)
	}
	return fmt.Errorf("%.80q: %w", e.Word, err)
}

func checkEntry(e *Entry) error {
	switch {
	case len(e.Word) > MaxWordBytes:
		return errLongBytes
	case e.Match > Legacy:
		return fmt.Errorf("%v: use Exact, Normal or Loose", e.Match)
	case e.Allow:
		return nil
	case e.Action <= Pass || e.Action > Block:
		return fmt.Errorf("action %v: use flag to block", e.Action)
	case e.Severity < MinSeverity || e.Severity > MaxSeverity:
		return fmt.Errorf("severity %d: use %d to %d", e.Severity, MinSeverity, MaxSeverity)
	}
	return nil
}

// Len is the number of entries.
func (f *Filter) Len() int { return len(f.rules.meta) }

// MemBytes is the memory that this filter uses, without the tables that all filters
// share.
func (f *Filter) MemBytes() int {
	return f.rules.bytes() + f.words.bytes() + f.allowed.bytes() + f.sounds.bytes()
}

// Engine returns the name of the engine that searches for the words: "folded" or
// "cloudflare".
func (f *Filter) Engine() string { return f.words.name() }

// Entry returns entry i.
func (f *Filter) Entry(i uint32) Entry { return f.rules.entry(i) }

// Scan appends the matches in a text. Matches do not overlap: the leftmost one wins, and
// of several that begin at the same place the longest. A match inside a match of an
// allowed entry does not count. Scan does not allocate while dst has space.
func (f *Filter) Scan(dst []Span, text []byte) []Span {
	if len(text) > MaxText {
		text = text[:MaxText]
	}

	firstNew := len(dst)
	dst, ok := f.words.collect(dst, text, matchOptions{f: f, longest: true, composable: f.composable})
	switch {
	case !ok:
		return f.scanComposed(dst[:firstNew], text)
	case len(dst) == firstNew:
		return dst
	}

	if mayHaveLink(text) { // the longest match may be dropped where a shorter one counts
		dst, _ = f.words.collect(dst[:firstNew], text, matchOptions{f: f})
	}
	return append(dst[:firstNew], f.choose(dst[firstNew:], text)...)
}

// scanComposed appends the matches in a text with letters that must be composed first, such as decomposed Korean.
// It scans a composed copy of the same length, so the offsets are valid for the original text.
func (f *Filter) scanComposed(dst []Span, text []byte) []Span {
	composed := composedTexts.Get().(*[]byte)
	defer composedTexts.Put(composed)
	*composed = compose(*composed, text)

	firstNew := len(dst)
	dst, _ = f.words.collect(dst, *composed, matchOptions{f: f, longest: !mayHaveLink(text)})
	dst = append(dst[:firstNew], f.choose(dst[firstNew:], *composed)...)
	includeFiller(dst[firstNew:], *composed)
	return dst
}

// choose removes spans that an allowed entry covers and spans that overlap an earlier or
// longer one, in place.
func (f *Filter) choose(spans []Span, text []byte) []Span {
	spans = f.uncovered(spans, text)
	sortSpans(spans)

	kept := spans[:0]
	end := int32(0)
	for _, s := range spans {
		if s.Start >= end {
			kept = append(kept, s)
			end = s.End
		}
	}
	return kept
}

// uncovered removes the spans that lie inside a link or a match of an allowed entry, in
// place.
func (f *Filter) uncovered(spans []Span, text []byte) []Span {
	if len(spans) > 0 && mayHaveLink(text) {
		spans = f.rules.outsideLinks(spans, text)
	}
	if f.allowed.count == 0 || len(spans) == 0 {
		return spans
	}

	var buffer [16]Span
	allowed, _ := f.allowed.collect(buffer[:0], text, matchOptions{f: f, longest: !f.accents})
	allowed = f.dropWithoutAccents(allowed, text)
	if len(allowed) == 0 {
		return spans
	}

	sortSpans(allowed)
	for i := 1; i < len(allowed); i++ { // End becomes the largest end of all matches that begin here or earlier
		allowed[i].End = max(allowed[i].End, allowed[i-1].End)
	}

	kept := spans[:0]
	for _, s := range spans {
		// allowed[:i] are the exceptions that begin at the span or before it.
		i, _ := slices.BinarySearchFunc(allowed, s.Start+1, func(a Span, at int32) int { return cmp.Compare(a.Start, at) })
		if i == 0 || allowed[i-1].End < s.End {
			kept = append(kept, s)
		}
	}
	return kept
}

// Verdict is the decision for a text.
type Verdict struct {
	Action   Action
	Severity uint8
	Entry    uint32 // the entry that decided; has no meaning if Action is Pass
}

// Judge returns the strongest action of all matches whose severity is at least
// minSeverity, overlapping matches included. If several matches have this action, it
// returns the entry with the highest severity. Judge does not allocate if nothing is
// found.
func (f *Filter) Judge(text []byte, minSeverity uint8) Verdict {
	if len(text) > MaxText {
		text = text[:MaxText]
	}

	var buffer [16]Span
	options := matchOptions{f: f, severity: minSeverity, composable: f.composable}
	spans, ok := f.words.collect(buffer[:0], text, options)
	if ok {
		return f.verdict(spans, text, options)
	}

	// The text has letters that must be composed first.
	composed := composedTexts.Get().(*[]byte)
	defer composedTexts.Put(composed)
	*composed = compose(*composed, text)
	options.composable = 0
	spans, _ = f.words.collect(buffer[:0], *composed, options)
	return f.verdict(spans, *composed, options)
}

// verdict returns the verdict for the words that were found in a text.
func (f *Filter) verdict(spans []Span, text []byte, options matchOptions) (v Verdict) {
	for _, s := range f.uncovered(spans, text) {
		m := &f.rules.meta[s.Entry]
		if m.action > v.Action || m.action == v.Action && m.severity > v.Severity {
			v = Verdict{m.action, m.severity, s.Entry}
		}
	}

	// If no word matches, search by sound. Such a match only flags the message.
	if v.Action == Pass && f.sounds.count > 0 {
		var buffer [16]Span
		options.composable = 0
		spans, _ := f.sounds.collect(buffer[:0], text, options)
		for _, s := range f.uncovered(spans, text) {
			if m := &f.rules.meta[s.Entry]; v.Action == Pass || m.severity > v.Severity {
				v = Verdict{Flag, m.severity, s.Entry}
			}
		}
	}
	return v
}

// AppendMasked appends the text with an asterisk for each character of a match whose
// action is Mask or stronger. The number of characters does not change.
func (f *Filter) AppendMasked(dst, text []byte, minSeverity uint8) []byte {
	dst, _ = f.AppendMaskedExcept(dst, text, minSeverity, Pass)
	return dst
}

// AppendMaskedExcept is AppendMasked without the matches that have one action, such as Hold
// for an approved message. It also returns the strongest action that it has masked, or Pass.
func (f *Filter) AppendMaskedExcept(dst, text []byte, minSeverity uint8, except Action) (_ []byte, strongest Action) {
	var buffer [16]Span
	scanned := text
	if uncomposed(text, f.composable) {
		composed := composedTexts.Get().(*[]byte)
		defer composedTexts.Put(composed)
		*composed = compose(*composed, text)
		scanned = *composed
	}

	spans, _ := f.words.collect(buffer[:0], scanned, matchOptions{f: f, severity: minSeverity})
	spans = f.uncovered(spans, scanned)
	sortSpans(spans)
	wasComposed := len(scanned) > 0 && len(text) > 0 && &scanned[0] != &text[0]
	if wasComposed {
		includeFiller(spans, scanned)
	}

	written := int32(0)
	for _, s := range spans {
		action := f.rules.meta[s.Entry].action
		if action < Mask || action == except {
			continue
		}
		strongest = max(strongest, action)
		if s.End <= written {
			continue
		}

		from := max(s.Start, written)
		dst = append(dst, text[written:from]...)
		for rest := text[from:s.End]; len(rest) > 0; { // utf8.RuneCount would allocate a string
			_, size := utf8.DecodeRune(rest)
			dst = append(dst, '*')
			rest = rest[size:]
		}
		written = s.End
	}
	return append(dst, text[written:]...), strongest
}
