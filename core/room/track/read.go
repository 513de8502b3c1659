package track

import (
	"cmp"
	"hash/maphash"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/msglog"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// maxTrackBytes bounds the comments of one response, below the 4 MiB of a gRPC message. Only very long texts reach it.
	maxTrackBytes = 3 << 20
	// maxRemoved bounds TrackPage.removed, to about 8 kB after compression.
	maxRemoved = 2000
	// maxHeadLag bounds how far the head in a cached response falls behind, if the edge cannot update it. Connected viewers
	// read all messages after that head.
	maxHeadLag = 256
)

// EmptyPage returns the response for a room that does not exist, or for an empty range.
func EmptyPage(req *rpc.TrackRequest) *rpc.TrackPage {
	const version = 2 // all others are odd
	return &rpc.TrackPage{Version: version, Unchanged: req.GetKnown() == version}
}

// Read reads comments by their position. It uses r only for new messages, for segments that the catalog lacks, and for the
// blocks of the chosen comments. view is the state of the track's log. durationMS is the length of the video, or 0 if unknown.
//
// Errors: BadArgument (more than protocol.MaxCounts counts), Corrupt and Unavailable.
func (c *Catalog) Read(r machine.Reader, view msglog.View, durationMS uint32, req *rpc.TrackRequest) (*rpc.TrackPage, *protocol.Error) {
	from := req.GetFromMs()
	to := min(cmp.Or(req.GetToMs(), rpc.TrackEndMS), rpc.TrackEnd(durationMS))
	parts, err := c.parts(r, view, from, to)
	if err != nil {
		return nil, err
	}

	page := &rpc.TrackPage{Version: c.version(parts, to, req), Epoch: view.Epoch, Head: view.Head}
	limit := int(min(req.GetMax(), protocol.MaxSegment))
	endKnown := to < rpc.TrackEndMS

	// A request for the user's own comments is never reported as unchanged, because the version does not cover shadowed ones.
	if req.GetOwn() {
		for i := range parts {
			parts[i].keepAuthor(maphash.String(c.seed, req.GetUser()))
		}
	} else if page.Version == req.GetKnown() {
		page.Unchanged = true
		return page, nil
	}

	page.Total = uint32(countVisible(parts))
	if req.GetStepMs() > 0 {
		if page.Counts, err = countSteps(parts, from, req.GetStepMs(), endKnown); err != nil {
			return nil, err
		}
	}

	if limit == 0 { // the caller wants only the total and the counts
		return page, nil
	}
	if page.Comments, err = c.messages(r, thin(parts, limit, endKnown)); err != nil {
		return nil, err
	}

	// If the page is only a sample, the absence of a comment does not show that it was removed. So list the removed ones.
	if len(page.Comments) < int(page.Total) {
		var removed []entry
		for _, p := range parts {
			removed = appendBest(removed, p.removed, maxRemoved)
		}
		page.Removed = seqsOf(appendBest(nil, removed, maxRemoved))
	}
	return page, nil
}

// A segmentSlice is a segment, cut to the positions from <= at < to. It shares the segment's entries.
type segmentSlice struct {
	segment
	from, to uint32
}

// parts returns the current segments of a range, without the empty ones.
func (c *Catalog) parts(r machine.Reader, view msglog.View, from, to uint32) (parts []segmentSlice, _ *protocol.Error) {
	view, err := view.Exact(r)
	if err != nil {
		return nil, err
	}
	if err := c.catchUp(r, view); err != nil || from >= to {
		return nil, err
	}

	first, end := from/segmentMS, (to-1)/segmentMS+1
	if err := c.load(r, first, end); err != nil {
		return nil, err
	}

	for n := first; n < end; n++ {
		if s := c.segments[n]; s != nil {
			cut := segment{
				visible:  s.visible.between(from, to),
				shadowed: s.shadowed.between(from, to),
				removed:  s.removed.between(from, to),
				version:  s.version,
			}
			parts = append(parts, segmentSlice{segment: cut, from: max(from, n*segmentMS), to: min(to, (n+1)*segmentMS)})
		}
	}
	return parts, nil
}

