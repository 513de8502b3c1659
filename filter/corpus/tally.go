package corpus

import (
	"cmp"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"github.com/barrage-im/barrage/filter"
)

// Limits of what a Tally keeps for an entry.
const (
	maxExamples = 3
	maxContext  = 24 // characters on each side of a match
	maxMatch    = 64 // characters of a match
)

// A Tally counts what a filter finds in messages. It keeps only a few short examples, so its
// memory does not depend on the number of messages.
type Tally struct {
	Messages int
	Hits     int                   // messages with a match
	Verdicts map[filter.Action]int // of those messages

	filter  *filter.Filter
	byEntry map[uint32]*EntryHits
	spans   []filter.Span
}

// EntryHits are the matches of one entry.
type EntryHits struct {
	Entry    uint32
	Hits     int // messages
	Folded   int // of those, messages that have the word only in another spelling
	Examples []Example
}

// An Example is a match with the text around it.
type Example struct {
	Text  string `json:"text"`
	Match string `json:"match"` // empty if only the sound matches
}

// NewTally returns an empty tally for a filter.
func NewTally(f *filter.Filter) *Tally {
	return &Tally{Verdicts: map[filter.Action]int{}, filter: f, byEntry: map[uint32]*EntryHits{}}
}

// Add scans a message.
func (t *Tally) Add(message []byte) {
	t.Messages++
	verdict := t.filter.Judge(message, filter.MinSeverity)
	if verdict.Action == filter.Pass {
		return
	}

	t.Hits++
	t.Verdicts[verdict.Action]++
	t.spans = t.filter.Scan(t.spans[:0], message)
	if len(t.spans) == 0 { // only the sound of a word matches, which Scan does not report
		t.spans = append(t.spans, filter.Span{Entry: verdict.Entry})
	}

	// Count the message once for each entry that it matches.
	slices.SortStableFunc(t.spans, func(a, b filter.Span) int { return cmp.Compare(a.Entry, b.Entry) })
	for rest := t.spans; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Entry == rest[0].Entry {
			n++
		}
		t.count(message, rest[:n])
		rest = rest[n:]
	}
}

// count adds a message with these matches of one entry.
func (t *Tally) count(message []byte, spans []filter.Span) {
	m := spans[0]
	h := t.byEntry[m.Entry]
	if h == nil {
		h = &EntryHits{Entry: m.Entry}
		t.byEntry[m.Entry] = h
	}
	h.Hits++

	word := t.filter.Entry(m.Entry).Word
	folded := !slices.ContainsFunc(spans, func(m filter.Span) bool { return sameSpelling(string(message[m.Start:m.End]), word) })
	if folded {
		h.Folded++
	}

	if folded && h.Folded == 1 { // another spelling is the likeliest false hit, so one is always shown
		h.Examples = h.Examples[:min(len(h.Examples), maxExamples-1)]
	}
	if len(h.Examples) < maxExamples {
		if e := excerpt(message, m); !slices.Contains(h.Examples, e) {
			h.Examples = append(h.Examples, e)
		}
	}
}

func sameSpelling(a, b string) bool {
	plain := func(s string) string { return strings.Join(strings.Fields(norm.NFC.String(s)), " ") }
	return a == b || strings.EqualFold(plain(a), plain(b))
}

func excerpt(message []byte, m filter.Span) Example {
	from, ellipsis := int(m.Start), ""
	for range maxContext {
		_, size := utf8.DecodeLastRune(message[:from])
		from -= size
	}
	if from > 0 {
		ellipsis = "…"
	}

	match := clip(message[m.Start:m.End], maxMatch)
	return Example{Text: ellipsis + string(message[from:m.Start]) + match + clip(message[m.End:], maxContext), Match: match}
}

// clip returns the first characters of a text.
func clip(text []byte, characters int) string {
	end := 0
	for range characters {
		_, size := utf8.DecodeRune(text[end:])
		end += size
	}
	if end < len(text) {
		return string(text[:end]) + "…"
	}
	return string(text)
}

// Percent returns the share of messages with a match.
func (t *Tally) Percent() float64 { return 100 * float64(t.Hits) / float64(max(1, t.Messages)) }

// Entries returns the entries that have matched, those with the most hits first.
func (t *Tally) Entries() []EntryHits {
	all := make([]EntryHits, 0, len(t.byEntry))
	for _, h := range t.byEntry {
		all = append(all, *h)
	}
	slices.SortFunc(all, func(a, b EntryHits) int { return cmp.Or(cmp.Compare(b.Hits, a.Hits), cmp.Compare(a.Entry, b.Entry)) })
	return all
}
