package textfile

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/encoding/japanese"
	"golang.org/x/text/encoding/korean"
	"golang.org/x/text/encoding/simplifiedchinese"
	"golang.org/x/text/encoding/traditionalchinese"
)

// minLetters is how many letters beyond ASCII are needed to recognise a code page.
const minLetters = 20

// CodePage reads text that is not in a Unicode encoding. It recognises several older
// encodings that some programs still write. name is empty if the letters do not show
// which one it is.
//
// East Asian encodings write a character as two bytes, and the frequent characters of
// each encoding are in a different range. Otherwise, if whole words consist of letters
// beyond ASCII, the text is Cyrillic or Arabic; if such letters occur one by one, it is
// Western European.
func CodePage(raw []byte) (text []byte, name string) {
	text, _, name = codePage(raw)
	return text, name
}

func codePage(raw []byte) (text []byte, page encoding.Encoding, name string) {
	var counts pairCounts
	counts.count(raw)

	// tryDecode reports whether raw is valid in an encoding. If it is, it sets the three results.
	tryDecode := func(e encoding.Encoding, encodingName string) bool {
		decoded, err := e.NewDecoder().Bytes(raw)
		if err != nil || bytes.ContainsRune(decoded, utf8.RuneError) {
			return false
		}
		text = decoded
		page = e
		name = encodingName
		return true
	}

	switch {
	case !hasEnoughLetters(raw, counts):
		return nil, nil, ""
	case counts.pairs >= minLetters && counts.unpaired*20 < counts.pairs:
		// Almost all bytes form pairs (fewer than 1 in 20 do not), so the text is East Asian. Choose the
		// first encoding whose typical characters are frequent enough, and in which the text is valid.
		switch {
		case counts.shiftJISKana > counts.pairs/4 && tryDecode(japanese.ShiftJIS, "Shift JIS"),
			counts.eucJPKana > counts.pairs/4 && tryDecode(japanese.EUCJP, "EUC-JP"),
			counts.asciiTrail > counts.pairs/10 && tryDecode(traditionalchinese.Big5, "Big5"),
			counts.hangul*10 >= counts.pairs*9 && tryDecode(korean.EUCKR, "EUC-KR"),
			counts.frequentHanzi > counts.pairs*6/10 && tryDecode(simplifiedchinese.GB18030, "GB 18030"):
			return text, page, name
		default:
			return nil, nil, ""
		}
	case wordsBeyondASCII(raw):
		if mixesCases(raw) && tryDecode(charmap.Windows1256, "Windows-1256") && mostlyLetters(text, unicode.Arabic) {
			return text, page, name
		}
		if !tryDecode(charmap.Windows1251, "Windows-1251") || !mostlyLetters(text, unicode.Cyrillic) {
			return nil, nil, ""
		}
	default:
		if tryDecode(charmap.Windows1252, "Windows-1252") && !mostlyLetters(text, unicode.Latin) {
			return nil, nil, ""
		}
	}
	return text, page, name
}

// hasEnoughLetters reports whether raw has enough letters beyond ASCII to recognise its encoding.
func hasEnoughLetters(raw []byte, counts pairCounts) bool {
	if counts.pairs+counts.unpaired >= minLetters {
		return true
	}

	// Unpaired bytes suggest an alphabet with one byte per letter. In that case a pair is two letters.
	return counts.unpaired >= 2 && 2*counts.pairs+counts.unpaired >= minLetters && wordsBeyondASCII(raw)
}

// Byte ranges of the encodings.
const (
	minLeadByte    = 0x81 // the lowest first byte of a two-byte character
	minTrailByte   = 0x40 // the lowest second byte
	asciiDelete    = 0x7F // never a second byte
	firstLetter    = 0xC0 // in the Windows code pages, most letters beyond ASCII begin here
	firstLowerCase = 0xE0 // in Windows-1251, the lower-case letters begin here
)

// pairCounts counts the bytes beyond ASCII by how they read as two-byte characters.
type pairCounts struct {
	pairs         int // valid pairs
	unpaired      int // bytes beyond ASCII without a partner
	asciiTrail    int // pairs whose second byte is in the range of ASCII
	shiftJISKana  int // kana of Shift JIS
	eucJPKana     int // kana of EUC-JP
	hangul        int // syllables of EUC-KR
	frequentHanzi int // the frequent characters of GB 2312
}

func (p *pairCounts) count(raw []byte) {
	for i := 0; i < len(raw); i++ {
		first := raw[i]
		if first < minLeadByte {
			continue
		}
		if i+1 == len(raw) || raw[i+1] < minTrailByte || raw[i+1] == asciiDelete {
			p.unpaired++
			continue
		}

		second := raw[i+1]
		afterASCII := i > 0 && raw[i-1] < utf8.RuneSelf
		beforeASCII := second < utf8.RuneSelf && unicode.IsLetter(rune(second)) && i+2 < len(raw) && raw[i+2] < utf8.RuneSelf
		if first >= firstLetter && afterASCII && beforeASCII {
			p.unpaired++ // one letter among those of ASCII, as in größer
			continue
		}

		i++ // skip the second byte
		p.pairs++
		if second < utf8.RuneSelf {
			p.asciiTrail++
		}

		// Count the pair for the encodings in which it is a frequent character.
		switch {
		case first == 0x82 && second >= 0x9F && second <= 0xF1, first == 0x83 && second <= 0x96:
			p.shiftJISKana++
		case first == 0xA4 || first == 0xA5:
			p.eucJPKana++
		case first >= 0xB0 && first <= 0xC8 && second >= 0xA1:
			p.hangul++
		}
		if first >= 0xB0 && first <= 0xD7 && second >= 0xA1 {
			p.frequentHanzi++
		}
	}
}

// wordsBeyondASCII reports whether letters beyond ASCII form groups rather than occur one
// by one.
func wordsBeyondASCII(raw []byte) bool {
	together, all := 0, 0
	for i, b := range raw {
		if b < firstLetter {
			continue
		}
		all++
		if i > 0 && raw[i-1] >= firstLetter || i+1 < len(raw) && raw[i+1] >= firstLetter {
			together++
		}
	}
	return together*2 > all
}

// mixesCases tells Arabic from Cyrillic. Arabic letters use the bytes of both Cyrillic cases. So if Arabic
// text is read as Windows-1251, more than a fifth of the lower-case letters are followed by a capital.
func mixesCases(raw []byte) bool {
	mixed, small := 0, 0
	for i := 1; i < len(raw); i++ {
		if raw[i-1] >= firstLowerCase {
			small++
			if raw[i] >= firstLetter && raw[i] < firstLowerCase {
				mixed++
			}
		}
	}
	return mixed*5 > small
}

// mostlyLetters reports whether at least 90% of the characters beyond ASCII belong to a script.
func mostlyLetters(text []byte, script *unicode.RangeTable) bool {
	letters, all := 0, 0
	for _, r := range string(text) {
		if r < utf8.RuneSelf {
			continue
		}
		all++
		if unicode.Is(script, r) {
			letters++
		}
	}
	return letters*10 >= all*9
}
