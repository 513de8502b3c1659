//go:build unix

package proxy

import (
	"cmp"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
)

const (
	line  = "PROXY TCP4 192.0.2.1 10.0.0.1 258 443\r\n"
	ports = "\x01\x02\x01\xbb"
	pair4 = "\xc0\x00\x02\x01\x0a\x00\x00\x01" + ports
	ip6   = "\x20\x01\x0d\xb8\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x01"
	// A checksum, a VPC endpoint and padding: the extensions that an AWS load balancer sends.
	extensions = "\x03\x00\x04\x01\x02\x03\x04" + "\xea\x00\x17\x01vpce-0123456789abcdef0" + "\x04\x00\x02\x00\x00"
)

func version2(command, family byte, rest string) string {
	return binaryMark + string([]byte{command, family, byte(len(rest) >> 8), byte(len(rest))}) + rest
}

// headers are valid headers. Without a client, the peer's address counts.
var headers = map[string]struct{ text, client string }{
	"1":                       {line, "192.0.2.1:258"},
	"1, IPv6":                 {"PROXY TCP6 2001:db8::1 ::1 258 443\r\n", "[2001:db8::1]:258"},
	"1, mapped":               {"PROXY TCP6 ::ffff:192.0.2.1 ::1 258 443\r\n", "192.0.2.1:258"},
	"1, unknown":              {"PROXY UNKNOWN\r\n", ""},
	"2":                       {version2(0x21, 0x11, pair4), "192.0.2.1:258"},
	"2, IPv6":                 {version2(0x21, 0x21, ip6+ip6+ports), "[2001:db8::1]:258"},
	"2, extensions":           {version2(0x21, 0x11, pair4+extensions), "192.0.2.1:258"},
	"2, long":                 {version2(0x21, 0x11, pair4+"\x04\x10\x00"+strings.Repeat("\x00", 4096)), "192.0.2.1:258"},
	"2, local":                {version2(0x20, 0x00, ""), ""},
	"2, local with addresses": {version2(0x20, 0x11, pair4+extensions), ""},
	"2, no family":            {version2(0x21, 0x00, extensions), ""},
}

func listen(t *testing.T, protocol bool, trusted ...string) (net.Listener, lines) {
	t.Helper()
	p, log := newProxies(t, protocol, trusted...)
	ln, err := p.Listen(t.Context(), "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ln.Close() })
	return ln, log
}

func send(t *testing.T, ln net.Listener, text string) *net.TCPConn {
	t.Helper()
	c, err := net.DialTCP("tcp", nil, ln.Addr().(*net.TCPAddr))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	if _, err := io.WriteString(c, text); err != nil {
		t.Fatal(err)
	}
	return c
}

// expect accepts the other end of c, and compares its address and its bytes.
func expect(t *testing.T, ln net.Listener, c *net.TCPConn, client, text string) {
	t.Helper()
	_ = c.CloseWrite()
	nc, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	client = cmp.Or(client, c.LocalAddr().String())
	if got, err := io.ReadAll(nc); err != nil || string(got) != text || nc.RemoteAddr().String() != client {
		t.Errorf("%q from %s, %v; want %q from %s", got, nc.RemoteAddr(), err, text, client)
	}
}

func TestHeaderIsRemovedAndNamesClient(t *testing.T) {
	ln, log := listen(t, true, "127.0.0.1")
	_ = send(t, ln, "").Close() // a TCP health check
	for name, h := range headers {
		t.Run(name, func(t *testing.T) { expect(t, ln, send(t, ln, h.text+"hello"), h.client, "hello") })
	}
	log.want(t, "")
}

func TestHeadersThatContradictTheConfiguration(t *testing.T) {
	for warning, c := range map[string]struct {
		protocol                    bool
		trusted, sent, client, rest string
	}{
		"set proxy.protocol":    {false, "127.0.0.1", headers["2"].text, "", headers["2"].text},
		"to proxy.trusted":      {true, "10.0.0.0/8", line, "", line},
		"a second PROXY header": {true, "127.0.0.1", headers["2, IPv6"].text + line, "[2001:db8::1]:258", line},
		"no PROXY header":       {true, "127.0.0.1", "POST /", "", "POST /"},
	} {
		t.Run(warning, func(t *testing.T) {
			ln, log := listen(t, c.protocol, c.trusted)
			for range 3 {
				expect(t, ln, send(t, ln, c.sent), c.client, c.rest)
			}
			log.want(t, warning)
		})
	}
}

func TestInvalidHeaderEndsConnection(t *testing.T) {
	for _, text := range []string{
		"PROXY \r\n", "PROXY TCP4 a b 1 2\r\n", "PROXY TCP4 192.0.2.1 10.0.0.1 65536 1\r\n", textMark + strings.Repeat("x", 200),
		version2(0x31, 0x11, pair4), version2(0x21, 0x21, pair4), headers["2, long"].text[:200],
	} {
		ln, log := listen(t, true, "127.0.0.1")
		bad := send(t, ln, text)
		_ = bad.CloseWrite()
		expect(t, ln, send(t, ln, line+"good"), "192.0.2.1:258", "good")
		_, _ = io.ReadAll(bad) // until it is closed or reset
		log.want(t, "invalid PROXY header")
	}
}

func TestSlowHeaderDelaysNobodyElse(t *testing.T) {
	ln, _ := listen(t, true, "127.0.0.1")
	silent, slow := send(t, ln, ""), send(t, ln, line[:3])
	expect(t, ln, send(t, ln, line+"fast"), "192.0.2.1:258", "fast")
	if _, err := io.WriteString(slow, line[3:]+"slow"); err != nil {
		t.Fatal(err)
	}
	expect(t, ln, slow, "192.0.2.1:258", "slow")
	if testing.Short() {
		_ = ln.Close() // instead of waiting for headerTimeout
	}
	if _, err := io.ReadAll(silent); err != nil {
		t.Error(err)
	}
}

func TestProtocolExcludesForwardedFor(t *testing.T) {
	p, _ := newProxies(t, true, "10.0.0.0/8")
	if got := p.Client(request("10.0.0.1:9", "192.0.2.66")).String(); got != "10.0.0.1:9" {
		t.Errorf("a client in the balancer's network chose the address %s", got)
	}
}

// The result must not depend on how many bytes have arrived.
func FuzzHeader(f *testing.F) {
	for _, h := range headers {
		f.Add([]byte(h.text))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		whole, wholeErr := parseHeader(b)
		for n := range min(len(b), maxText) + 1 {
			part, err := parseHeader(b[:n])
			if errors.Is(err, errIncomplete) && n < maxText {
				continue
			}
			if errors.Is(err, errIncomplete) || part != whole || (err == nil) != (wholeErr == nil) {
				t.Fatalf("%d bytes give %v, %v; all give %v, %v", n, part, err, whole, wholeErr)
			}
		}
	})
}
