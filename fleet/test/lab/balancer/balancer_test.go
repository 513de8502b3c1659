//go:build linux

package balancer

import (
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

func TestChangeIsNoticedAfterTwentySeconds(t *testing.T) {
	p := pool{}
	for _, c := range []struct {
		second int64
		a, b   bool
		want   string
	}{
		{0, true, false, "a"},
		{1, false, true, "a"},
		{19, false, true, "a"},
		{20, false, true, "b"},
		{30, false, false, "b"},
		{35, false, true, "b"}, // a short failure is never noticed
		{54, false, false, "b"},
		{55, false, false, "ab"},
	} {
		p.record("a", c.a, time.Unix(c.second, 0))
		p.record("b", c.b, time.Unix(c.second, 0))
		if got := strings.Join(p.targets([]string{"a", "b"}), ""); got != c.want {
			t.Errorf("after %d s, connections go to %q; want %q", c.second, got, c.want)
		}
	}
}

func TestClientAddressIsOnlyInHeader(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	node, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	defer node.Close()
	var p proxy
	p.listener, err = net.Listen("tcp", "127.0.0.1:0")
	check(err)
	var running sync.WaitGroup
	running.Go(func() { p.serve(t.Context()) })
	t.Cleanup(running.Wait)

	from := &net.TCPAddr{IP: net.IP{127, 0, 0, 9}}
	for announce, skipped := range map[bool]int{false: 0, true: 28} {
		p.route.Store(&route{nodes: []string{"127.0.0.1"}, nodePort: int32(node.Addr().(*net.TCPAddr).Port), announce: announce})
		client, err := (&net.Dialer{LocalAddr: from}).DialContext(t.Context(), "tcp", p.listener.Addr().String())
		check(err)
		_, err = io.WriteString(client, "hello")
		check(err)
		check(client.Close())
		conn, err := node.Accept()
		check(err)
		got, err := io.ReadAll(conn)
		check(err)
		check(conn.Close())
		if from.IP.Equal(conn.RemoteAddr().(*net.TCPAddr).IP) || strings.Index(string(got), "hello") != skipped || announce && !from.IP.Equal(got[16:20]) {
			t.Errorf("announce %t: %q from %s", announce, got, conn.RemoteAddr())
		}
	}
}
