package filter

import (
	"errors"
	"fmt"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// A pattern is a listed word in the form that verifying needs. The engine searches for
// its classes, with equal neighbours counted once. One class may stand for different
// letters in a row: "il" is one class run and two letter runs, "i" and "l".
//
// For example, "go-kill" has the letter runs g, o, k, i and ll, the class runs g, o, k and ill,
// and the gap "-" before class run 2.
type pattern struct {
	letterRuns []letterRun
	gaps       []gap // symbols that belong to the word; mostly none
}

// A letterRun is one letter, written once or several times in a row.
type letterRun struct {
	letter rune   // as fold.Fine returns it
	class  uint16 // of letter
	count  uint8
	flags  uint8
}

// The bits of letterRun.flags.
const (
	startsRun   = 1 << iota // the first letter run of its class run
	exactCount              // for digits: the text must have exactly as many
	moreAllowed             // for long words and ideographs: one repeat more is still the same word
	spacedOut               // the script puts spaces between words
	uniqueForm              // no other letter is in its class
	interior                // the word has a symbol or space between these letters
	gapped                  // the first letter run of a pattern with gaps
	numbered                // the last letter run of a word that a number may follow
)

// A gap contains the symbols that the listed word itself has before one of its class runs,
// or after the last one.
type gap struct {
	run     uint16 // index of the class run that follows the gap
	symbols string // as written, without spaces; empty if there are only spaces
	size    uint8  // number of runes, spaces included
}

// Words with fewer letters than shortWord are different words if a letter is doubled:
// "god" and "good".
const shortWord = 4

var (
	errNoWord    = errors.New("it has no letter, digit or symbol to search for")
	errLongWord  = fmt.Errorf("it has more than %d letters or symbols", MaxWordRunes)
	errBadUTF8   = errors.New("it is not valid UTF-8")
	errLongBytes = fmt.Errorf("it has more than %d bytes", MaxWordBytes)
)

// newPattern folds a word. A word of symbols only has a pattern without classes.
func newPattern(word string) (pattern, error) {
	if !utf8.ValidString(word) {
		return pattern{}, errBadUTF8
	}

	var p pattern
	var symbols strings.Builder
	letters, symbolCount, gapSize := 0, 0, 0
	for _, r := range word {
		folded := fold.Fine(r)
		if folded == 0 {
			switch fold.KindOf(r) {
			case fold.Invisible:
			case fold.Space:
				gapSize++
			default:
				gapSize++
				symbols.WriteRune(r)
				symbolCount++
				if symbolCount > MaxWordRunes {
					return pattern{}, errLongWord
				}
			}
			continue
		}

		letters++
		if letters > MaxWordRunes {
			return pattern{}, errLongWord
		}
		p.add(folded, gapSize, symbols.String())
		gapSize = 0
		symbols.Reset()
	}

	if len(p.letterRuns) == 0 {
		if symbols.Len() == 0 {
			return pattern{}, errNoWord
		}
		return p, nil
	}

	if symbols.Len() > 0 { // trailing spaces are ignored
		p.gaps = append(p.gaps, gap{uint16(p.classRuns()), symbols.String(), uint8(min(gapSize, 255))})
	}

	p.allowRepeats(letters)
	// A number may follow a long word that ends with a letter of an alphabet.
	if last := &p.letterRuns[len(p.letterRuns)-1]; letters >= shortWord && last.flags&(exactCount|spacedOut) == spacedOut {
		last.flags |= numbered
	}
	return p, nil
}

// classes returns the class sequence that the engine searches for.
func (p *pattern) classes() (list []uint16) {
	for i := range p.letterRuns {
		if p.letterRuns[i].flags&startsRun != 0 {
			list = append(list, p.letterRuns[i].class)
		}
	}
	return list
}

func (p *pattern) classRuns() (n int) {
	for i := range p.letterRuns {
		n += int(p.letterRuns[i].flags & startsRun) // startsRun is 1
	}
	return n
}

// add appends a letter. gapSize is the number of symbols and spaces before it.
func (p *pattern) add(folded rune, gapSize int, symbols string) {
	c := fold.Coarse(folded)
	last := len(p.letterRuns) - 1
	sameClass := last >= 0 && p.letterRuns[last].class == c
	// Record a gap before a new class run. Spaces before the word's first letter are not a gap, but symbols are.
	if !sameClass && gapSize > 0 && (last >= 0 || symbols != "") {
		p.gaps = append(p.gaps, gap{uint16(p.classRuns()), symbols, uint8(min(gapSize, 255))})
	}

	if sameClass && p.letterRuns[last].letter == folded {
		p.letterRuns[last].count = min(p.letterRuns[last].count+1, maxRun)
		if gapSize > 0 {
			p.letterRuns[last].flags |= interior
		}
		return
	}

	run := letterRun{letter: folded, class: c, count: 1}
	if !sameClass {
		run.flags |= startsRun
	} else if gapSize > 0 {
		run.flags |= interior
	}
	switch fold.KindOf(folded) {
	case fold.Digit:
		run.flags |= exactCount | spacedOut
	case fold.Ideograph:
		run.flags |= moreAllowed
	default:
		run.flags |= spacedOut
	}
	if !merged[c] {
		run.flags |= uniqueForm
	}
	p.letterRuns = append(p.letterRuns, run)
}

func (p *pattern) allowRepeats(letters int) {
	if letters < shortWord {
		return
	}
	for i := range p.letterRuns {
		if p.letterRuns[i].flags&exactCount == 0 {
			p.letterRuns[i].flags |= moreAllowed
		}
	}
}

// allowsCount reports whether the letter may occur count times in a row in a text.
func (b *letterRun) allowsCount(count int) bool {
	listedCount := int(b.count)
	switch {
	case count == listedCount:
		return true
	case count < listedCount || b.flags&exactCount != 0:
		return false
	}
	// Doubling a letter may make another word, but tripling it does not.
	return b.flags&moreAllowed != 0 || count >= 3
}

// merged marks the classes that contain several letters.
var merged = func() (m [fold.Classes]bool) {
	var first [fold.Classes]rune
	for r := rune(0); r < 1<<16; r++ {
		c := fold.Coarse(r)
		if c == 0 {
			continue
		}
		f := fold.Fine(r)
		if first[c] == 0 {
			first[c] = f
		}
		if f == 0 || first[c] != f {
			m[c] = true
		}
	}

	for c := range m {
		m[c] = m[c] || first[c] == 0 // these classes are for characters beyond the basic plane, and several characters share one
	}
	return m
}()
