package transport

import (
	"net"
	"strconv"
	"sync"
)

var (
	crlf         = []byte("\r\n")
	chunkBuffers = sync.Pool{New: func() any { return new([]byte) }}
)

// AppendChunk appends data as one chunk of an HTTP/1.1 body (RFC 9112, section 7.1). An empty chunk ends the body.
func AppendChunk(dst, data []byte) []byte {
	dst = append(strconv.AppendInt(dst, int64(len(data)), 16), crlf...)
	return append(append(dst, data...), crlf...)
}

// SendChunk sends data as one HTTP chunk on a connection from EventStreams, by the rules of Conn.Send. If the client
// reads slowly, the connection keeps a reference to data instead of a copy, so data must not be changed afterwards.
func SendChunk(to Conn, data []byte) error {
	c := to.(*conn)
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case c.closed || c.closing.Load():
		return net.ErrClosed
	case c.busy:
		return ErrBusy
	}

	pooled := chunkBuffers.Get().(*[]byte)
	defer chunkBuffers.Put(pooled)
	chunk := AppendChunk((*pooled)[:0], data)
	*pooled = chunk

	n, err := c.writeNow(chunk)
	if err != nil {
		c.closed = true
		c.abort()
		return err
	}
	if n == len(chunk) && !c.secure.backedUp() {
		return nil
	}

	// The pooled buffer is reused, so keep the unwritten rest as a copy of the header and a reference to data.
	header := append([]byte(nil), chunk[:len(chunk)-len(data)-len(crlf)]...)
	parts := [][]byte{header, data, crlf}
	for i, part := range parts {
		written := min(n, len(part))
		parts[i] = part[written:]
		n = n - written
	}
	c.writeLater(parts[0], parts[1:]...)
	return nil
}
