package rig

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// ParseSeeds reads a list such as "1-200" or "3,17-19". It returns each seed once, in order.
func ParseSeeds(text string) (seeds []uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, err1 := strconv.ParseUint(from, 10, 32)
		last, err2 := strconv.ParseUint(cmp.Or(to, from), 10, 32)
		if err1 != nil || err2 != nil || last < first {
			return nil, fmt.Errorf("SEEDS is %q; want numbers and ranges, such as 3,17-19", text)
		}
		for n := first; n <= last; n++ {
			seeds = append(seeds, n)
		}
	}
	slices.Sort(seeds)
	return slices.Compact(seeds), nil
}
