package filter

import (
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/alphabet"
	"github.com/barrage-im/barrage/filter/fold"
)

// outcome is the result of verifyFast.
type outcome uint8

const (
	undecided outcome = iota // the caller must use verifyFull
	accepted                 // the match cannot begin earlier or end later
	rejected                 // the text has no letter to spare, so verifyFull would find nothing either
)

// verifyFast checks the common case: every letter of the text's class runs belongs to the
// match. single says that the first class run of the text is one letter.
// For the word "scam", it accepts "SCAM", "sc4m" and "s.c.a.a.m". The terms are explained in verify.go.
func (e *engine) verifyFast(text []byte, bmp *[1 << 16]uint16, start int32, p pattern, flags uint8, entry uint32) (end int32, single bool, _ outcome) {
	letterRuns, gaps := p.letterRuns, p.gaps
	if len(letterRuns) < 2 || len(gaps) > 0 && gaps[0].run == 0 {
		return 0, false, undecided
	}

	rd := fastReader{reader: reader{e: e, text: text, bmp: bmp, at: int(start), gapStart: start}}
	if flags&metaLeft != 0 && !startsWord(text, int(start)) && !afterPrefix(text, int(start), p, flags) {
		return 0, false, rd.insideWord()
	}

	// First try the word as it is listed, with nothing between its letters.
	if len(gaps) == 0 {
		if at, same, ok := e.verifyExact(text, bmp, int(start), letterRuns); ok {
			rd.at = at
			if rd.runContinues(letterRuns[len(letterRuns)-1].class) {
				return 0, false, undecided
			}

			// Not reading the word of a plain entry saves two cache misses in a large list.
			plain := same && flags&metaPlain != 0 && !alphabet.StartsWithMark(text[at:])
			if flags&metaRight != 0 && !endsWord(text, at, letterRuns) || !plain && !e.spelled(text, start, int32(at), flags, entry) {
				return 0, false, rejected
			}
			return int32(at), singleLetterStart(letterRuns), accepted
		}
	}

	// Otherwise read one letter run at a time, with gaps, repeats and look-alikes.
	var classRuns uint16    // how many class runs of the word have begun
	var previousFlags uint8 // the flags of the previous letter run
	ok := true
	failure := rejected // the outcome if the end or the spelling is wrong
	for i := range letterRuns {
		run := &letterRuns[i]
		r, class, size := rd.letter()
		if class != run.class {
			return 0, false, undecided
		}

		// Check the gap before the letter.
		switch {
		case i == 0:
		case run.flags&startsRun == 0:
			ok = rd.acceptGap(run)
		case len(gaps) > 0 && gaps[0].run == classRuns:
			ok = rd.gap.canCross(int(gaps[0].size)) && containsSymbols(text[rd.gapStart:rd.at], gaps[0].symbols)
			gaps = gaps[1:]
		default:
			ok = rd.gap.canCross(0)
			if run.flags&previousFlags&spacedOut != 0 {
				rd.spaces.add(rd.gap)
			}
		}
		if !ok || !rd.accept(run, r, size) {
			return 0, false, undecided
		}

		aloneInClassRun := run.flags&startsRun != 0 && (i+1 == len(letterRuns) || letterRuns[i+1].flags&startsRun != 0)
		n := rd.readRest(run, aloneInClassRun)
		if n == 0 {
			return 0, false, undecided
		}
		if n > int(run.count) {
			failure = undecided // with a spare letter, a shorter match may still count
		}
		if i == 0 {
			single = n == 1 && letterRuns[1].flags&startsRun != 0
		}
		classRuns += uint16(run.flags & startsRun)
		previousFlags = run.flags
	}

	end = rd.gapStart
	partlySpaced := rd.spaces.with > 0 && rd.spaces.without > 0
	if !rd.genuine || len(gaps) > 0 || classRuns < 2 || partlySpaced || rd.runContinues(letterRuns[len(letterRuns)-1].class) {
		return 0, false, undecided
	}

	if flags&metaRight != 0 && !endsWord(text, int(end), letterRuns) || !e.spelled(text, start, end, flags, entry) {
		return 0, false, failure
	}
	return end, single, accepted
}

// insideWord returns the outcome if a match may not begin at the next letter. It may still
// begin at a later letter of the same class run.
func (rd *reader) insideWord() outcome {
	_, class, size := rd.letter()
	rd.at += size
	if _, next, _ := rd.letter(); next == class || next == 0 {
		return undecided
	}
	return rejected
}

