package corpus

import (
	"cmp"
	_ "embed"
	"fmt"
	"slices"
	"strings"
	"sync"
	"unicode"

	"github.com/barrage-im/barrage/filter"
)

// MaxPercent is the share of a language's ordinary messages that a list may match. More is
// probably a mistake in the list.
const MaxPercent = 5

// maxGaps is the number of scripts and languages that Gaps.String names.
const maxGaps = 10

//go:embed data/languages.txt
var languageData string

// A language has built-in ordinary messages.
type language struct {
	name     string
	tags     []string
	scripts  []string
	messages func() [][]byte
}

// languages are all languages with built-in messages. The first has the messages of Canary.
var languages = []language{
	{"Chinese and English", []string{"zh", "en"}, []string{"Han", "Latin"}, sync.OnceValue(Canary)},
	{"German", []string{"de"}, []string{"Latin"}, messagesOf("de")},
	{"Japanese", []string{"ja"}, []string{"Han", "Hiragana", "Katakana"}, messagesOf("ja")},
	{"Russian", []string{"ru"}, []string{"Cyrillic"}, messagesOf("ru")},
	{"Arabic", []string{"ar"}, []string{"Arabic"}, messagesOf("ar")},
}

func messagesOf(tag string) func() [][]byte {
	return sync.OnceValue(func() (messages [][]byte) {
		for _, line := range sections(languageData)[tag] {
			for message := range strings.SplitSeq(line, " | ") {
				messages = append(messages, []byte(message))
			}
		}
		return messages
	})
}

// A kind classifies a list entry by its script, such as "Latin", and its language tag without the region, such as "de".
// The script is empty if the entry has no letters, and the tag is empty if it names no language.
type kind struct{ script, tag string }

// covers reports whether an entry may be a word of the language.
func (l language) covers(k kind) bool {
	if k.tag != "" {
		return slices.Contains(l.tags, k.tag) && (k.script == "" || slices.Contains(l.scripts, k.script))
	}
	return slices.Contains(l.scripts, k.script)
}

// Findings are what a filter does with the built-in ordinary messages.
type Findings struct {
	// Languages begins with the canary corpus. Another language is left out if the list has
	// neither entries for it nor hits in it.
	Languages []LanguageResult
	Gaps      Gaps
}

// A LanguageResult is the result for one language.
type LanguageResult struct {
	*Tally
	Language string
	// Relevant says that the list has entries for the language, or hits in it.
	Relevant bool
	// Blamed is the share of messages, in percent, that a limit applies to. It leaves out
	// words that are common in this language by chance, as the English "die" is in German.
	Blamed float64
}

// A Gap is a script or a language for which there are no ordinary messages.
type Gap struct {
	Script   string `json:"script,omitempty"`
	Language string `json:"language,omitempty"`
	Entries  int    `json:"entries"`
}

// Gaps are sorted by their number of entries, the largest first.
type Gaps []Gap

func (gaps Gaps) String() string {
	var names []string
	for _, g := range gaps[:min(len(gaps), maxGaps)] {
		name := "script " + g.Script
		if g.Script == "" {
			name = "language " + g.Language
		}
		names = append(names, fmt.Sprintf("%s (%d)", name, g.Entries))
	}
	if len(gaps) > maxGaps {
		names = append(names, fmt.Sprintf("and %d more", len(gaps)-maxGaps))
	}
	return strings.Join(names, ", ")
}

