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
func samples(patterns []string) ([]string, error) {
	// A position in text stands for the rest of its pattern. Each pattern ends with end, which no name contains.
	const end, other = 0, 1
	text := strings.Join(patterns, "\x00") + "\x00"
	add := func(to []int32, at int) []int32 {
		for ; text[at] == '*'; at++ {
			to = append(to, int32(at))
		}
		return append(to, int32(at))
	}
	type state struct {
		name string
		at   []int32
	}
	var first state
	for at := range len(text) {
		if at == 0 || text[at-1] == end {
			first.at = add(first.at, at)
		}
	}
	var names []string
	var searched int
	visited, combinations := map[string]bool{}, map[string]bool{}
	for queue := []state{first}; len(queue) > 0; queue = queue[1:] {
		s, next := queue[0], []byte{other}
		for _, at := range s.at {
			if b := text[at]; b != end && b != '*' && !slices.Contains(next, b) {
				next = append(next, b)
			}
		}
		for _, b := range next {
			searched += len(s.at)
			if searched > maxSearch {
				return nil, ErrTooComplex
			}
			var to []int32
			for _, at := range s.at {
				switch text[at] {
				case '*':
					to = add(to, int(at))
				case b:
					to = add(to, int(at)+1)
				}
			}
			slices.Sort(to)
			to = slices.Compact(to)
			if !visit(visited, to) {
				continue
			}
			name := s.name + string([]byte{b})
			queue = append(queue, state{name, to})
			if visit(combinations, slices.DeleteFunc(slices.Clone(to), func(at int32) bool { return text[at] != end })) {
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
