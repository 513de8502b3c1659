package protocol

import (
	"hash/crc32"
	"testing"
	"unicode"

	"github.com/barrage-im/barrage/protocol/wire"
)

// The sums are those of Go 1.26's tables, with which the releases up to 0.5.0 check the same commands.
// If a new Go fails this test, it has moved a character to another category: make an exception for that character.
func TestNameCharactersNeverChange(t *testing.T) {
	for _, class := range []struct {
		name      string
		has       func(rune) bool
		wantCount int
		wantSum   uint32
	}{
		{"letters and digits", isNameLetterOrDigit, 136784, 0x938a1880},
		{"marks", isNameMark, 2450, 0x13103d45},
		{"visible in a word", isVisibleInWord, 144569, 0x3f074a32},
	} {
		var members []rune
		for r := range unicode.MaxRune + 1 {
			if class.has(r) {
				members = append(members, r)
			}
		}

		sum := crc32.ChecksumIEEE([]byte(string(members)))
		if len(members) != class.wantCount || sum != class.wantSum {
			t.Errorf("%s: %d characters with the sum %#x, want %d with %#x", class.name, len(members), sum, class.wantCount, class.wantSum)
		}
	}
}

func TestCharactersAfterUnicode15AreRefused(t *testing.T) {
	const (
		newLetter = "\U0002ebf0" // Han, Unicode 15.1
		newDigit  = "\U00010d40" // Garay, Unicode 16
		newMark   = "\u0897"     // Arabic, Unicode 16
		newEmoji  = "\U0001fae9" // Unicode 16
	)

	for _, name := range []string{newLetter, "a" + newLetter, "a" + newDigit, "a" + newMark} {
		if _, err := CanonicalRoom(name); err == nil {
			t.Errorf("the room name %+q was accepted", name)
		}
		if CheckUser(name) == nil {
			t.Errorf("the user id %+q was accepted", name)
		}
		if CheckTag(name) == nil {
			t.Errorf("the tag %+q was accepted", name)
		}
	}

	for word, wantValid := range map[string]bool{newEmoji: false, newLetter: false, "a" + newEmoji: true, "\U0001fae8": true} {
		err := CheckConfigure(&wire.Configure{Set: &wire.Settings{Words: []string{word}}})
		if (err == nil) != wantValid {
			t.Errorf("the word %+q: got %v, want valid = %t", word, err, wantValid)
		}
	}
}
