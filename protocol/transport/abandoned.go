package transport

import (
	"crypto/tls"
	"net"
	"net/http"
)

// ReportAbandonedTLS makes a server call Options.TLSAbandoned. Call it after CountRefused, and before the server serves.
func ReportAbandonedTLS(s *http.Server, o Options) {
	next := s.ConnState
	s.ConnState = func(nc net.Conn, state http.ConnState) {
		if state == http.StateClosed {
			o.noteAbandonedTLS(nc)
		}
		if next != nil {
			next(nc, state)
		}
	}
}

// noteAbandonedTLS looks at a connection that has ended. It need not have TLS.
func (o *Options) noteAbandonedTLS(nc net.Conn) {
	for o.TLSAbandoned != nil {
		switch layer := nc.(type) {
		case *tls.Conn:
			if state := layer.ConnectionState(); !state.HandshakeComplete && state.ServerName != "" {
				o.TLSAbandoned(layer.RemoteAddr())
			}
			return
		case interface{ NetConn() net.Conn }:
			nc = layer.NetConn()
		default:
			return
		}
	}
}
