package alive

import (
	"slices"
	"testing"
)

// frame returns a frame with length bytes of payload.
func frame(length int, kind, flags byte) []byte {
	b := make([]byte, headerSize+length)
	b[0], b[1], b[2], b[3], b[4] = byte(length>>16), byte(length>>8), byte(length), kind, flags
	return b
}

func TestFrameBoundaries(t *testing.T) {
	const settings, data = 0x4, 0x0
	preface := make([]byte, clientPreface)
	for _, c := range []struct {
		what    string
		preface int
		sent    [][]byte
		places  []int // result for each part; -1: no place
	}{
		{"a server's settings", 0, [][]byte{frame(0, settings, 0)}, []int{9}},
		{"a client's preface alone", clientPreface, [][]byte{preface, frame(6, settings, 0)}, []int{-1, 15}},
		{"all in one", clientPreface, [][]byte{slices.Concat(preface, frame(6, settings, 0), frame(70000, data, 0))}, []int{24 + 15 + 70009}},
		{"a frame that is incomplete", 0, [][]byte{frame(0, settings, 0), slices.Concat(frame(3, data, 0), frame(5, data, 0)[:12]), frame(5, data, 0)[12:]}, []int{9, 12, 2}},
		{"a header that is incomplete", 0, [][]byte{frame(0, settings, 0), frame(1, data, 0)[:4], frame(1, data, 0)[4:9], {0}}, []int{9, 0, -1, 1}},
		{"headers in two frames", 0, [][]byte{frame(0, settings, 0), frame(2, typeHeaders, 0), frame(2, typeContinuation, flagEndHeaders)}, []int{9, 0, 11}},
		{"nothing", 0, [][]byte{nil, frame(0, settings, 0), nil}, []int{-1, 9, 0}},
	} {
		f := frames{remaining: c.preface}
		for i, b := range c.sent {
			if got := f.follow(b); got != c.places[i] {
				t.Errorf("%s, part %d: %d, want %d", c.what, i, got, c.places[i])
			}
			if got := f.atBoundary(); got != (c.places[i] == len(b)) {
				t.Errorf("%s, part %d: between two frames: %v", c.what, i, got)
			}
		}
	}
}
