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
	header [headerSize]byte
	have   int  // bytes of header
	rest   int  // bytes of the preface or of the current frame that were not sent yet
	begun  bool // the first frame was sent: it must be SETTINGS
	open   bool // the next frame continues the headers and must follow directly
}

// between reports whether another frame may be inserted now.
func (f *frames) between() bool { return f.begun && !f.open && f.have == 0 && f.rest == 0 }

// follow processes the next bytes sent. It returns the last position in p at which
// another frame may be inserted, or -1 if there is none.
func (f *frames) follow(p []byte) (place int) {
	place = -1
	for i := 0; ; {
		if f.between() {
			place = i
		}
		if i == len(p) {
			return place
		}

		if f.rest > 0 {
			n := min(f.rest, len(p)-i)
			f.rest -= n
			i += n
			continue
		}

		n := copy(f.header[f.have:], p[i:])
		f.have += n
		i += n
		if f.have < headerSize {
			return place
		}

		// A header begins with three bytes of length, the type and the flags.
		f.have = 0
		f.rest = int(binary.BigEndian.Uint32(f.header[:]) >> 8)
		f.begun = true
		switch f.header[3] {
		case typeHeaders, typePushPromise, typeContinuation:
			f.open = f.header[4]&flagEndHeaders == 0
		}
	}
}
