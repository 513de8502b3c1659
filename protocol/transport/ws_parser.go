package transport

import (
	"bytes"
	"encoding/binary"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
)

// WebSocket close codes of RFC 6455, section 7.4.1, for violations without a more
// specific code in package protocol.
const (
	statusNormal     = 1000
	statusProtocol   = 1002
	statusBadPayload = 1007
)

// The parts of the header of a frame from a client.
const (
	opcodeBits   = 0x0f // in the first byte
	reservedBits = 0x70 // in the first byte

	fixedHeaderSize = 2
	maskSize        = 4
	maxWSHeader     = fixedHeaderSize + 8 + maskSize // with a length of 8 bytes
)

// wsParser parses messages from a WebSocket stream, and frames out of messages. The
// stream may arrive in pieces of any size. It copies only frames that are split between
// two pieces.
//
// A text frame with "hi" and a mask of zeros is 81 82 00 00 00 00 68 69: FIN and opcode, mask bit and length,
// the mask, the payload. A length of 126 or 127 means that the real one follows in 2 or 8 bytes.
type wsParser struct {
	opcode         byte // of the message in progress; 0 between messages
	headerBuf      [maxWSHeader]byte
	headerReceived uint8 // bytes of headerBuf received

	deflated    bool // the message in progress is compressed
	inPayload   bool
	frame       wsFrame
	payloadLeft int // payload bytes of the frame that are still missing
	payloadRead int // payload bytes of the frame received so far

	message   []byte // payload of the message so far, unmasked
	control   []byte // payload of a control frame, which may arrive between fragments
	fragments int

	controls    int // control frames since the start of the window
	windowStart time.Time
}

type wsFrame struct {
	fin    bool
	opcode byte
	mask   [4]byte
}

func (p *wsParser) partial() bool { return p.opcode != 0 || p.headerReceived > 0 || p.inPayload }

func (p *wsParser) parse(c *conn, b []byte) error {
	for len(b) > 0 {
		// A frame without payload ends with its header.
		if !p.inPayload {
			n, done, err := p.header(b, c)
			if err != nil {
				return err
			}
			b = b[n:]
			if !done {
				return nil
			}
		}

		n := min(len(b), p.payloadLeft)
		piece := b[:n]
		unmask(piece, p.frame.mask, p.payloadRead)
		b = b[n:]
		p.payloadLeft = p.payloadLeft - n
		p.payloadRead = p.payloadRead + n
		if err := p.payload(c, piece); err != nil {
			return err
		}
	}
	return nil
}

// header parses a frame's header, or the part of it that b contains. When the header is
// complete, the frame's payload follows, which may be empty.
func (p *wsParser) header(b []byte, c *conn) (taken int, done bool, err error) {
	for taken < len(b) {
		p.headerBuf[p.headerReceived] = b[taken]
		p.headerReceived++
		taken++

		if p.headerReceived < fixedHeaderSize {
			continue
		}
		if p.headerReceived == fixedHeaderSize {
			if err := p.checkStart(c.info.Deflate); err != nil {
				return taken, false, err
			}
		}

		if int(p.headerReceived) < p.headerSize() {
			continue
		}
		if err := p.begin(c.opts); err != nil {
			return taken, false, err
		}
		return taken, true, nil
	}
	return taken, false, nil
}

func (p *wsParser) headerSize() int {
	switch p.headerBuf[1] &^ maskBit {
	case length16Follows:
		return fixedHeaderSize + 2 + maskSize
	case length64Follows:
		return fixedHeaderSize + 8 + maskSize
	default:
		return fixedHeaderSize + maskSize
	}
}

// checkStart checks the first two bytes of a header, except for the length.
func (p *wsParser) checkStart(deflate bool) error {
	fin := p.headerBuf[0]&finBit != 0
	opcode := p.headerBuf[0] & opcodeBits
	size := p.headerBuf[1] &^ maskBit
	switch reserved := p.headerBuf[0] & reservedBits; {
	case reserved != 0 && (reserved != deflateBit || !deflate):
		return wsFault("a reserved bit is set without an extension")
	case reserved != 0 && opcode != opText && opcode != opBinary:
		return wsFault("only the first frame of a message may be marked as compressed")
	case p.headerBuf[1]&maskBit == 0:
		return wsFault("a frame from a client must be masked")
	}

	switch opcode {
	case opContinuation:
		if p.opcode == 0 {
			return wsFault("a continuation without a message")
		}
	case opText, opBinary:
		if p.opcode != 0 {
			return wsFault("a message inside a fragmented message")
		}
	case opClose, opPing, opPong:
		if !fin || size > 125 {
			return wsFault("a control frame must be whole and have at most 125 bytes")
		}
	default:
		return wsFault("a reserved opcode")
	}
	return nil
}