// keepAuthor reduces a slice to one author's comments, and makes the shadowed ones visible.
func (p *segmentSlice) keepAuthor(author uint64) {
	filter := func(dst, list entries) entries {
		for _, e := range list {
			if e.author == author {
				dst = append(dst, e)
			}
		}
		return dst
	}
	p.visible = filter(filter(nil, p.visible), p.shadowed)
	p.removed = filter(nil, p.removed)
	slices.SortFunc(p.visible, func(a, b entry) int { return cmp.Compare(a.at, b.at) })
}

// version hashes the state on which a response depends. It is odd, and so differs from that of EmptyPage.
func (c *Catalog) version(parts []segmentSlice, to uint32, req *rpc.TrackRequest) uint64 {
	v := mix(mix(c.view.Epoch) + uint64(to))
	if !req.GetUpdatesHead() {
		v = mix(v + c.view.Head/maxHeadLag)
	}
	for _, p := range parts {
		v += p.version
	}
	return v | 1
}

func countVisible(parts []segmentSlice) (n int) {
	for _, p := range parts {
		n += len(p.visible)
	}
	return n
}

// countSteps counts the comments in each step of the video, for at most protocol.MaxCounts steps. Comments after the last
// step are an error. But if the video's length is unknown, any viewer can put a comment far beyond its end. Such comments
// are then ignored, as long as they are fewer than half of all.
// With a step of 1000 from 0, comments at 100, 900 and 2500 give the counts 2, 0, 1.
func countSteps(parts []segmentSlice, from, step uint32, endKnown bool) (counts []uint32, _ *protocol.Error) {
	step = min(step, rpc.TrackEndMS)
	beyond := 0
	for _, p := range parts {
		for rest := p.visible; len(rest) > 0; {
			stepIndex := (rest[0].at - from) / step
			if stepIndex >= protocol.MaxCounts {
				beyond += len(rest)
				break
			}

			inStep := rest.before(from + (stepIndex+1)*step)
			counts = append(counts, make([]uint32, int(stepIndex)+1-len(counts))...)
			counts[stepIndex] += uint32(inStep)
			rest = rest[inStep:]
		}
	}

	if beyond > 0 && (endKnown || 2*beyond >= countVisible(parts)) {
		return nil, protocol.Errorf(protocol.BadArgument, "the step is too short")
	}
	return counts, nil
}

// seqsOf returns the seqs in ascending order.
func seqsOf(list []entry) []uint64 {
	seqs := make([]uint64, len(list))
	for i, e := range list {
		seqs[i] = e.seq
	}
	slices.Sort(seqs)
	return seqs
}

// messages returns comments in the order of their positions, and then of their seqs. It reads each block once.
func (c *Catalog) messages(r machine.Reader, chosen []entry) ([]*wire.Message, *protocol.Error) {
	seqs := seqsOf(chosen)
	comments := make([]*wire.Message, 0, len(seqs))
	size := 0
	err := msglog.EachMessage(r, c.view, seqs, func(m *wire.Message) {
		m = &wire.Message{Seq: m.Seq, TimeMs: m.TimeMs, Sender: m.Sender, Text: m.Text, Danmaku: m.Danmaku}
		comments = append(comments, m)
		size += proto.Size(m)
	})
	if err != nil {
		return nil, err
	}

	slices.SortStableFunc(comments, func(a, b *wire.Message) int { return cmp.Compare(a.GetDanmaku().GetAtMs(), b.GetDanmaku().GetAtMs()) })
	return fitTrack(comments, size), nil
}

// fitTrack thins out comments of a total size until they fit into a response.
func fitTrack(comments []*wire.Message, size int) []*wire.Message {
	for size > maxTrackBytes {
		all := comments
		keepCount := len(comments) * maxTrackBytes / size
		comments = nil
		size = 0
		for i, m := range all {
			if takes(i, keepCount, len(all)) {
				comments = append(comments, m)
				size += proto.Size(m)
			}
		}
	}
	return comments
}
