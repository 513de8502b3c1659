package rpc

import (
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol"
)

// reactionsOff, as a policy's only kind, allows no reactions.
const reactionsOff = "off"

var defaultReactions = protocol.DefaultReactions()

// ReactionKinds returns the kinds that a policy allows. The result is read only. A bad
// list, which control accepts below LevelReactions, allows none.
func ReactionKinds(p *Policy) []string {
	kinds := p.GetReactions()
	switch {
	case len(kinds) == 0:
		return defaultReactions
	case kinds[0] == reactionsOff || checkReactionKinds(kinds) != nil:
		return nil
	}
	return kinds
}

func checkReactions(p *Policy) error {
	if err := checkReactionKinds(p.Reactions); err != nil {
		return fmt.Errorf("reactions: %w", err)
	}
	return nil
}

func checkReactionKinds(kinds []string) error {
	if len(kinds) > protocol.MaxReactionKinds {
		return fmt.Errorf("%d kinds; the limit is %d", len(kinds), protocol.MaxReactionKinds)
	}
	for i, kind := range kinds {
		switch {
		case kind == "" || protocol.CheckKind(kind) != nil:
			return fmt.Errorf("%.80q: use a name of 1 to %d ASCII letters, digits and -_.:/, such as heart", kind, protocol.MaxKind)
		case kind == reactionsOff && len(kinds) > 1:
			return fmt.Errorf("%q cannot be combined with kinds; remove it or them", kind)
		case slices.Contains(kinds[:i], kind):
			return fmt.Errorf("%q is listed twice", kind)
		}
	}
	return nil
}

// AddReactions adds n to the count of a kind, and appends the kind if it is new. It replaces
// the kind's element instead of changing it, so copies of the slice keep their counts.
func AddReactions(counts []*ReactionCount, kind string, n uint64) []*ReactionCount {
	n = min(n, protocol.MaxSeq)
	for i, c := range counts {
		if c.GetKind() == kind {
			counts[i] = &ReactionCount{Kind: kind, Count: min(c.GetCount()+n, protocol.MaxSeq)}
			return counts
		}
	}
	return append(counts, &ReactionCount{Kind: kind, Count: n})
}

// CountOf returns the count of a kind; 0 if it is not listed.
func CountOf(counts []*ReactionCount, kind string) uint64 {
	for _, c := range counts {
		if c.GetKind() == kind {
			return c.GetCount()
		}
	}
	return 0
}

// MaxReactionCounts bounds the kinds in a React command, and those that a room stores. Both
// may have kinds of an earlier policy.
const MaxReactionCounts = 2 * protocol.MaxReactionKinds
