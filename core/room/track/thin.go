package track

import (
	"cmp"
	"math/bits"
	"slices"
)

// A video may have more comments than a response can contain. Thinning chooses a sample that is spread over the video,
// and changes little when comments are added.

const (
	// perStretch is the average number of comments that are chosen from a stretch: a part of a segment that is thinned out by itself.
	perStretch = 2
	// shareStepMS is the resolution at which a response is divided among the segments, if the video's end is known.
	shareStepMS = 5000
	// proportionalPercent is the part of a response that is divided in proportion to the segments' comments, if the video's end is unknown.
	proportionalPercent = 90
	// A run is a range of consecutive seqs that get similar ranks: those whose leading runBits bits are equal. Runs begin at
	// the seq firstRun. The first one is 16384 to 16511, and each is less than 1 % of its track.
	firstRun, runBits = 1 << 14, 8
)

// rankOf returns a comment's rank. Thinning keeps the lowest ranks. They are pseudorandom, so old and new comments have the
// same chance, and they never change, so a new comment displaces few others.
//
// The comments of a run have adjacent ranks. They are also stored together, so a read finds its comments in the best few runs
// and skips the other blocks, however many there are.
func rankOf(seq uint64) uint32 {
	run := seq
	if seq >= firstRun {
		shift := bits.Len64(seq) - runBits
		run = seq >> shift << shift
	}
	// The upper 16 bits order the runs, and the lower 16 bits order the comments within a run.
	return uint32(mix(run)>>48)<<16 | uint32(mix(seq)&0xffff)
}

// mix is a hash of a number: the finalizer of SplitMix64.
func mix(x uint64) uint64 {
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// thin chooses up to limit visible comments.
func thin(parts []segmentSlice, limit int, endKnown bool) []entry {
	divide := sharesByCount
	if endKnown {
		divide = sharesByTime
	}
	chosen := make([]entry, 0, min(limit, countVisible(parts)))
	for i, share := range divide(parts, limit) {
		chosen = parts[i].appendThinned(chosen, share)
	}
	return chosen
}

// sharesByTime returns how many comments each part may show, at most limit in total. Every busy interval of shareStepMS
// gets an equal number, even in a part that is short or mostly empty.
func sharesByTime(parts []segmentSlice, limit int) []int {
	var sizes, partIndexes []int
	for i, p := range parts {
		for _, size := range p.sizes(shareStepMS) {
			sizes = append(sizes, size)
			partIndexes = append(partIndexes, i)
		}
	}

	shares := make([]int, len(parts))
	for i, share := range shareOut(sizes, limit) {
		shares[partIndexes[i]] += share
	}
	return shares
}

// sharesByCount divides limit if the video's end is unknown. A quiet segment may lie beyond it, where no player shows
// anything. So such segments get little more than their proportion of the comments.
func sharesByCount(parts []segmentSlice, limit int) []int {
	total := countVisible(parts)
	shares := make([]int, len(parts))
	unchosen := make([]int, len(parts))
	unassigned := limit
	for i, p := range parts {
		if total > limit {
			shares[i] = int(int64(len(p.visible)) * int64(limit) * proportionalPercent / 100 / int64(total))
		}
		unchosen[i] = len(p.visible) - shares[i]
		unassigned -= shares[i]
	}

	for i, share := range shareOut(unchosen, unassigned) {
		shares[i] += share
	}
	return shares
}

// sizes returns the number of visible comments in each widthMS of a part.
func (p segmentSlice) sizes(widthMS uint32) (sizes []int) {
	for at := p.from; at < p.to; at += widthMS {
		sizes = append(sizes, len(p.visible.between(at, at+widthMS)))
	}
	return sizes
}

// appendThinned appends limit visible comments. The stretches do not depend on the comments, which keeps the choice stable.
func (p segmentSlice) appendThinned(dst []entry, limit int) []entry {
	width := (p.to-p.from-1)/uint32(max(limit/perStretch, 1)) + 1
	sizes := p.sizes(width)
	rest := p.visible
	for i, share := range shareOut(sizes, limit) {
		dst = appendBest(dst, rest[:sizes[i]], share)
		rest = rest[sizes[i]:]
	}
	return dst
}

// appendBest appends the n entries with the lowest ranks, or all if there are no more.
func appendBest(dst, list []entry, n int) []entry {
	if n == 0 || n >= len(list) {
		return append(dst, list[:min(n, len(list))]...)
	}

	start := len(dst)
	worstRank := ^uint32(0)
	keepBest := func() {
		slices.SortFunc(dst[start:], func(a, b entry) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.seq, b.seq)) })
		dst = dst[:start+n]
		worstRank = dst[len(dst)-1].rank
	}

	// Sorting whenever there are 2n candidates bounds the memory, and lets most entries be skipped.
	for i := range list {
		if list[i].rank > worstRank {
			continue
		}
		dst = append(dst, list[i])
		if len(dst) == start+2*n {
			keepBest()
		}
	}
	keepBest()
	return dst
}

// shareOut returns how many comments each stretch may show. Quiet stretches keep all of theirs, and the busy ones get
// equal parts of the rest. A remainder goes to the busy ones in a fixed order, so it does not move when one more gets busy.
// For example, stretches of 1, 10 and 20 comments with a limit of 9 get 1, 4 and 4.
func shareOut(stretches []int, limit int) []int {
	// Take out the quiet stretches: those that fit into an equal part of what is left.
	sorted := slices.Sorted(slices.Values(stretches))
	for len(sorted) > 0 && sorted[0]*len(sorted) <= limit {
		limit -= sorted[0]
		sorted = sorted[1:]
	}

	shares := slices.Clone(stretches)
	busy := make([]int, 0, len(sorted))
	for i, n := range stretches {
		if len(sorted) == 0 || n < sorted[0] {
			continue
		}
		shares[i] = limit / len(sorted)
		busy = append(busy, i)
	}
	if len(busy) == 0 {
		return shares
	}

	// Spread the remainder evenly over the stretches, by taking them in bit-reversed order: 0, 4, 2, 6, 1, 5, 3, 7.
	slices.SortFunc(busy, func(a, b int) int { return cmp.Compare(bits.Reverse(uint(a)), bits.Reverse(uint(b))) })
	for _, i := range busy[:limit%len(busy)] {
		shares[i]++
	}
	return shares
}

// takes reports whether element i is kept when keep of total elements are chosen at even distances.
func takes(i, keep, total int) bool { return ((i+1)*keep+total/2)/total > (i*keep+total/2)/total }
