package filter

import (
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// Arabic writes its article and some particles as one word with what follows. This map
// has them, alone and combined, with the fewest letters that a word needs to be found
// after them: one letter before a short word often spells another word.
var minLettersAfterPrefix = map[string]int{
	"ال": 2, "وال": 2, "فال": 2, "بال": 2, "كال": 2, "لل": 2, "وبال": 2, "ولل": 2, // the, and the, with the, …
	"هال": 2, "عال": 2, // this, on the: Levantine
	"يا": 2, "ويا": 2, // said before a name or an insult
	"و": 2,                                           // and
	"ف": 4, "ب": 4, "ل": 4, "ك": 4, "وب": 4, "ول": 4, // so, with, for, like
}

// maxPrefix is the size of the longest prefix, in bytes.
const maxPrefix = 8

func arabicLetter(r rune) bool { return r >= 'ء' && r <= 'ي' }

// takesPrefix reports whether an entry is also found after a prefix.
func takesPrefix(e *Entry) bool {
	first, _ := utf8.DecodeRuneInString(e.Word)
	return (e.Match == Normal || e.Match == Loose) && arabicLetter(fold.Fine(first))
}

// afterPrefix reports whether a match that begins at a byte offset follows an Arabic prefix, such as the article ال,
// with nothing else before it in the same word. It is false unless the entry's flags allow prefixes.
func afterPrefix(text []byte, at int, p pattern, flags uint8) bool {
	if flags&metaPrefixed == 0 {
		return false
	}

	// Read backwards to the start of the word, and fill the buffer from its end.
	var prefix [maxPrefix]byte
	from := len(prefix)
	for hidden := 0; at > 0 && hidden <= maxInvisible; {
		r, size := utf8.DecodeLastRune(text[:at])
		at -= size
		if kind := fold.KindOf(r); kind == fold.Invisible {
			hidden++
			continue
		} else if kind != fold.Letter && kind != fold.Digit {
			break
		}

		r = fold.Fine(r)
		if from == 0 || !arabicLetter(r) {
			return false
		}
		from -= 2 // an Arabic letter has two bytes
		utf8.EncodeRune(prefix[from:], r)
	}

	letters := 0
	for i := range p.letterRuns {
		letters += int(p.letterRuns[i].count)
	}
	fewest, ok := minLettersAfterPrefix[string(prefix[from:])]
	return ok && letters >= fewest
}

// otherHeh returns a word with ه for ة, as many people type it. It returns the word itself
// if the entry has no such spelling.
func otherHeh(word string, m Match) string {
	if m != Normal && m != Loose {
		return word
	}
	return strings.ReplaceAll(word, "ة", "ه")
}
