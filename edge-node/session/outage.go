package session

import (
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/transport"
)

// An outageConn is a client's connection that drops everything it sends while a drill
// isolates the edge from the network.
type outageConn struct {
	transport.Conn
	outage *outage.Switch
}

func (w outageConn) Send(encoded []byte) error {
	if w.outage.Active() {
		return nil
	}
	return w.Conn.Send(encoded)
}

func (w outageConn) CloseWith(encoded []byte, code protocol.Code) {
	if !w.outage.Active() {
		w.Conn.CloseWith(encoded, code)
	}
}

// restored closes the connections that were open during an outage, because frames in both
// directions were lost.
func (s *Server) restored() {
	err := protocol.Errorf(protocol.CloseInternal, "this edge had lost its network; connect again")
	for _, c := range s.wheel.all() {
		c.conn.CloseWith(s.CloseFrame(c.format, c.udp, err), err.Code)
	}
}
