package spam

import (
	"slices"

	"github.com/barrage-im/barrage/filter"
)

// WithoutHolds returns the rules that remain for a message once a moderator has approved it. Checking the message again
// with them counts nothing twice.
func (r *Rules) WithoutHolds() *Rules {
	rest := *r
	rest.list = slices.Clone(r.list) // a Checker remembers rules by their position, so none is removed
	for i := range rest.list {
		if rest.list[i].action == filter.Hold {
			rest.list[i].action = filter.Pass
		}
	}
	return &rest
}
