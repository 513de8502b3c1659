// Package shrink returns the memory of maps and slices that were once much larger. Go keeps it otherwise, so a process
// would stay as large as it was with the most rooms and users that it has ever had.
package shrink

import "maps"

// small is the number of items below which nothing is copied: they need a few kilobytes.
const small = 128

// A Peak is the largest size that one map has had. Keep it beside the map, under the same lock.
type Peak int32

// Delete deletes a key. When three quarters of the map's peak are gone, it replaces the map by a smaller copy. So on
// average a deletion copies less than one entry. A loop over the map may call it for the current key.
func Delete[M ~map[K]V, K comparable, V any](m *M, peak *Peak, key K) {
	*peak = max(*peak, Peak(len(*m)))
	delete(*m, key)
	if *peak < small || len(*m) >= int(*peak)/4 {
		return
	}
	smaller := make(M, len(*m))
	maps.Copy(smaller, *m)
	*m, *peak = smaller, Peak(len(smaller))
}

// Slice returns s, or a smaller copy if three quarters of its capacity are unused.
func Slice[S ~[]E, E any](s S) S {
	if cap(s) < small || len(s) >= cap(s)/4 {
		return s
	}
	return append(make(S, 0, 2*len(s)), s...)
}

// Buffer empties a slice for its next use. It returns nil in place of one that a burst has made large.
func Buffer[S ~[]E, E any](s S) S {
	if cap(s) > 8*small {
		return nil
	}
	clear(s)
	return s[:0]
}
