package transport

import (
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

func TestShortcutRequiresValidHandshake(t *testing.T) {
	const valid = "GET /v1/ws HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Version: 13\r\n" +
		"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Protocol: barrage.v1.proto\r\n\r\n"
	changed := func(from, to string) string { return strings.Replace(valid, from, to, 1) }
	with := func(line string) string { return changed("\r\n\r\n", "\r\n"+line+"\r\n\r\n") }
	ws := NewWebSocket(Options{Refused: func(reason string) { t.Errorf("counted as %q, which the server will do again", reason) }}, func(Conn) Handler { return nil })
	defer ws.Close()
	tcp, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ln := ws.Listener(tcp)
	defer ln.Close()
	_ = tcp.(*net.TCPListener).SetDeadline(time.Now().Add(waitTimeout))
	send := func(request string) net.Conn {
		nc := dialTCP(t, ln.Addr().String())
		_, _ = io.WriteString(nc, request) // the other side checks what arrives
		_ = nc.(*net.TCPConn).CloseWrite()
		return nc
	}
	good := send(valid)
	for name, request := range map[string]string{
		"nothing":          "",
		"incomplete":       valid[:len(valid)-2],
		"two requests":     valid + valid,
		"another path":     changed("/ws", "/wsx"),
		"another HTTP":     changed("HTTP/1.1", "HTTP/2.0"),
		"another version":  changed("13", "8"),
		"another protocol": changed("barrage", "other"),
		"no host":          changed("Host: a\r\n", ""),
		"a bad host":       changed("Host: a", "Host: a b"),
		"two hosts":        with("Host: b"),
		"a foreign origin": with("Origin: https://elsewhere.example"),
		"a body":           with("Content-Length: 3"),
		"chunks":           with("Transfer-Encoding: chunked"),
		"a bad name":       with("Content-Length : 3"),
		"a bad value":      with("X: \x01"),
		"an expectation":   with("Expect: more"),
		"large":            with("Cookie: " + strings.Repeat("x", maxShortcut)),
	} {
		send(request)
		nc, err := ln.Accept()
		if err != nil {
			t.Fatalf("%s did not reach the server: %v", name, err)
		}
		if got, err := io.ReadAll(nc); err != nil || string(got) != request {
			t.Errorf("%s reached the server as %q, %v", name, got, err)
		}
		_ = nc.Close()
	}
	if got, err := io.ReadAll(good); !strings.HasPrefix(string(got), "HTTP/1.1 101") {
		t.Errorf("the valid handshake was answered by %q, %v", got, err)
	}
}
