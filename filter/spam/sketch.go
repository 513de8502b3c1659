package spam

import (
	"math/bits"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/fold"
)

const (
	sketchLog  = 10
	sketchBits = 1 << sketchLog
	// maxSketch bounds the bits that are set. Longer texts in one language would have too many trigrams in common.
	maxSketch = 256
)

// A sketch is the set of a text's trigrams (three letters in a row), hashed into a bitmap. It ignores case, look-alikes,
// doubled letters and everything but letters and digits. Repeating a phrase adds almost nothing to it.
// For example, "Hello u" has the trigrams hel, elo and lou.
type sketch struct {
	size int // the bits that are set
	bits [sketchBits / 64]uint64
}

// read reads a text into a zero sketch.
func (k *sketch) read(text []byte) {
	t := classes()
	var last uint64 // the last letters, in 16 bits each
	for len(text) > 0 && k.size < maxSketch {
		r, size := utf8.DecodeRune(text)
		text = text[size:]
		c := t.of(r)
		letter := fold.Coarse(r)
		if !c.inWord() || letter == uint16(last) {
			continue
		}

		last = last<<16 | uint64(letter)
		// Shifting left by 48, 32 or 16 bits keeps the last one, two or three letters.
		switch {
		case c == classIdeograph && r >= firstWide: // counts as two letters
			k.add(last << 48)
			k.add(last << 32)
		case last>>32 != 0:
			k.add(last << 16)
		}
	}
}

func (k *sketch) add(gram uint64) {
	hash := mix(gram>>32, gram)
	bit := mix(hash>>32, hash) >> (64 - sketchLog)
	k.size += int(^k.bits[bit/64] >> (bit % 64) & 1) // 1 if the bit is new
	k.bits[bit/64] |= 1 << (bit % 64)
}

// resembles reports whether two texts share at least half of their trigrams, and at least minShared.
func (k *sketch) resembles(other *sketch, minShared int) bool {
	both := 0
	for i := range k.bits {
		both += bits.OnesCount64(k.bits[i] & other.bits[i])
	}
	if both < minShared {
		return false
	}

	// Different trigrams may hash to the same bit. Subtract an estimate of those, and compare
	// the rest with half of the mean size.
	byChance := (k.size - both) * (other.size - both) / (sketchBits - k.size - other.size + both)
	return 4*(both-byChance) >= k.size+other.size
}
