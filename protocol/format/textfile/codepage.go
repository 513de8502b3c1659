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

// evidence is how many letters beyond ASCII are needed to recognise a code page.
const evidence = 20

// CodePage reads text that is not in a Unicode encoding. It recognises a dozen older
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
	var p pairs
	p.count(raw)

	// try sets the results if raw is valid in an encoding.
	try := func(e encoding.Encoding, called string) bool {
		decoded, err := e.NewDecoder().Bytes(raw)
		if err != nil || bytes.ContainsRune(decoded, utf8.RuneError) {
			return false
		}
		text = decoded
		page = e
		name = called
		return true
	}

	switch {
	case p.all+p.single < evidence && (p.single < 2 || 2*p.all+p.single < evidence || !wordsBeyondASCII(raw)):
		// Bytes without a partner show that each byte is a letter.
		return nil, nil, ""
	case p.all >= evidence && p.single*20 < p.all:
		// Almost all bytes form pairs, so the text is East Asian. The first successful try wins.
		switch {
		case p.japanese > p.all/4 && try(japanese.ShiftJIS, "Shift JIS"), p.kana > p.all/4 && try(japanese.EUCJP, "EUC-JP"):
		case p.low > p.all/10 && try(traditionalchinese.Big5, "Big5"):
		case p.hangul*10 >= p.all*9 && try(korean.EUCKR, "EUC-KR"):
		case p.frequent > p.all*6/10 && try(simplifiedchinese.GB18030, "GB 18030"):
		}
	case wordsBeyondASCII(raw):
		if mixesCases(raw) && try(charmap.Windows1256, "Windows-1256") && mostlyLetters(text, unicode.Arabic) {
			break
		}
		if !try(charmap.Windows1251, "Windows-1251") || !mostlyLetters(text, unicode.Cyrillic) {
			return nil, nil, ""
		}
	default:
		if try(charmap.Windows1252, "Windows-1252") && !mostlyLetters(text, unicode.Latin) {
			return nil, nil, ""
		}
	}
	return text, page, name
}

// pairs counts the bytes beyond ASCII by how they read as two-byte characters.
type pairs struct {
	all      int // valid pairs
	single   int // bytes beyond ASCII without a partner
	low      int // pairs whose second byte is in the range of ASCII
	japanese int // kana of Shift JIS
	kana     int // kana of EUC-JP
	hangul   int // syllables of EUC-KR
	frequent int // the frequent characters of GB 2312
}

func (p *pairs) count(raw []byte) {
	for i := 0; i < len(raw); i++ {
		first := raw[i]
		if first < 0x81 {
			continue
		}
		if i+1 == len(raw) || raw[i+1] < 0x40 || raw[i+1] == 0x7F {
			p.single++
			continue
		}

		second := raw[i+1]
		afterASCII := i > 0 && raw[i-1] < 0x80
		beforeASCII := second < 0x80 && unicode.IsLetter(rune(second)) && i+2 < len(raw) && raw[i+2] < 0x80
		if first >= 0xC0 && afterASCII && beforeASCII {
			p.single++ // one letter among those of ASCII, as in größer
			continue
		}

		i++
		p.all++
		if second < 0x80 {
			p.low++
		}

		switch {
		case first == 0x82 && second >= 0x9F && second <= 0xF1, first == 0x83 && second <= 0x96:
			p.japanese++
		case first == 0xA4 || first == 0xA5:
			p.kana++
		case first >= 0xB0 && first <= 0xC8 && second >= 0xA1:
			p.hangul++
		}
		if first >= 0xB0 && first <= 0xD7 && second >= 0xA1 {
			p.frequent++
		}
	}
}

// wordsBeyondASCII reports whether letters beyond ASCII form groups rather than occur one
// by one.
func wordsBeyondASCII(raw []byte) bool {
	together, all := 0, 0
	for i, b := range raw {
		if b < 0xC0 {
			continue
		}
		all++
		if i > 0 && raw[i-1] >= 0xC0 || i+1 < len(raw) && raw[i+1] >= 0xC0 {
			together++
		}
	}
	return together*2 > all
}

// mixesCases reports whether, read as Windows-1251, capitals often follow small letters. The
// Arabic alphabet has the bytes of both.
func mixesCases(raw []byte) bool {
	mixed, small := 0, 0
	for i := 1; i < len(raw); i++ {
		if raw[i-1] >= 0xE0 {
			small++
			if raw[i] >= 0xC0 && raw[i] < 0xE0 {
				mixed++
			}
		}
	}
	return mixed*5 > small
}

// mostlyLetters reports whether the characters beyond ASCII are mostly letters of a
// script.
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
