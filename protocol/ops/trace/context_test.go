package trace

import (
	"encoding/hex"
	"testing"
)

func TestTraceparentFollowsW3C(t *testing.T) {
	const id, span = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	for _, c := range []struct {
		text    string
		ok      bool
		sampled bool
	}{
		{"00-" + id + "-" + span + "-01", true, true},
		{"00-" + id + "-" + span + "-00", true, false},
		{"00-" + id + "-" + span + "-03", true, true},
		{"01-" + id + "-" + span + "-01", true, true},
		{"01-" + id + "-" + span + "-01-what-comes-later", true, true},
		{"01-" + id + "-" + span + "-01x", false, false},
		{"00-" + id + "-" + span + "-01-more", false, false},
		{"ff-" + id + "-" + span + "-01", false, false},
		{"00-4BF92F3577B34DA6A3CE929D0E0E4736-" + span + "-01", false, false},
		{"00-00000000000000000000000000000000-" + span + "-01", false, false},
		{"00-" + id + "-0000000000000000-01", false, false},
		{"00-" + id + "-" + span + "-0g", false, false},
		{"00_" + id + "-" + span + "-01", false, false},
		{"00-" + id, false, false},
		{"", false, false},
	} {
		got, ok := Parse(c.text)
		if ok != c.ok || ok && (got.ID() != id || hex.EncodeToString(got.Span[:]) != span || got.Sampled != c.sampled) {
			t.Errorf("%q: %+v, %v", c.text, got, ok)
		}
	}
}

func TestContextRoundTrips(t *testing.T) {
	for range 100 {
		c := begin(Context{})
		child := begin(c)
		if child.Trace != c.Trace || child.Span == c.Span {
			t.Fatalf("%+v is not a child of %+v", child, c)
		}
		for _, b := range [][]byte{child.Bytes(), append(child.Bytes(), "of a later version"...)} {
			if got, ok := Read(b); !ok || got != child {
				t.Fatalf("%+v was decoded as %+v, %v", child, got, ok)
			}
		}
	}
	if _, ok := Read(make([]byte, contextBytes)); ok {
		t.Error("a context without a trace id was accepted")
	}
	if _, ok := Read(begin(Context{}).Bytes()[:contextBytes-1]); ok {
		t.Error("a truncated context was accepted")
	}
}
