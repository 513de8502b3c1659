package ledger

import (
	"bytes"
	"math"
	"sync"
	"unicode/utf8"

	"github.com/barrage-im/barrage/filter/corpus"
)

// MarkerSize is the length of a marker, in bytes. No message can be shorter.
const MarkerSize = 1 + 4 + 8 + 16

const (
	markerStart = '~'
	hexDigits   = "0123456789abcdef"
)

// chat is made-up chat in several languages, without the character that begins a marker.
var chat = sync.OnceValue(func() []byte {
	return bytes.ReplaceAll(bytes.Join(corpus.Clean(2000, 1), []byte(" ")), []byte{markerStart}, nil)
})

// AppendMessage appends the text of a message: the number of its publisher, its own
// number, counted from 1 for each publisher, its send time, and chat up to size bytes.
// The chat differs from message to message, so that a batch compresses no better than a
// real one.
func AppendMessage(dst []byte, publisher int, n uint32, sent int64, size int) []byte {
	start := len(dst)
	dst = append(dst, markerStart)
	dst = appendHex(dst, uint64(publisher), 4)
	dst = appendHex(dst, uint64(n), 8)
	dst = appendHex(dst, uint64(sent), 16)

	// Choose a part of the chat that begins and ends at a character boundary.
	const step = 7919 // a prime, and longer than most messages
	words := chat()
	words = words[(uint64(publisher)<<32+uint64(n))*step%uint64(len(words)):]
	for len(words) > 0 && !utf8.RuneStart(words[0]) {
		words = words[1:]
	}

	end := min(len(words), max(0, size-MarkerSize))
	for end < len(words) && !utf8.RuneStart(words[end]) {
		end--
	}

	dst = append(dst, words[:end]...)
	for len(dst)-start < size {
		dst = append(dst, '.')
	}
	return dst
}

// ParseMarker reads the marker at the beginning of text.
// Its fields are hexadecimal: "~00010000002a00000000000f4240" is publisher 1, message 42, sent at 1 ms.
func ParseMarker(text []byte) (publisher int, n uint32, sent int64, ok bool) {
	if len(text) < MarkerSize || text[0] != markerStart {
		return 0, 0, 0, false
	}

	publisherField, ok1 := parseHex(text[1:5])
	numberField, ok2 := parseHex(text[5:13])
	sentField, ok3 := parseHex(text[13:29])
	if !ok1 || !ok2 || !ok3 || sentField > math.MaxInt64 {
		return 0, 0, 0, false
	}
	return int(publisherField), uint32(numberField), int64(sentField), true
}

// DeliveryOf returns the Delivery of a message. A text without a marker is from another
// sender: its Publisher is -1, and only its seq counts.
func DeliveryOf(seq uint64, text []byte) Delivery {
	publisher, n, sent, ok := ParseMarker(text)
	if !ok {
		publisher = -1
	}
	return Delivery{Seq: seq, Publisher: publisher, N: n, Sent: sent}
}

func appendHex(dst []byte, v uint64, digits int) []byte {
	for shift := (digits - 1) * 4; shift >= 0; shift -= 4 {
		dst = append(dst, hexDigits[v>>shift&0xf])
	}
	return dst
}

func parseHex(text []byte) (uint64, bool) {
	var v uint64
	for _, b := range text {
		switch {
		case b >= '0' && b <= '9':
			v = v<<4 | uint64(b-'0')
		case b >= 'a' && b <= 'f':
			v = v<<4 | uint64(b-'a'+10)
		default:
			return 0, false
		}
	}
	return v, true
}