// singleLetterStart reports whether the first class run of a pattern is a single letter.
func singleLetterStart(letterRuns []letterRun) bool {
	return letterRuns[0].count == 1 && letterRuns[1].flags&startsRun != 0
}

// A fastReader also collects what decides whether a match reads as a word.
type fastReader struct {
	reader
	spaces  spacing // the gaps so far, with and without a space
	genuine bool    // at least one letter is not a digit or symbol that stands for a letter
}

// accept consumes the letter r if it may stand for the letter of run.
func (rd *fastReader) accept(run *letterRun, r rune, size int) bool {
	if run.flags&uniqueForm != 0 || r == run.letter {
		rd.genuine = true
	} else {
		ok, leet := fold.StandsFor(r, run.letter)
		if !ok {
			return false
		}
		rd.genuine = rd.genuine || !leet
	}
	rd.at += size
	rd.gapStart = int32(rd.at)
	rd.gap = gapContent{}
	return true
}

// acceptGap reports whether the gap may be inside the class run of run, and counts its spaces.
func (rd *fastReader) acceptGap(run *letterRun) bool {
	if !rd.gap.canCross(0) || run.flags&interior != 0 && rd.gap.space {
		return false
	}
	if run.flags&spacedOut != 0 {
		rd.spaces.add(rd.gap)
	}
	return true
}

// readRest reads the other letters of a letter run: as many as the pattern has or, if
// whole is set, all of the class run in the text. It returns the number of letters, or 0
// if they do not match.
func (rd *fastReader) readRest(run *letterRun, whole bool) (n int) {
	n = 1
	for whole || n < int(run.count) {
		r, class, size := rd.letter()
		if class != run.class || whole && !rd.gap.canCross(0) {
			break // if the pattern has more class runs, the next one will fail
		}
		n++
		if n > maxRun || !rd.acceptGap(run) || !rd.accept(run, r, size) {
			return 0
		}
	}

	if !run.allowsCount(n) {
		return 0
	}
	return n
}

// verifyExact reports whether the text has the word's letters at a byte offset, with no gaps or extra repeats, and
// returns where they end. same says that they differ from the folded word at most in ASCII case. If ok is false,
// the slower checks may still find a match. The caller must check whether the last class run continues.
func (e *engine) verifyExact(text []byte, bmp *[1 << 16]uint16, at int, letterRuns []letterRun) (end int, same, ok bool) {
	var classRuns uint8
	same = true
	for i := range letterRuns {
		run := &letterRuns[i]
		for range run.count {
			var r rune
			var size int
			switch {
			case at < len(text) && text[at] < utf8.RuneSelf:
				r, size = rune(text[at]), 1
				if r >= 'A' && r <= 'Z' {
					r += 'a' - 'A'
				}
			case at+2 < len(text) && text[at]>>4 == 0xe && text[at] != 0xe0 && text[at+1]>>6 == 2 && text[at+2]>>6 == 2:
				// This is a UTF-8 sequence of three bytes.
				r, size = rune(text[at]&0xf)<<12|rune(text[at+1]&0x3f)<<6|rune(text[at+2]&0x3f), 3
			default:
				return 0, false, false
			}

			if r != run.letter {
				same = false
				if run.flags&uniqueForm == 0 || bmp[uint16(r)] != run.class {
					return 0, false, false
				}
			}
			at += size
		}
		classRuns += run.flags & startsRun
	}
	return at, same, classRuns > 1
}

// letter moves to the next letter and does not consume it. class is 0 at the end of the
// text, or if the gap before the letter is too long for any word.
func (rd *reader) letter() (r rune, class uint16, size int) {
	for rd.at < len(rd.text) {
		if b := rd.text[rd.at]; b < utf8.RuneSelf {
			r, class, size = rune(b), rd.bmp[b], 1
			if class == symbol {
				class = 0
			}
		} else {
			r, size = utf8.DecodeRune(rd.text[rd.at:])
			if r < 1<<16 {
				class = rd.bmp[uint16(r)]
			} else {
				class = rd.e.wide(r)
			}
		}

		if class != 0 {
			return r, class, size
		}
		rd.skip(size)
		if !rd.gap.canCross(MaxWordRunes) {
			return 0, 0, 0
		}
	}
	return 0, 0, 0
}

// runContinues reports whether the next letter belongs to the class run that was just read.
func (rd *reader) runContinues(class uint16) bool {
	_, next, _ := rd.letter()
	return next == class && rd.gap.canCross(0)
}
