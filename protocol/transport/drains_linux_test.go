package transport

import (
	"io"
	"net"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/await"
)

func TestDrainsAdvanceInASocketThatNeverEmpties(t *testing.T) {
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	client, err := new(net.Dialer).DialContext(t.Context(), "tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	server, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close()

	var d drainCounter
	var got []uint32
	raw := rawConn(server)
	for _, refill := range []int{40, 10, 10, 10, 10, 10, 10} {
		if _, err := client.Write(make([]byte, refill)); err != nil {
			t.Fatal(err)
		}
		await.True(t, "the bytes arrive", func() bool { n, _ := notRead(raw); return n == 40 })
		n, _ := io.ReadFull(server, make([]byte, 10))
		d.read(raw, n, 10)
		got = append(got, d.count)
	}
	if want := []uint32{1, 1, 1, 2, 2, 2, 3}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
