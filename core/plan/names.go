package plan

import (
	"errors"
	"slices"
	"strings"
)

// maxSearch bounds the search for sample names, in positions of patterns that it looks at: about half a second. A
// thousand patterns with one star at the end need far fewer, but each pattern with stars at both ends doubles the number.
const maxSearch = 10_000_000

// ErrTooComplex is returned for patterns that can be combined in too many ways.
var ErrTooComplex = errors.New("the patterns that choose placements can be combined in too many ways: use fewer that begin with *")

// samples returns one name for each combination of patterns that some name matches. Whatever is decided by these
// patterns alone is the same for all names of a combination, so the samples stand for all names.
//
// For "eu/*" and "*/vip", there are four samples: one that matches neither, one for each alone, and "eu/vip".
//
// The search is breadth-first. It extends a name byte by byte, and tracks how far the name has got in each pattern. Two
// names with the same positions behave alike from there on, so only the first is extended.
func samples(patterns []string) ([]string, error) {
	// All patterns are joined into text, so one index identifies both a pattern and a position in it. Each pattern is
	// followed by a terminator, which no name contains.
	const terminator = 0
	const otherByte = 1 // stands for every byte that no pattern expects next
	text := strings.Join(patterns, "\x00") + "\x00"

	// A star may match nothing, so the position after it is reached too.
	addPosition := func(nextPositions []int32, at int) []int32 {
		for ; text[at] == '*'; at++ {
			nextPositions = append(nextPositions, int32(at))
		}
		return append(nextPositions, int32(at))
	}

	type state struct {
		name string
		at   []int32 // the positions in text that the name has reached
	}

	// The search begins with the empty name, at the start of every pattern.
	var first state
	for at := range len(text) {
		if at == 0 || text[at-1] == terminator {
			first.at = addPosition(first.at, at)
		}
	}

	var names []string
	var searched int                  // the positions examined so far
	visited := map[string]bool{}      // the sets of positions that some name has reached
	combinations := map[string]bool{} // the sets of matching patterns that already have a sample
	for queue := []state{first}; len(queue) > 0; queue = queue[1:] {
		current := queue[0]
		nextBytes := []byte{otherByte}
		for _, at := range current.at {
			if b := text[at]; b != terminator && b != '*' && !slices.Contains(nextBytes, b) {
				nextBytes = append(nextBytes, b)
			}
		}

		for _, b := range nextBytes {
			searched += len(current.at)
			if searched > maxSearch {
				return nil, ErrTooComplex
			}

			var nextPositions []int32
			for _, at := range current.at {
				switch text[at] {
				case '*':
					nextPositions = addPosition(nextPositions, int(at))
				case b:
					nextPositions = addPosition(nextPositions, int(at)+1)
				}
			}
			slices.Sort(nextPositions)
			nextPositions = slices.Compact(nextPositions)
			if !visit(visited, nextPositions) {
				continue
			}

			name := current.name + string([]byte{b})
			queue = append(queue, state{name, nextPositions})

			// The name matches the patterns whose terminator it has reached.
			matched := slices.DeleteFunc(slices.Clone(nextPositions), func(at int32) bool { return text[at] != terminator })
			if visit(combinations, matched) {
				names = append(names, name)
			}
		}
	}
	return names, nil
}

// visit adds positions to a set, and reports whether they are new.
func visit(seen map[string]bool, positions []int32) bool {
	key := make([]byte, 0, 3*len(positions))
	for _, at := range positions {
		key = append(key, byte(at>>16), byte(at>>8), byte(at))
	}
	isNew := !seen[string(key)]
	seen[string(key)] = true
	return isNew
}
