package proxy

import (
	"net"
	"strconv"
	"strings"
	"testing"
)

func TestUntrustedProxyIsNoticed(t *testing.T) {
	// A group is a number of connections. In its texts, %d stands for the connection's number.
	type group struct {
		count                 int
		peer, forwarded, user string // without a user, the connection presents no valid token
	}
	viewers := group{30, "198.51.100.%d:1", "", "viewer%d"}
	proxied := group{40, "192.0.2.1:%d", "203.0.113.%d", "user%d"}

	for name, c := range map[string]struct {
		groups []group
		want   bool
	}{
		"a proxy":                   {[]group{viewers, proxied}, true},
		"a CDN with many addresses": {[]group{{40, "192.0.2.%d:1", "203.0.113.%d", "user%d"}}, true},
		"a proxy that was removed":  {[]group{proxied, {40, "203.0.113.%d:1", "", "user%d"}}, false},
		"a trusted proxy":           {[]group{{40, "10.0.0.1:%d", "203.0.113.%d", "user%d"}}, false},
		"a proxy on loopback":       {[]group{{40, "127.0.0.1:%d", "203.0.113.%d", "user%d"}}, false},
		"a stranger":                {[]group{{200, "192.0.2.1:%d", "203.0.113.%d", ""}}, false},
		"one user with many forged": {[]group{{200, "192.0.2.1:%d", "203.0.113.%d", "mallory"}}, false},
		"a minority":                {[]group{viewers, {20, "192.0.2.1:%d", "203.0.113.%d", "user%d"}}, false},
	} {
		p, _ := newProxies(t, false, "10.0.0.0/8")
		for _, g := range c.groups {
			for i := 1; i <= g.count; i++ {
				fill := func(text string) string { return strings.ReplaceAll(text, "%d", strconv.Itoa(i)) }
				remote := p.Client(request(fill(g.peer), fill(g.forwarded)))
				if g.user != "" {
					p.NoteUser(fill(g.user), net.TCPAddrFromAddrPort(remote))
				}
			}
		}

		if err := p.CheckTrust(); (err != nil) != c.want {
			t.Errorf("%s: got %v, want a problem: %t", name, err, c.want)
		}
	}
}