// begin checks a complete header and starts the frame's payload.
func (p *wsParser) begin(o *Options) error {
	size := uint64(p.headerBuf[1] &^ maskBit)
	switch size {
	case length16Follows:
		size = uint64(binary.BigEndian.Uint16(p.headerBuf[2:]))
	case length64Follows:
		size = binary.BigEndian.Uint64(p.headerBuf[2:])
		if size>>63 != 0 {
			return wsFault("the length's top bit is set")
		}
	}

	f := wsFrame{fin: p.headerBuf[0]&finBit != 0, opcode: p.headerBuf[0] & opcodeBits}
	copy(f.mask[:], p.headerBuf[p.headerReceived-maskSize:p.headerReceived])
	p.headerReceived = 0

	// A data frame counts towards the limits of its message.
	if f.opcode < opClose {
		if f.opcode != opContinuation {
			p.opcode = f.opcode
			p.deflated = p.headerBuf[0]&deflateBit != 0
		}

		limit := uint64(o.maxMessage())
		if p.deflated {
			limit = uint64(maxDeflated(o.maxMessage()))
		}
		if size > limit || uint64(len(p.message))+size > limit {
			return newFault(protocol.CloseTooLarge, statusFromCode, "the WebSocket message is larger than the frame limit")
		}

		p.fragments++
		if p.fragments > o.MaxFragments {
			return wsFault("too many fragments in one message")
		}
	}

	p.frame = f
	p.payloadLeft = int(size)
	p.payloadRead = 0
	p.inPayload = true
	return nil
}

// payload processes the next unmasked bytes of the frame, and ends the frame after the
// last one.
func (p *wsParser) payload(c *conn, piece []byte) error {
	f := p.frame
	if f.opcode >= opClose {
		if p.payloadLeft > 0 || len(p.control) > 0 {
			p.control = append(p.control, piece...)
			piece = p.control
		}
		if p.payloadLeft > 0 {
			return nil
		}
		p.inPayload = false
		p.control = nil
		return p.onControl(c, piece)
	}

	// A message that arrives in one piece is not copied.
	endsMessage := p.payloadLeft == 0 && f.fin
	if !endsMessage || len(p.message) > 0 {
		p.message = append(p.message, piece...)
		piece = p.message
	}
	p.inPayload = p.payloadLeft > 0
	if !endsMessage {
		return nil
	}

	opcode := p.opcode
	p.message = nil
	p.opcode = 0
	p.fragments = 0
	if !p.deflated {
		return onMessage(c, opcode, piece)
	}

	content, err := inflate(piece, c.opts.maxMessage())
	if err != nil {
		return err
	}
	time.Sleep(inflateDelay(len(piece), len(content)))
	return onMessage(c, opcode, content)
}

// onMessage splits a message into frames.
func onMessage(c *conn, opcode byte, b []byte) error {
	if c.info.Format == WSText {
		if opcode != opText {
			return newFault(protocol.CloseWrongEncoding, statusFromCode, "barrage.v1.json is sent in text messages")
		}
		return deliverLines(c, b)
	}

	if opcode != opBinary {
		return newFault(protocol.CloseWrongEncoding, statusFromCode, "barrage.v1.proto is sent in binary messages")
	}
	rest, err := deliverFrames(c, b)
	if err == nil && len(rest) > 0 {
		err = newFault(protocol.CloseMalformed, statusFromCode, "a WebSocket message must end where a frame ends")
	}
	return err
}

// deliverLines passes every line that is not empty to the handler.
func deliverLines(c *conn, b []byte) error {
	if !utf8.Valid(b) {
		return newFault(protocol.CloseMalformed, statusBadPayload, "a text message must be valid UTF-8")
	}
	for len(b) > 0 {
		line, rest, _ := bytes.Cut(b, []byte{'\n'})
		b = rest
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		if err := c.deliver(line); err != nil {
			return err
		}
	}
	return nil
}

func (p *wsParser) onControl(c *conn, payload []byte) error {
	now := time.Now()
	if now.Sub(p.windowStart) > ControlWindow {
		p.windowStart = now
		p.controls = 0
	}
	p.controls++
	if p.controls > c.opts.MaxControl {
		return newFault(protocol.CloseFlood, statusFromCode, "too many WebSocket pings")
	}

	switch p.frame.opcode {
	case opPing:
		c.sendPong(payload)
	case opClose:
		if !validClose(payload) {
			return wsFault("a bad close frame")
		}
		return errPeerClosed
	}
	return nil
}

// validClose checks a close frame's payload by RFC 6455, section 7.4.
func validClose(b []byte) bool {
	if len(b) == 0 {
		return true
	}
	if len(b) < 2 || !utf8.Valid(b[2:]) {
		return false
	}
	status := binary.BigEndian.Uint16(b)
	ofApplication := status >= 3000 && status <= 4999
	ofProtocol := status >= 1000 && status <= 1014
	reserved := status >= 1004 && status <= 1006
	return ofApplication || ofProtocol && !reserved
}

func wsFault(message string) *fault {
	return newFault(protocol.CloseMalformed, statusProtocol, message)
}

// unmask undoes the mask on b. at is the offset of b in the payload.
func unmask(b []byte, mask [4]byte, at int) {
	var key [4]byte
	for i := range key {
		key[i] = mask[(at+i)&3]
	}

	// Unmask eight bytes at a time, and then the rest one by one.
	wide := uint64(binary.LittleEndian.Uint32(key[:]))
	wide |= wide << 32
	for len(b) >= 8 {
		binary.LittleEndian.PutUint64(b, binary.LittleEndian.Uint64(b)^wide)
		b = b[8:]
	}
	for i := range b {
		b[i] ^= key[i&3]
	}
}
