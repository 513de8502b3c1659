package rpc

import (
	"strings"
	"testing"
)

func TestBadKindsOfReactionsAreRefusedAndAllowNone(t *testing.T) {
	for kinds, says := range map[string]string{
		"heart,":                 "use a name",
		"two words":              "use a name",
		strings.Repeat("x", 33):  "use a name",
		"heart,heart":            "twice",
		"heart,off":              "cannot be combined",
		strings.Repeat("x,", 16): "the limit is 16",
	} {
		p := &Policy{Pattern: "*", Reactions: strings.Split(kinds, ",")}
		if err := CheckPoliciesAt(LevelReactions, []*Policy{p}, nil); err == nil || !strings.Contains(err.Error(), says) || ReactionKinds(p) != nil {
			t.Errorf("%q: %v, kinds %v", kinds, err, ReactionKinds(p))
		}
	}
}
