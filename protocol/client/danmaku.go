package client

import (
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/wire"
)

// Danmaku says where and how a comment is shown over a recorded video.
type Danmaku struct {
	At    time.Duration // position in the video, in whole milliseconds
	Mode  string        // protocol.ModeScroll (also when empty), ModeTop or ModeBottom
	Color string        // "#rrggbb"; empty: white
	Size  int           // of the font, in pixels; 0: 25

	// Written is when an imported comment was first written. It is zero for others, and a publish ignores it.
	Written time.Time
}

func (d *Danmaku) check() error {
	switch {
	case d == nil:
		return nil
	case d.At < 0 || d.At > protocol.MaxPosition:
		return protocol.Errorf(protocol.BadArgument, "the position is %s; use 0 to %s", d.At, protocol.MaxPosition)
	case d.Size < 0 || d.Size > protocol.MaxSize:
		return protocol.Errorf(protocol.BadArgument, "size is %d; use %d to %d", d.Size, protocol.MinSize, protocol.MaxSize)
	}
	return protocol.CheckDanmaku(d.wire())
}

func (d *Danmaku) wire() *wire.Danmaku {
	if d == nil {
		return nil
	}
	return &wire.Danmaku{AtMs: uint32(d.At.Milliseconds()), Mode: d.Mode, Color: d.Color, Size: uint32(d.Size)}
}

func toDanmaku(d *wire.Danmaku) *Danmaku {
	if d == nil {
		return nil
	}
	out := &Danmaku{At: time.Duration(d.GetAtMs()) * time.Millisecond, Mode: d.GetMode(), Color: d.GetColor(), Size: int(d.GetSize())}
	if d.GetWrittenMs() != 0 {
		out.Written = time.UnixMilli(d.GetWrittenMs())
	}
	return out
}
