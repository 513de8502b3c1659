package feed

import (
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A feedPacker sends the frames of many rooms as one gRPC message, because a message costs more than a small block.
type feedPacker struct {
	send  func(*rpc.FeedResponse) error
	packs bool // whether the edge reads packs; those of the first release do not

	frames []*rpc.FeedResponse
	bytes  int // of frames
}

// blockOverhead is about what a block's frame needs besides its room's name and its records, in bytes.
const blockOverhead = 40

// Send sends a frame now, or with the next flush.
func (p *feedPacker) Send(m *rpc.FeedResponse) error {
	if !p.packs {
		return p.send(m)
	}

	b := m.GetBlock()
	size := len(b.GetRecords()) + len(b.GetRoom()) + blockOverhead
	if b == nil {
		size = proto.Size(m)
	}

	if p.bytes+size > maxBlock {
		if err := p.flush(); err != nil {
			return err
		}
	}
	p.frames = append(p.frames, m)
	p.bytes = p.bytes + size
	return nil
}

// flush sends the queued frames.
func (p *feedPacker) flush() error {
	frames := p.frames
	p.frames = nil
	p.bytes = 0
	switch len(frames) {
	case 0:
		return nil
	case 1:
		return p.send(frames[0])
	}
	return p.send(&rpc.FeedResponse{Pack: frames})
}