// CheckFalsePositives tries a filter on the built-in ordinary messages. It also reports the entries in scripts
// and languages that have no such messages. entries are those that f was compiled from.
func CheckFalsePositives(f *filter.Filter, entries []filter.Entry) Findings {
	kinds := map[kind]int{}
	var scripts scriptFinder
	for i := range entries {
		if e := &entries[i]; !e.Allow {
			kinds[scripts.kindOf(e)]++
		}
	}

	found := Findings{Gaps: gapsOf(kinds)}
	for n, l := range languages {
		result := LanguageResult{Tally: NewTally(f), Language: l.name}
		for _, message := range l.messages() {
			result.Add(message)
		}

		result.Relevant = result.Hits > 0
		for k := range kinds {
			result.Relevant = result.Relevant || l.covers(k)
		}

		isCanary := n == 0
		result.Blamed = result.Percent()
		if !isCanary {
			result.Blamed = l.blame(result.Tally, entries)
		}
		if isCanary || result.Relevant {
			found.Languages = append(found.Languages, result)
		}
	}
	return found
}

// blame returns LanguageResult.Blamed: the percentage of messages with a hit that is not excused.
func (l language) blame(t *Tally, entries []filter.Entry) float64 {
	var scripts scriptFinder
	blamed := map[uint32]bool{}
	excusedOne := false
	for _, h := range t.Entries() {
		switch k := scripts.kindOf(&entries[h.Entry]); {
		case k.tag != "" && !slices.Contains(l.tags, k.tag):
			// Excused: the entry is marked as a word of another language.
		case k.tag == "" && !excusedOne && languages[0].covers(k):
			// One entry that may be Chinese or English is excused too: the one with the most hits.
			excusedOne = true
		default:
			blamed[h.Entry] = true
		}
	}

	hits := 0
	for _, message := range l.messages() {
		if slices.ContainsFunc(t.filter.Scan(nil, message), func(m filter.Span) bool { return blamed[m.Entry] }) {
			hits++
		}
	}
	return 100 * float64(hits) / float64(t.Messages)
}

// gapsOf takes the number of entries of each kind, and returns the scripts and languages that have no built-in messages.
func gapsOf(kinds map[kind]int) Gaps {
	counts := map[Gap]int{}
	for k, n := range kinds {
		switch {
		case k.script == "": // digits and symbols occur in every language
		case !hasScript(k.script):
			counts[Gap{Script: k.script}] += n
		case k.tag != "" && !slices.ContainsFunc(languages, func(l language) bool { return slices.Contains(l.tags, k.tag) }):
			counts[Gap{Language: k.tag}] += n
		}
	}

	gaps := Gaps{}
	for g, n := range counts {
		g.Entries = n
		gaps = append(gaps, g)
	}
	slices.SortFunc(gaps, func(a, b Gap) int {
		return cmp.Or(cmp.Compare(b.Entries, a.Entries), cmp.Compare(a.Script, b.Script), cmp.Compare(a.Language, b.Language))
	})
	return gaps
}

func hasScript(script string) bool {
	return slices.ContainsFunc(languages, func(l language) bool { return slices.Contains(l.scripts, script) })
}

// A scriptFinder caches the scripts of letters, because Unicode has 160 tables to search.
type scriptFinder map[rune]string

// kindOf returns the kind of an entry. Its script is that of the first letter that is neither
// Latin nor Han, because these two are mixed into many other scripts.
func (s *scriptFinder) kindOf(e *filter.Entry) (k kind) {
	k.tag, _, _ = strings.Cut(strings.ToLower(e.Language), "-")
	if k.tag == "und" || k.tag == "mul" { // undetermined, several
		k.tag = ""
	}

	for _, r := range e.Word {
		switch script := s.of(r); script {
		case "", "Common", "Inherited":
		case "Latin", "Han":
			k.script = cmp.Or(k.script, script)
		default:
			k.script = script
			return k
		}
	}
	return k
}

func (s *scriptFinder) of(r rune) string {
	switch {
	case !unicode.IsLetter(r):
		return ""
	case r <= unicode.MaxASCII:
		return "Latin"
	case unicode.Is(unicode.Han, r):
		return "Han"
	case *s == nil:
		*s = scriptFinder{}
	}

	if script, ok := (*s)[r]; ok {
		return script
	}
	for script, table := range unicode.Scripts {
		if unicode.Is(table, r) {
			(*s)[r] = script
			return script
		}
	}
	return ""
}
