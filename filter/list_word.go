package filter

import (
	"fmt"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// marks are the characters with a special meaning. After a backslash they stand for
// themselves.
const marks = `#%!*|=\`

// lineWord is the part of an entry's line before the tab.
type lineWord struct {
	text        string
	allow       bool
	left, right bool
	trimmed     bool // there were spaces around the word
	comment     bool // it contains " # ", which is probably meant as a comment
}

// parseWord reads a word with its marks, such as "!|scampi*". A leading ! makes it an exception.
// At either end, | requires a word boundary in the text, and * allows more letters.
func parseWord(line string) (w lineWord, problem string) {
	text := strings.TrimFunc(line, unicode.IsSpace)
	w.trimmed = len(text) != len(line)
	if rest, ok := strings.CutPrefix(text, "!"); ok {
		w.allow = true
		text = rest
	}

	var first, last byte // the marks at the ends, or 0
	if text != "" && (text[0] == '*' || text[0] == '|') {
		first, text = text[0], text[1:]
	}
	if n := len(text); n > 0 && (text[n-1] == '*' || text[n-1] == '|') && !escaped(text, n-1) {
		last, text = text[n-1], text[:n-1]
	}

	w.comment = strings.Contains(text, " # ")
	text, problem = unescape(text)
	if problem != "" {
		return w, problem
	}

	w.text = strings.TrimFunc(text, unicode.IsSpace)
	w.trimmed = w.trimmed || len(w.text) != len(text)
	switch {
	case strings.IndexFunc(w.text, visible) < 0:
		return w, "this line has no word"
	case len(w.text) > MaxWordBytes:
		return w, fmt.Sprintf("%.40q… has %d bytes; a word has at most %d", w.text, len(w.text), MaxWordBytes)
	}

	w.left, w.right = boundaries(w.text)
	if first != 0 {
		w.left = first == '|'
	}
	if last != 0 {
		w.right = last == '|'
	}
	return w, ""
}

// escaped reports whether the byte at i is escaped by a backslash.
func escaped(text string, i int) bool {
	n := 0
	for i-n > 0 && text[i-n-1] == '\\' {
		n++
	}
	return n%2 == 1
}

// unescape removes backslashes. It refuses marks without a backslash, because the author
// probably did not mean the character itself.
func unescape(text string) (plain, problem string) {
	if !strings.ContainsAny(text, `\*|=`) {
		return text, ""
	}

	b := make([]byte, 0, len(text))
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case '\\':
			i++
			if i == len(text) || strings.IndexByte(marks, text[i]) < 0 {
				return "", fmt.Sprintf(`\ in %.40q: a backslash must be followed by one of %s; for a backslash write \\`, text, marks)
			}
		case '*', '|':
			return "", fmt.Sprintf(`%c inside %.40q: it has a meaning only at the start or end of a word; for the character itself write \%c`, c, text, c)
		case '=':
			// Refuse only what looks like an option after a space, as in "idiot severity=3".
			before := text[:i]
			if name := before[strings.LastIndexByte(before, ' ')+1:]; len(name) < i && slices.Contains(optionNames, name) {
				return "", fmt.Sprintf(`%s= inside %.40q: options need a tab before them; if it is part of the word, write \=`, name, text)
			}
		}
		b = append(b, text[i])
	}
	return string(b), ""
}

// boundaries returns the defaults for the two ends of a word: whether a match must begin
// at the start, and end at the end, of a word in the text. It must if the first or last
// character is a digit or a letter of a script that puts spaces between words.
func boundaries(word string) (left, right bool) {
	for _, r := range word {
		if !attached(r) {
			left = spaced(r)
			break
		}
	}

	for end := len(word); end > 0; {
		r, size := utf8.DecodeLastRuneInString(word[:end])
		if !attached(r) {
			right = spaced(r)
			break
		}
		end -= size
	}
	return left, right
}

// attached reports whether r is a combining mark or a format character, which has no form of
// its own.
func attached(r rune) bool { return r >= 0x80 && unicode.In(r, unicode.M, unicode.Cf) }

func visible(r rune) bool { return !attached(r) }

// spaced reports whether r is a digit or a letter of a script that puts spaces between
// words.
func spaced(r rune) bool {
	switch {
	case r < 0x80:
		return r >= 'a' && r <= 'z' || r >= 'A' && r <= 'Z' || r >= '0' && r <= '9'
	case r >= 0x4e00 && r <= 0x9fff, r >= 0xac00 && r <= 0xd7a3, r >= 0x3000 && r <= 0x30ff:
		return false // common case: Han, Hangul, kana
	case r == 0xff70 || r == 0xff9e || r == 0xff9f:
		return false // half-width kana marks, which belong to no script in Unicode
	case !unicode.IsLetter(r):
		return unicode.IsDigit(r)
	}
	return r < 0x0e00 || !unicode.In(r, unspaced...)
}

// unspaced are the scripts without spaces between words. Hangul is one of them because
// Korean words have endings attached.
var unspaced = []*unicode.RangeTable{
	unicode.Han, unicode.Hangul, unicode.Hiragana, unicode.Katakana, unicode.Bopomofo, unicode.Yi, unicode.Tangut, unicode.Nushu,
	unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar, unicode.Tibetan,
	unicode.Tai_Le, unicode.New_Tai_Lue, unicode.Tai_Tham, unicode.Tai_Viet, unicode.Balinese, unicode.Javanese,
}

// duplicateKey returns a key that is equal for words that a list may have only once: composed
// and in lower case. Other words that fold to the same are found when the filter is
// compiled.
func duplicateKey(word string) string {
	for i := range len(word) {
		if word[i] >= utf8.RuneSelf {
			return strings.ToLower(norm.NFC.String(word))
		}
	}
	return strings.ToLower(word)
}

// contradiction describes the difference between two entries for the same word, or
// returns "".
func contradiction(a, b *Entry) string {
	switch {
	case a.Allow != b.Allow:
		return "only one of them is an allowed word"
	case a.Action != b.Action:
		return fmt.Sprintf("that line has action %s, this one %s", a.Action, b.Action)
	case a.Severity != b.Severity:
		return fmt.Sprintf("that line has severity %d, this one %d", a.Severity, b.Severity)
	case a.Left != b.Left || a.Right != b.Right:
		return "they have different marks at their ends (* and |)"
	case a.Strict != b.Strict:
		return "only one of them is strict"
	case a.Match != b.Match:
		return fmt.Sprintf("that line has match=%s, this one match=%s", a.Match, b.Match)
	case !slices.Equal(a.Categories, b.Categories):
		return "the categories differ"
	case a.Language != b.Language:
		return fmt.Sprintf("that line has language %q, this one %q", a.Language, b.Language)
	}
	return ""
}
