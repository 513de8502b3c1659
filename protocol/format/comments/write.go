package comments

import (
	"cmp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
)

// What comes before and after the comments of an XML file.
const (
	XMLHeader = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<i>\n"
	XMLFooter = "</i>\n"
)

// Modes in Bilibili's XML. 2 and 3 scroll too.
const (
	xmlScroll = 1
	xmlBottom = 4
	xmlTop    = 5
)

// AppendXML appends a comment as <d p="seconds,mode,size,color,date,pool,user,id">text</d>. The date is in
// Unix seconds, and Name is left out. User and ID must have no comma, double quote, & or <; valid ones never
// do.
//
// The text has only the entities that ArtPlayer resolves. XML cannot contain control characters, so those other than tab
// and line feed become spaces.
func AppendXML(dst []byte, c Comment) []byte {
	mode := xmlScroll
	switch c.Mode {
	case protocol.ModeTop:
		mode = xmlTop
	case protocol.ModeBottom:
		mode = xmlBottom
	}
	color, _ := strconv.ParseInt(strings.TrimPrefix(cmp.Or(c.Color, protocol.DefaultColor), "#"), 16, 32)

	dst = strconv.AppendUint(append(dst, `<d p="`...), uint64(c.AtMS/1000), 10)
	dst = append(dst, '.', '0'+byte(c.AtMS/100%10), '0'+byte(c.AtMS/10%10), '0'+byte(c.AtMS%10))
	for _, n := range [...]int64{int64(mode), int64(cmp.Or(c.Size, protocol.DefaultSize)), color, c.WrittenMS / 1000, 0} {
		dst = strconv.AppendInt(append(dst, ','), n, 10)
	}
	dst = append(append(dst, ','), c.User...)
	dst = append(append(dst, ','), cmp.Or(c.ID, "0")...)
	return append(appendXMLText(append(dst, `">`...), c.Text), "</d>\n"...)
}

func appendXMLText(dst []byte, text string) []byte {
	for _, r := range text {
		switch {
		case r == '&':
			dst = append(dst, "&amp;"...)
		case r == '<':
			dst = append(dst, "&lt;"...)
		case r == '>':
			dst = append(dst, "&gt;"...)
		case notInXML(r):
			dst = append(dst, ' ')
		default:
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}

// notInXML reports whether a character does not survive as text of XML 1.0. Parsers turn a carriage return
// into a line feed.
func notInXML(r rune) bool {
	return r < ' ' && r != '\t' && r != '\n' || r == 0xFFFE || r == 0xFFFF
}
