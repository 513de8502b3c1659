package filter_test

import (
	"fmt"
	"hash/crc32"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The filter may hit this many more friendly messages than a plain search for the same
// words: a share, or a few messages where there are hardly any.
const (
	maxFalseHits = 1.3
	fewMoreHits  = 3
)

const ldnoobw = "List-of-Dirty-Naughty-Obscene-and-Otherwise-Bad-Words/"

var publicCases = []struct {
	name, list string
	text       func(*testing.T) labelled
	spaced     bool // the language puts spaces between words
}{
	{"LDNOOBW en", ldnoobw + "en", english, true},
	{"LDNOOBW zh", ldnoobw + "zh", chinese, false},
	{"LDNOOBW ja", ldnoobw + "ja", japanese, false},
	{"inappropriate-words-ja", "inappropriate-words-ja/*[le].txt", japanese, false}, // Sexual and Offensive
	{"LDNOOBW ru", ldnoobw + "ru", russian, true},
	{"LDNOOBW de", ldnoobw + "de", tweets("GermEval-2018-Data/germeval2018.t*.txt", "OTHER", "OFFENSE"), true},
	{"LDNOOBW ar", ldnoobw + "ar", tweets("L-HSAB*/Dataset/L-HSAB", "normal", "abusive", "hate"), true},
}

// On real chat, the filter has hardly more false hits than a plain search, and finds about
// as much abuse or more. It prints the table of docs/results/filter.md.
func TestFalseHitsOnPublicTexts(t *testing.T) {
	need.Tier(t, need.Texts)
	table := "| list | half | friendly | plain | normal | loose | abusive | plain | normal | loose |\n|---|---|---|---|---|---|---|---|---|---|\n"
	for _, c := range publicCases {
		words, text := publicLines(t, c.list), c.text(t)
		for i, w := range words {
			words[i] = strings.ToLower(strings.TrimSpace(w))
		}
		searches := []func(string) bool{
			func(m string) bool { return plainSearch(words, strings.ToLower(m), c.spaced) },
			finder(t, words, filter.Normal), finder(t, words, filter.Loose),
		}
		for h, name := range []string{"A", "B"} {
			friendly, abusive := half(text.friendly, h), half(text.abusive, h)
			wrong, right := hits(friendly, searches), hits(abusive, searches)
			table += fmt.Sprintf("| %s | %s | %d | %d | %d | %d | %d | %d | %d | %d |\n",
				c.name, name, len(friendly), wrong[0], wrong[1], wrong[2], len(abusive), right[0], right[1], right[2])
			if len(friendly) == 0 || float64(wrong[1]) > maxFalseHits*float64(wrong[0]) && wrong[1] > wrong[0]+fewMoreHits {
				t.Errorf("%s, half %s: %d of %d friendly messages are hit, and %d by a plain search", c.name, name, wrong[1], len(friendly), wrong[0])
			}
			if right[1] < right[0]-fewMoreHits {
				t.Errorf("%s, half %s: %d abusive messages are found, and %d by a plain search", c.name, name, right[1], right[0])
			}
		}
	}
	fmt.Fprint(t.Output(), table)
}

// half returns the distinct messages of half 0 or 1. A message is always in the same half.
func half(messages []string, h int) []string {
	distinct := slices.Compact(slices.Sorted(slices.Values(messages)))
	return slices.DeleteFunc(distinct, func(m string) bool { return m == "" || int(crc32.ChecksumIEEE([]byte(m))%2) != h })
}

func hits(messages []string, searches []func(string) bool) []int {
	n := make([]int, len(searches))
	for _, m := range messages {
		for i, finds := range searches {
			if finds(m) {
				n[i]++
			}
		}
	}
	return n
}

func finder(t *testing.T, words []string, match filter.Match) func(string) bool {
	t.Helper()
	f := compile(t, matching(listed(t, words), match), "")
	return func(m string) bool { return f.Judge([]byte(m), filter.MinSeverity).Action != filter.Pass }
}

// plainSearch reports whether a message has one of the words; if whole is set, as a whole word.
func plainSearch(words []string, message string, whole bool) bool {
	inWord := func(r rune, _ int) bool { return unicode.IsLetter(r) || unicode.IsDigit(r) }
	for _, w := range words {
		for at := 0; ; at++ {
			i := strings.Index(message[at:], w)
			if i < 0 {
				break
			}
			at += i
			if !whole || !inWord(utf8.DecodeLastRuneInString(message[:at])) && !inWord(utf8.DecodeRuneInString(message[at+len(w):])) {
				return true
			}
		}
	}
	return false
}
