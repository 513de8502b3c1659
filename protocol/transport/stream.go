package transport

import (
	"errors"

	"github.com/barrage-im/barrage/protocol"
)

// streamParser parses frames from a byte stream.
type streamParser struct {
	// rest is the received part of an incomplete frame. Its capacity grows with the bytes
	// received, not with the length that the client announced.
	rest []byte
}

func (p *streamParser) partial() bool { return len(p.rest) > 0 }

func (p *streamParser) parse(c *conn, b []byte) error {
	atFrameStart := len(p.rest) == 0
	if !atFrameStart {
		p.rest = append(p.rest, b...)
		b = p.rest
	}

	b, err := deliverFrames(c, b)
	switch {
	case err != nil:
		return err
	case len(b) == 0:
		p.rest = nil
	case atFrameStart: // b is the caller's buffer, which will be reused
		p.rest = append([]byte(nil), b...)
	default: // b is the end of p.rest; move it to the front
		p.rest = p.rest[:copy(p.rest, b)]
	}
	return nil
}

// deliverFrames passes every whole frame of b to the handler and returns the rest.
func deliverFrames(c *conn, b []byte) ([]byte, error) {
	for len(b) > 0 {
		frame, rest, err := protocol.NextFrame(b, c.opts.MaxFrame)
		if err != nil {
			cause, _ := errors.AsType[*protocol.Error](err) // NextFrame returns no other errors
			return nil, &fault{cause: cause}
		}
		if frame == nil {
			return b, nil
		}
		if err := c.deliver(frame); err != nil {
			return nil, err
		}
		b = rest
	}
	return nil, nil
}
