package spam

import (
	"slices"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// A cheer is a short text that many viewers type at once, such as "GG". The rules against
// repetition treat it more leniently than a sentence. These limits define it.
const (
	maxCheer      = 13 // letters, as in "happy birthday"; an ideograph counts as two
	maxEmote      = 25 // letters of a cheer that is one word, or has emotes
	emoteWeight   = 6  // the most that an emote, such as FeelsGoodMan, counts towards maxCheer
	maxCheerWords = 2  // emotes, numbers and single letters are not counted
	maxChant      = 25 // letters, counted as for maxCheer, as in "let's go Manchester United"
	maxChantWords = 4  // counted as for maxCheerWords; more make a sentence: "visit my channel for a surprise"

	firstWide = 0x2e80 // Chinese, Japanese and Korean begin here; Thai and its neighbours are alphabets
)

// brevity says how short a text is without its repetitions.
type brevity uint8

const (
	sentence brevity = iota // any longer text, or one with a link
	chant                   // too long for a cheer, but not for a fan: "happy birthday Alexander"
	slogan                  // as short as a cheer, but with more words: "go away loser"
	cheer                   // what a crowd types together: "GG", "FeelsGoodMan Clap"
)

// brevityOf classifies a text by its distinct words, so "gg gg gg" is as short as "gg".
func brevityOf(text []byte, s *shape) brevity {
	var hashes [maxChant + 1]uint64
	known := hashes[:0]
	// letters is the length of the distinct words. weight is the same, except that an emote counts as at most
	// emoteWeight. words is the count that maxCheerWords limits.
	var letters, weight, words int
	maxWeight := maxEmote
	for rest := text; len(rest) > 0; {
		var w cheerWord
		rest = w.read(rest)
		if w.letters == 0 || slices.Contains(known, w.hash) {
			continue
		}
		known = append(known, w.hash)

		if len(known) > 1 || w.ideographs { // only a single word without ideographs has the higher limit
			maxWeight = maxCheer
		}
		letters += w.letters
		weight += w.weight()
		if weight > maxChant {
			return sentence
		}
		if w.alphabetic && !w.camelCase && w.letters > 1 {
			words++
		}
	}

	tooLongForCheer := weight > maxWeight || letters > maxEmote
	switch {
	case s.mayLink && nextLink(text, 0, nil).found(), tooLongForCheer && words > maxChantWords:
		return sentence
	case tooLongForCheer:
		return chant
	case words > maxCheerWords:
		return slogan
	}
	return cheer
}

// A cheerWord describes a word without its repetitions: "hahaha" counts as "ha", and "goooal" as "goal".
// A word in camel case is taken for an emote.
type cheerWord struct {
	hash                   uint64
	letters                int
	alphabetic, ideographs bool
	camelCase              bool
}

// read reads the first word of a text into a zero cheerWord, and returns the rest.
func (w *cheerWord) read(text []byte) []byte {
	t := classes()
	var buffer [128]rune
	word := buffer[:0]
	previous := classSpace
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		text = text[size:]
		c := t.of(r)
		if !c.inWord() {
			if c == classHidden || c == classMark || c == classVowel || len(word) == 0 {
				continue
			}
			break
		}

		w.alphabetic = w.alphabetic || c == classLetter || c == classCapital
		w.ideographs = w.ideographs || c == classIdeograph
		w.camelCase = w.camelCase || c == classCapital && previous == classLetter
		previous = c

		// Equal neighbours count once.
		r = fold.Fine(r)
		if len(word) == 0 || word[len(word)-1] != r && len(word) < cap(word) {
			word = append(word, r)
		}
	}

	for _, r := range word[:period(word)] {
		w.hash = mix(w.hash, uint64(r))
		w.letters++
		if r >= firstWide && t.of(r) == classIdeograph {
			w.letters++
		}
	}
	return text
}

func (w *cheerWord) weight() int {
	// A longer word is no emote, but a sentence without spaces.
	if w.camelCase && !w.ideographs && w.letters <= maxEmote {
		return min(w.letters, emoteWeight)
	}
	return w.letters
}

// period returns the length of the shortest beginning of a word of which the rest is a repetition: 2 for "hahah".
func period(word []rune) int {
	for p := 1; p <= len(word)/2; p++ {
		if slices.Equal(word[p:], word[:len(word)-p]) {
			return p
		}
	}
	return len(word)
}
