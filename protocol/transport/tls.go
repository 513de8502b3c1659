package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
	"syscall"
)

// maxUnsent bounds the encrypted bytes that wait for one socket. Frames add at most writeChunk and
// the overhead of its records. The rest is for responses to key updates, which a client may request
// without reading them.
const maxUnsent = 2 * writeChunk

// recordOverhead is what TLS 1.3 adds to a record, in bytes.
const recordOverhead = 22

var errUnsent = errors.New("transport: the client asks for TLS key updates and does not read the answers")

// A tlsSocket is the connection below TLS.
//
// Only crypto/tls knows whether it has buffered a record, so a connection is parked when
// crypto/tls requests bytes and there are none.
//
// crypto/tls cannot continue after a short write, and holds a lock while it writes. So after the
// handshake Write never blocks, and keeps the bytes that the socket does not accept. That includes
// writes of the reading goroutine, such as the response to a key update. If it does not fit, it is sent
// before the next frame, as RFC 8446, section 4.6.3, requires.
type tlsSocket struct {
	net.Conn
	raw       syscall.RawConn
	noWait    bool // Read returns errNoBytes instead of waiting; owned by the reading goroutine
	unblocked bool // Write never blocks; set once, before the first Send
	// room is how many bytes are known to fit into sendQueue. It is owned by the caller of encrypt.
	room   int32
	drains drainCounter // owned by the reading goroutine

	mu        sync.Mutex // guards the fields below; never held while waiting
	rawWriter rawWrite
	unsent    []byte // nil if the socket has accepted everything
}

// serverTLS is tls.Server for a connection that can be parked.
func serverTLS(nc net.Conn, config *tls.Config) *tls.Conn {
	return tls.Server(&tlsSocket{Conn: nc, raw: rawConn(nc)}, config)
}

// belowTLS returns the socket of a connection from serverTLS, and otherwise nil.
func belowTLS(nc net.Conn) (below *tlsSocket) {
	if secure, ok := nc.(*tls.Conn); ok {
		below, _ = secure.NetConn().(*tlsSocket)
	}
	return below
}

// unblockTLS makes writes below TLS non-blocking, so that Send can encrypt and write without a background goroutine.
// It is called after the handshake, and does nothing for a connection without TLS.
func (c *conn) unblockTLS() {
	below := belowTLS(c.nc)
	c.mu.Lock()
	defer c.mu.Unlock()
	if below != nil && below.raw != nil && !c.closing.Load() { // otherwise a goroutine may be writing
		below.unblocked = true
		c.secure = below
	}
}

// encrypt writes b until the socket is full, and returns how much of b was encrypted. The rest
// of b may be shared by many connections, so it is not copied.
func (c *conn) encrypt(b []byte) (done int, err error) {
	for err == nil && done < len(b) && !c.secure.backedUp() {
		n := c.secure.reserve(min(len(b)-done, writeChunk))
		if n == 0 {
			break
		}
		n, err = c.nc.Write(b[done : done+n])
		done += n
	}
	return done, err
}

// reserve returns how many bytes to encrypt now: at most want, and 0 if sendQueue is too full. Plain text is shared
// between connections but encrypted bytes are not, so encrypting more than fits would cost memory for every slow reader.
// The kernel cannot be left to enforce sendQueue, because it checks that limit only between segments of up to 64 KB.
func (s *tlsSocket) reserve(want int) int {
	minimum := min(want, sendQueue/2)
	if int(s.room) < want {
		s.room = max(s.room, int32(sendQueue-notSent(s.raw)))
	}
	if int(s.room) < minimum {
		return 0
	}

	n := min(want, int(s.room))
	s.room -= int32(n + recordOverhead)
	return n
}

// waitForRoom waits until reserve returns more than 0, or until the write deadline.
func (s *tlsSocket) waitForRoom() (progress bool, err error) {
	before := notSent(s.raw)
	if err := waitWritable(s.raw); err != nil {
		return notSent(s.raw) < before, err
	}
	s.room = sendQueue / 2 // waitWritable returns once this much is free
	return true, nil
}

func (s *tlsSocket) NetConn() net.Conn { return s.Conn }

func (s *tlsSocket) Read(b []byte) (n int, err error) {
	if s.noWait {
		n, err = readNow(s.raw, b)
	} else {
		n, err = s.Conn.Read(b)
	}
	s.drains.read(s.raw, n, len(b))
	return n, err
}

func (s *tlsSocket) Write(b []byte) (n int, err error) {
	if !s.unblocked {
		return s.Conn.Write(b)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.unsent == nil:
		if n, err = s.rawWriter.write(s.raw, b); err != nil {
			return 0, err
		}
	case len(s.unsent)+len(b) > maxUnsent:
		return 0, errUnsent
	}
	s.unsent = append(s.unsent, b[n:]...)
	return len(b), nil
}

// backedUp reports whether encrypted bytes wait for flush. s may be nil.
func (s *tlsSocket) backedUp() bool {
	if s == nil {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.unsent != nil
}

// flush writes the bytes that wait, until the write deadline. Write appends to them meanwhile.
// Only one goroutine may call it at a time.
func (s *tlsSocket) flush() (progress bool, err error) {
	s.mu.Lock()
	b := s.unsent
	s.mu.Unlock()

	n, err := s.Conn.Write(b)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.unsent = s.unsent[n:]
	if len(s.unsent) == 0 {
		s.unsent = nil
	}
	return n > 0, err
}

// NewTLSListener is tls.NewListener for the server of a WebSocket handler. Its connections
// need no goroutine for a write that fits into the socket, and on Linux none while they are idle.
func NewTLSListener(ln net.Listener, config *tls.Config) net.Listener {
	return tlsListener{ln, config}
}

type tlsListener struct {
	net.Listener
	config *tls.Config
}

func (l tlsListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return serverTLS(nc, l.config), nil
}
