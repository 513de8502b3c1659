package transport

import (
	"net"
	"testing"

	"golang.org/x/sys/unix"
)

func keepsAlive(t *testing.T, nc net.Conn) bool {
	t.Helper()
	raw, err := tcpOf(nc).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var on int
	var failed error
	if err := raw.Control(func(fd uintptr) { on, failed = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE) }); err != nil || failed != nil {
		t.Fatal(err, failed)
	}
	return on != 0
}

// The kernel's keep-alive would hide from the edge how long a network keeps a silent
// connection.
func TestConnectionCanBeLeftAlone(t *testing.T) {
	everyParked(t, Options{}, func(t *testing.T, r *rig) {
		c, session := r.connect(t)
		s := session.conn.(*conn)
		for side, end := range map[string]struct {
			Path
			nc net.Conn
		}{"server": {s, s.nc}, "client": {c, c.nc}} {
			if !keepsAlive(t, end.nc) {
				t.Errorf("%s: keep-alive was off before LetIdle, so this test proves nothing", side)
			}
			end.LetIdle()
			if keepsAlive(t, end.nc) {
				t.Errorf("%s: keep-alive is still on after LetIdle", side)
			}
		}
	})
}
