package transport

// Drains counts the reads that have left nothing in a connection's socket. It wraps around. A frame that is read after
// such a read has also arrived after it, so a handler that blocks can bound how long its frames have waited. Only the
// Handler may call it, inside OnFrame.
func Drains(c Conn) uint32 {
	own, ok := c.(*conn)
	switch {
	case !ok:
		return 0
	case own.secure != nil: // crypto/tls returns one record at a time, whatever the socket has
		return own.secure.drains
	}
	return own.in.drains
}
