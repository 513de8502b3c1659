package idle

import (
	"slices"
	"time"
)

// Raise sets each bin to the larger of its own value and that of o, and reports whether
// anything changed. It can be repeated without effect, so a process that has lost its
// counts can restore them from several others. Counts of a later epoch replace those of
// an earlier one.
func (c *Counts) Raise(o Counts, now time.Time) bool {
	o = o.Clone()
	c.Fade(now)
	o.Fade(now)

	if o.Epoch < c.Epoch {
		return false
	}
	if o.Epoch > c.Epoch {
		*c = o
		return true
	}

	before := c.Bins
	c.Bins = merge(before, o.Bins, func(x, y uint32) uint32 { return max(x, y) })
	return !slices.Equal(c.Bins, before)
}
