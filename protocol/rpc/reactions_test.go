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
		p := &Policy{Reactions: strings.Split(kinds, ",")}
		if err := CheckReactions([]*Policy{p}); err == nil || !strings.Contains(err.Error(), says) || ReactionKinds(p) != nil {
			t.Errorf("%q: %v, kinds %v", kinds, err, ReactionKinds(p))
		}
	}
}
