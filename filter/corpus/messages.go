package corpus

import "unicode/utf8"

// Minimum and maximum length of a message, in bytes. The lengths are distributed as in
// live chat: many short messages, few long ones, 55 bytes on average.
const (
	minMessage  = 20
	maxMessage  = 200
	meanTail    = 35 // the average number of bytes by which a message exceeds minMessage
	meanOverrun = 4  // the average number of bytes by which the last word runs past the chosen length
)

// Messages returns n chat messages. dirty is the fraction of them, from 0 to 1, into which
// one of words is inserted at a random place.
func Messages(n int, seed uint64, words []string, dirty float64) [][]byte {
	r := seeded(seed, "messages")
	out := make([][]byte, n)
	for i := range out {
		out[i] = message(r)
		if len(words) > 0 && r.chance(dirty) {
			out[i] = plant(r, out[i], pick(r, words))
		}
	}
	return out
}

// Clean returns n messages of ordinary chat.
func Clean(n int, seed uint64) [][]byte {
	r := seeded(seed, "clean")
	out := make([][]byte, n)
	for i := range out {
		out[i] = message(r)
	}
	return out
}

// The seed of the canary corpus, and the number of its random messages.
const (
	canarySeed = 20_000
	canaryRuns = 1_200
)

// Canary returns a fixed set of about 2,000 ordinary messages: each template of chatData,
// and random messages. A list that matches many of them is a mistake.
func Canary() [][]byte {
	r := seeded(canarySeed, "canary")
	var out [][]byte
	for _, section := range []string{"chinese", "english", "mixed"} {
		for _, template := range chat()[section] {
			out = append(out, fill(nil, r, template))
		}
	}
	return append(out, Clean(canaryRuns, canarySeed)...)
}

// message returns an ordinary message: 65 % are Chinese, 20 % English, 15 % mixed.
func message(r *random) []byte {
	targetBytes := length(r)
	dst := make([]byte, 0, targetBytes+24)

	draw := r.float()
	templates, appendWords := "chinese", chineseRun
	switch {
	case draw >= 0.85:
		templates, appendWords = "mixed", mixedRun
	case draw >= 0.65:
		templates, appendWords = "english", englishRun
	}

	if r.chance(0.3) {
		dst = fill(dst, r, pick(r, chat()[templates]))
		if len(dst) < targetBytes {
			dst = append(dst, pick(r, joins)...)
		}
	}
	if len(dst) < targetBytes {
		dst = appendWords(dst, r, targetBytes)
	}
	return truncate(dst)
}

// joins are the separators between a template and the random words after it.
var joins = []string{" ", "，", "。", ", ", "  ", "！", " "}

// length returns a random length from a geometric distribution.
func length(r *random) int {
	const step = 4
	n := minMessage - meanOverrun
	for n < maxMessage && r.float() > float64(step)/(meanTail+step) {
		n += step
	}
	return n + r.below(step)
}

// truncate shortens a message to the maximum length, between two characters. It also pads
// a message that is too short.
func truncate(message []byte) []byte {
	for len(message) < minMessage {
		message = append(message, '~')
	}
	if len(message) <= maxMessage {
		return message
	}
	return message[:boundary(message, maxMessage)]
}

// boundary returns the last offset up to at that is between two characters.
func boundary(message []byte, at int) int {
	for at < len(message) && !utf8.RuneStart(message[at]) {
		at--
	}
	return at
}

// plant inserts a word between two characters of a message. A Latin word gets spaces
// around it, so that it is a separate word.
func plant(r *random, message []byte, word string) []byte {
	// Leave space for the word and two spaces. A message that is too long for that ends after the word.
	maxKept := maxMessage - len(word) - 2
	at := boundary(message, min(r.below(len(message)+1), maxKept))
	if len(message) > maxKept {
		message = message[:at]
	}

	planted := make([]byte, 0, len(message)+len(word)+2)
	planted = append(planted, message[:at]...)
	if word[0] < utf8.RuneSelf {
		planted = append(planted, ' ')
	}
	planted = append(planted, word...)
	if word[len(word)-1] < utf8.RuneSelf {
		planted = append(planted, ' ')
	}
	return append(planted, message[at:]...)
}

// chineseRun appends random words according to their frequency, and punctuation.
func chineseRun(dst []byte, r *random, targetBytes int) []byte {
	zh := chinese()
	for len(dst) < targetBytes {
		dst = append(dst, zh.draw(r)...)
		switch x := r.float(); {
		case x < 0.08:
			dst = append(dst, "，"...)
		case x < 0.10:
			dst = append(dst, ' ')
		case x < 0.115:
			dst = append(dst, pick(r, chat()["mark"])...)
		case x < 0.13:
			dst = append(dst, pick(r, chat()["laugh"])...)
		}
	}

	if r.chance(0.15) {
		dst = append(dst, pick(r, chat()["emoji"])...)
	}
	return dst
}

func englishRun(dst []byte, r *random, targetBytes int) []byte {
	en := english()
	for first := len(dst) == 0; len(dst) < targetBytes; first = false {
		if n := len(dst); n > 0 && dst[n-1] != ' ' {
			dst = append(dst, ' ')
		}

		at := len(dst)
		dst = append(dst, en.draw(r)...)
		// Sometimes capitalise the first word, and the word "i".
		if c := dst[at]; c >= 'a' && c <= 'z' && (first && r.chance(0.4) || string(dst[at:]) == "i" && r.chance(0.5)) {
			dst[at] -= 'a' - 'A'
		}

		if x := r.float(); x < 0.06 {
			dst = append(dst, ',')
		} else if x < 0.08 {
			dst = append(dst, pick(r, chat()["mark"])...)
		}
	}

	if r.chance(0.12) {
		dst = append(append(dst, ' '), pick(r, chat()["slang"])...)
	}
	if r.chance(0.1) {
		dst = append(append(dst, ' '), pick(r, chat()["emoji"])...)
	}
	return dst
}

// mixedRun appends Chinese with Latin words, numbers, laughter and emoji.
func mixedRun(dst []byte, r *random, targetBytes int) []byte {
	for len(dst) < targetBytes {
		switch x := r.float(); {
		case x < 0.50:
			dst = append(dst, chinese().draw(r)...)
		case x < 0.62:
			dst = append(dst, english().draw(r)...)
			if r.chance(0.5) {
				dst = append(dst, ' ')
			}
		case x < 0.70:
			dst = append(dst, pick(r, chat()["slang"])...)
			dst = append(dst, ' ')
		case x < 0.78:
			dst = fill(dst, r, pick(r, chat()["thing"]))
		case x < 0.86:
			dst = append(dst, pick(r, chat()["emoji"])...)
		case x < 0.94:
			dst = append(dst, pick(r, chat()["laugh"])...)
		default:
			dst = append(dst, digits(r, 1, 4)...)
		}
	}
	return dst
}
