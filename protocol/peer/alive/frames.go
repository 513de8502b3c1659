package alive

import "encoding/binary"

const (
	clientPreface = 24 // bytes that a client sends before its first frame (RFC 9113, 3.4)
	headerSize    = 9  // of a frame (RFC 9113, 4.1)

	typeHeaders      = 0x1
	typePushPromise  = 0x5
	typePing         = 0x6
	typeContinuation = 0x9
	flagEndHeaders   = 0x4
)

// pingFrame is a PING: eight arbitrary bytes on stream 0, which the peer must send back.
var pingFrame = [headerSize + 8]byte{2: 8, 3: typePing}

// frames parses the HTTP/2 bytes that are sent, to find out where another frame may be
// inserted.
type frames struct {
	header        [headerSize]byte
	headerBytes   int  // bytes of header
	remaining     int  // bytes of the preface or of the current frame that were not sent yet
	begun         bool // the first frame was sent: it must be SETTINGS
	inHeaderBlock bool // the next frame continues the headers and must follow directly
}

// atBoundary reports whether another frame may be inserted now.
func (f *frames) atBoundary() bool {
	return f.begun && !f.inHeaderBlock && f.headerBytes == 0 && f.remaining == 0
}

// follow processes the next bytes sent. It returns the last position in p at which
// another frame may be inserted, or -1 if there is none.
func (f *frames) follow(p []byte) (place int) {
	place = -1
	for i := 0; ; {
		if f.atBoundary() {
			place = i
		}
		if i == len(p) {
			return place
		}

		if f.remaining > 0 {
			n := min(f.remaining, len(p)-i)
			f.remaining -= n
			i += n
			continue
		}

		n := copy(f.header[f.headerBytes:], p[i:])
		f.headerBytes += n
		i += n
		if f.headerBytes < headerSize {
			return place
		}

		// A header begins with three bytes of length, the type and the flags.
		f.headerBytes = 0
		f.remaining = int(binary.BigEndian.Uint32(f.header[:]) >> 8)
		f.begun = true
		switch f.header[3] {
		case typeHeaders, typePushPromise, typeContinuation:
			f.inHeaderBlock = f.header[4]&flagEndHeaders == 0
		}
	}
}
