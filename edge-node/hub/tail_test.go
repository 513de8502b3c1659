package hub

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/barrage-im/barrage/protocol"
)

func run(first uint64, n int) (records []byte) {
	for i := range uint64(n) {
		records = protocol.AppendRecord(records, first+i, 1, protocol.AppendBody(nil, "u", "", "", fmt.Sprint("text ", first+i), nil))
	}
	return records
}

// mixed returns records, each of which may be a shadow message or retract an earlier
// message.
func mixed(t *rapid.T, first uint64, n int) (records []byte) {
	for i := range uint64(n) {
		mark := protocol.RecordMark{}
		switch rapid.IntRange(0, 3).Draw(t, "mark") {
		case 1:
			mark.Shadow = true
		case 2:
			if first+i > 1 {
				mark.Retracts = rapid.Uint64Range(1, first+i-1).Draw(t, "retracts")
			}
		}
		body := protocol.AppendBody(nil, "u", "", "", fmt.Sprint("text ", first+i), nil)
		records = protocol.AppendMarkedRecord(records, first+i, 1, mark, body)
	}
	return records
}

// seqs returns the records' numbers. It fails if the records are damaged.
func seqs(t rapid.TB, records []byte) (list []uint64) {
	t.Helper()
	err := protocol.ForEachRecord(records, func(seq uint64, _ int64, _ []byte) bool {
		list = append(list, seq)
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

// For any sequence of blocks and trims, a read returns (after, last] without gaps, and
// the tail has everything that it covers.
func TestTailReadsWhatItCovers(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var tl tail
		start := rapid.Uint64Range(0, 1000).Draw(t, "start")
		tl.reset(start)
		t.Repeat(map[string]func(*rapid.T){
			"add": func(t *rapid.T) {
				n := rapid.IntRange(1, 9).Draw(t, "n")
				back := min(rapid.Uint64Range(0, 5).Draw(t, "overlap"), tl.head)
				head := tl.head
				added, ok, err := tl.add(head+1-back, n, mixed(t, head+1-back, n))
				if !ok || err != nil {
					t.Fatalf("add returned %v and %v, want success", ok, err)
				}
				if got, want := added, max(0, n-int(back)); got != want {
					t.Fatalf("added: got %v, want %v", got, want)
				}
				if got, want := tl.head, head+uint64(added); got != want {
					t.Fatalf("head: got %v, want %v", got, want)
				}
			},
			"hole": func(t *rapid.T) {
				if _, ok, err := tl.add(tl.head+2, 1, run(tl.head+2, 1)); ok || err != nil {
					t.Fatalf("a block after a gap was accepted: %v", err)
				}
			},
			"trim": func(t *rapid.T) {
				keep := rapid.Uint64Range(tl.base, tl.head).Draw(t, "keep")
				base := tl.base
				tl.trim(1<<30, rapid.IntRange(0, 30).Draw(t, "count"), keep)
				if tl.base > max(keep, base) {
					t.Fatalf("base %d beyond %d", tl.base, keep)
				}
			},
			"read": func(t *rapid.T) {
				after := rapid.Uint64Range(tl.base, tl.head).Draw(t, "after")
				to := rapid.Uint64Range(after, tl.head).Draw(t, "to")
				records, last := tl.read(after, to, rapid.IntRange(1, 500).Draw(t, "limit"))
				got := seqs(t, records)
				if len(got) != int(last-after) {
					t.Fatalf("(%d, %d]: received: got %d, want %v: %+v", after, to, len(got), int(last-after), got)
				}
				if last > to {
					t.Fatalf("(%d, %d]: last: got %v, want at most %v", after, to, last, to)
				}
				if to > after && last == after {
					t.Fatalf("(%d, %d]: got no messages, want at least one", after, to)
				}

				for i, seq := range got {
					if seq != after+uint64(i)+1 {
						t.Fatalf("(%d, %d] gave %v", after, to, got)
					}
				}
				checkViews(t, &tl, after, last, records)
			},
			"": func(t *rapid.T) {
				size, count := 0, 0
				for i := range tl.chunks {
					size += tl.chunks[i].size()
					count += len(tl.chunks[i].ends)
				}
				if got, want := tl.bytes, size; got != want {
					t.Fatalf("bytes: got %v, want %v", got, want)
				}
				if got, want := tl.count, count; got != want {
					t.Fatalf("records: got %v, want %v", got, want)
				}
				if got, want := int(tl.head-tl.base), count; got != want {
					t.Fatalf("seqs from base to head: got %v, want %v", got, want)
				}
			},
		})
	})
}

// checkViews checks that no view has the text of a retracted message, that only the
// sender and moderators see the text of a shadow message, and that no seq is missing.
func checkViews(t *rapid.T, tl *tail, after, last uint64, records []byte) {
	t.Helper()
	retracted := map[uint64]bool{}
	for _, mark := range marks(t, tl.all()) {
		if mark.Retracts != 0 {
			retracted[mark.Retracts] = true
		}
	}
	shadows := map[uint64]bool{}
	for _, s := range tl.shadows(after, last) {
		shadows[s.seq] = true
	}
	for name, v := range map[string]viewer{"everybody": {user: "v"}, "sender": {user: "u"}, "moderator": {user: "v", moderates: true}} {
		view := marks(t, v.revealShadows(records, tl.shadows(after, last)))
		if len(view) != int(last-after) {
			t.Fatalf("%s gets %d records of (%d, %d]", name, len(view), after, last)
		}
		for seq, mark := range view {
			want := ""
			switch {
			case shadows[seq] && name == "everybody":
				want = protocol.GoneWithheld
			case retracted[seq]:
				want = protocol.GoneRetracted
			}
			if mark.Gone != want {
				t.Fatalf("%s, message %d: mark.Gone: got %v, want %v", name, seq, mark.Gone, want)
			}
			if mark.Shadow != (shadows[seq] && name == "moderator") {
				t.Fatalf("%s, message %d: mark.Shadow: got %v, want %v", name, seq, mark.Shadow, shadows[seq] && name == "moderator")
			}
		}
	}
}

func (t *tail) all() (records []byte) {
	for i := range t.chunks {
		records = append(records, t.chunks[i].records...)
	}
	return records
}

func marks(t rapid.TB, records []byte) map[uint64]protocol.RecordMark {
	t.Helper()
	list := map[uint64]protocol.RecordMark{}
	err := protocol.ForEachMarkedRecord(records, func(seq uint64, mark protocol.RecordMark, _ []byte) bool {
		list[seq] = mark
		return true
	})
	if err != nil {
		t.Fatal(err)
	}
	return list
}

func TestTailRefusesDamage(t *testing.T) {
	good := run(1, 3)
	for name, test := range map[string]struct {
		count   int
		records []byte
	}{
		"cut":         {3, good[:len(good)-1]},
		"too few":     {4, good},
		"too many":    {2, good},
		"wrong seq":   {3, run(2, 3)},
		"noise after": {3, append(run(1, 3), 1)},
	} {
		var tl tail
		_, accepted, err := tl.add(1, test.count, test.records)
		if accepted {
			t.Errorf("%s: accepted: got true, want false", name)
		}
		if err == nil {
			t.Fatalf("%s: got no error, want one", name)
		}
		if tl.head != 0 {
			t.Errorf("%s: tl.head: got %v, want 0", name, tl.head)
		}
	}
}
