package protocol_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/protocol"
)

func TestSampleRecords(t *testing.T) {
	marks := map[rune]protocol.RecordMark{
		'M': {Moderator: true}, 'R': {Retracts: 1}, 'P': {Retracts: 1, Purge: "eve"}, '-': {Gone: protocol.GoneWithheld},
	}
	for _, c := range []struct {
		run        string // a letter for each record: its text, and perhaps its mark
		keep, size int
		want       string // seqs, merged, dropped
	}{
		{"abcde", 2, 1000, "[4 5] 0 3"},
		{"ab", 5, 1000, "[1 2] 0 0"},
		{"aabaa", 1, 1000, "[5] 3 1"},
		{"aMbRcPde", 1, 1000, "[2 4 6 8] 0 4"},
		{"ab-c--", 2, 1000, "[2 4 6] 0 3"},
		{"abc", 0, 1000, "[3] 0 2"},
		{"aMaMa", 1, 1, "[2] 0 1"},
	} {
		var records []byte
		for i, letter := range c.run {
			body := protocol.AppendBody(nil, fmt.Sprint("user", i), "", "", string(letter), nil)
			records = protocol.AppendMarkedRecord(records, uint64(i+1), 1, marks[letter], body)
		}
		s, err := protocol.SampleRecords(records, c.keep, c.size)
		if err != nil {
			t.Fatal(err)
		}
		var seqs []uint64
		err = protocol.ForEachRecord(s.Records, func(seq uint64, _ int64, _ []byte) bool { seqs = append(seqs, seq); return true })
		if got := fmt.Sprint(seqs, s.Merged, s.Dropped); err != nil || got != c.want || s.Last != seqs[len(seqs)-1] {
			t.Errorf("%d of %s: %s up to %d, want %s: %v", c.keep, c.run, got, s.Last, c.want, err)
		}
		if _, err := protocol.SampleRecords(records[:len(records)-1], c.keep, c.size); err == nil {
			t.Errorf("%s: damage was not noticed", c.run)
		}
	}
}
