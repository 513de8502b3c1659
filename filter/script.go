package filter

import (
	"bytes"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

// These checks of spelling.go are for characters that fold alike but belong to different
// scripts or words.

// The results of lookAlikeScript.
const (
	otherScript = iota
	latinScript
	greekScript
	cyrillicScript
	armenianScript
	scriptCount
)

// lookAlikeScript numbers the alphabets that have look-alikes of each other's everyday letters.
// It returns otherScript for all other characters.
func lookAlikeScript(r rune) int {
	switch {
	case !unicode.IsLetter(r):
		return otherScript
	case r < 0x180, r < 0x370 && strings.ContainsRune(likeN+likeH+likeY, r):
		return latinScript
	case r >= 0x386 && r <= 0x3ce:
		return greekScript
	case r >= 0x400 && r <= 0x45f:
		return cyrillicScript
	case r >= 0x531 && r <= 0x587:
		return armenianScript
	}
	return otherScript
}

// maxForeign is the longest word that looks like a word of another alphabet by chance.
const maxForeign = 4

// foreign reports whether a short match is written wholly in an alphabet of which the word has
// no letter: the English "cop" for the Russian сор.
func foreign(found []byte, word string) bool {
	matchScript, letters := 0, 0
	for len(found) > 0 {
		var r rune
		r, found = nextRune(found)
		if fold.Fine(r) == 0 {
			if fold.KindOf(r) != fold.Space {
				return false
			}
			continue
		}

		script := lookAlikeScript(r)
		letters++
		if script == otherScript || matchScript != 0 && script != matchScript || letters > maxForeign {
			return false
		}
		matchScript = script
	}

	wordHasScript := [scriptCount]bool{}
	for _, r := range word {
		wordHasScript[lookAlikeScript(r)] = true
	}
	return !wordHasScript[matchScript] &&
		(wordHasScript[latinScript] || wordHasScript[greekScript] || wordHasScript[cyrillicScript] || wordHasScript[armenianScript])
}

const (
	// manyMeanings are the simplified characters that replaced several traditional ones, or
	// that are traditional characters with another meaning too; and the numerals.
	manyMeanings = "丑了于云仆仇价余佣党克冬冲准几凶出划别制千卜卷历厂发只台叶合吊同后向吁咸回团困坛复夸奸姜家尸尽岳布干并当彩征御志恶" +
		"才扎托折挂据斗旋曲朱朴术杆杠杯松板极构柜栗汇沈注涂游烟症确种秋筑签系纤胜胡脏腊致舍芸苏范获蒙虫蜡表谷辟适郁采里钟面须" +
		"一二三四五七八九零"
	// chequeNumerals are listed for their other meanings, never for the number.
	chequeNumerals = "壹贰貳叁肆伍柒捌玖"
)

// otherHan reports whether a match has a Han character that folds like the listed one, but
// means something else: 幹 is a curse, while 干 also means "dry" and "to do". In a longer
// word the other characters decide the meaning.
func otherHan(found []byte, word string) bool {
	for _, w := range word {
		if w >= firstHan && strings.ContainsRune(chequeNumerals, w) && !bytes.ContainsRune(found, w) {
			return true
		}
	}

	// The second check applies only to a word of one character.
	w, size := utf8.DecodeRuneInString(word)
	r, _ := nextRune(found)
	return size == len(word) && r != w && r >= firstHan && r <= lastHan && strings.ContainsRune(manyMeanings, fold.Fine(w))
}

// The Han characters in everyday use. Their circled and other styled forms are elsewhere.
const firstHan, lastHan = 0x4e00, 0x9fff

func hiragana(r rune) bool { return r >= 0x3041 && r <= 0x3096 }

func katakana(r rune) bool {
	return r >= 0x30a1 && r <= 0x30fc && r != '・' || r >= firstHalf && r <= lastHalf
}

// otherKana reports whether a match is in the wrong kind of kana. Hiragana spell the endings
// and small words of every sentence, so they never stand for katakana. Katakana are also
// used for emphasis, so they stand for the hiragana of a listed word, unless they are part
// of a longer word in katakana. They do not stand for those of an exception, or !ばか would
// switch off バカ.
func otherKana(text []byte, start, end int, word string, allow bool) bool {
	emphasis := false
	for found := text[start:end]; len(found) > 0; {
		var r rune
		r, found = nextRune(found)
		if !hiragana(r) && !katakana(r) {
			continue
		}
		// Skip a kana that the word has in the same kind.
		if strings.ContainsFunc(word, func(w rune) bool { return fold.Fine(w) == fold.Fine(r) && hiragana(w) == hiragana(r) }) {
			continue
		}
		if hiragana(r) || allow {
			return true
		}
		emphasis = true
	}
	if !emphasis {
		return false
	}

	before, _ := utf8.DecodeLastRune(text[:start])
	first, _ := utf8.DecodeRune(text[start:])
	last, _ := utf8.DecodeLastRune(text[:end])
	after, _ := utf8.DecodeRune(text[end:])
	return katakana(before) && katakana(first) || katakana(last) && katakana(after)
}
