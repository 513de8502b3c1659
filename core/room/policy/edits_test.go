package policy

import (
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestRetentionEdits(t *testing.T) {
	a := newEffective(&rpc.Policy{Pattern: "a*"})
	b := newEffective(&rpc.Policy{Pattern: "*b", RetainMessages: 5})
	c := newEffective(&rpc.Policy{Pattern: "c"})
	before := []*Effective{a, b, c}

	for name, test := range map[string]struct {
		after []*Effective
		want  []string
	}{
		"another key":     {[]*Effective{newEffective(&rpc.Policy{Pattern: "a*", SlowModeMs: 1000}), b, c}, nil},
		"a lower limit":   {[]*Effective{a, newEffective(&rpc.Policy{Pattern: "*b", RetainMessages: 4}), c}, []string{"*b"}},
		"a new policy":    {[]*Effective{newEffective(&rpc.Policy{Pattern: "d"}), a, b, c}, []string{"d"}},
		"removed ones":    {[]*Effective{b}, []string{"a*", "c"}},
		"a changed order": {[]*Effective{b, a, c}, []string{"a*"}},
	} {
		if got := slices.Compact(RetentionEdits(before, test.after)); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
