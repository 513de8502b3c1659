package proxy

import (
	"net"
	"net/netip"
	"strconv"
	"strings"
	"testing"
)

func TestUntrustedProxyIsNoticed(t *testing.T) {
	// A group is a number of connections. In its texts, %d stands for the connection's number.
	type group struct {
		count           int
		peer, forwarded string
		user            string // without a user, the connection presents no valid token
		cloudflare      string // the header CF-Connecting-IP
	}
	viewers := group{30, "198.51.100.%d:1", "", "viewer%d", ""}
	proxied := group{40, "192.0.2.1:%d", "203.0.113.%d", "user%d", ""}

	const nginx = "10.0.0.1:%d"
	office := group{40, nginx, "192.0.2.1", "user%d", ""}

	for name, c := range map[string]struct {
		groups []group
		want   bool
	}{
		"a proxy":                   {[]group{viewers, proxied}, true},
		"a CDN with many addresses": {[]group{{40, "192.0.2.%d:1", "203.0.113.%d", "user%d", ""}}, true},
		"a proxy that was removed":  {[]group{proxied, {40, "203.0.113.%d:1", "", "user%d", ""}}, false},
		"a trusted proxy":           {[]group{{40, nginx, "203.0.113.%d", "user%d", ""}}, false},
		"a proxy on loopback":       {[]group{{40, "127.0.0.1:%d", "203.0.113.%d", "user%d", ""}}, false},
		"a stranger":                {[]group{{200, "192.0.2.1:%d", "203.0.113.%d", "", ""}}, false},
		"one user with many forged": {[]group{{200, "192.0.2.1:%d", "203.0.113.%d", "mallory", ""}}, false},
		"a minority":                {[]group{viewers, {20, "192.0.2.1:%d", "203.0.113.%d", "user%d", ""}}, false},
		"a proxy in an intranet":    {[]group{{40, "172.16.0.1:%d", "192.168.0.%d", "user%d", ""}}, true},
		"a company's web proxy":     {[]group{{40, "192.0.2.1:%d", "192.168.0.%d", "user%d", ""}}, false},

		"a CDN before a proxy that appends":  {[]group{{40, nginx, "203.0.113.%d, 192.0.2.1", "user%d", ""}}, true},
		"a CDN before a proxy that replaces": {[]group{{40, nginx, "192.0.2.1", "user%d", "203.0.113.%d"}}, true},
		"a trusted CDN before a proxy":       {[]group{{40, nginx, "203.0.113.%d, 10.0.0.2", "user%d", "203.0.113.%d"}}, false},
		"a NAT before a proxy":               {[]group{office}, false},
		"a stranger behind that NAT":         {[]group{office, {200, nginx, "203.0.113.%d, 192.0.2.1", "", ""}}, false},
		"a forging user before a proxy":      {[]group{{200, nginx, "203.0.113.%d, 192.0.2.1", "mallory", ""}}, false},
	} {
		p, _ := newProxies(t, false, "10.0.0.0/8")

		// As in a crowd, all requests arrive before the first token.
		var users []string
		var remotes []netip.AddrPort
		for _, g := range c.groups {
			for i := 1; i <= g.count; i++ {
				fill := func(text string) string { return strings.ReplaceAll(text, "%d", strconv.Itoa(i)) }
				r := request(fill(g.peer), fill(g.forwarded))
				r.Header.Set("CF-Connecting-IP", fill(g.cloudflare))
				users = append(users, fill(g.user))
				remotes = append(remotes, p.Client(r))
			}
		}
		for i, user := range users {
			if user != "" {
				p.NoteUser(user, net.TCPAddrFromAddrPort(remotes[i]))
			}
		}

		if err := p.CheckTrust(); (err != nil) != c.want {
			t.Errorf("%s: got %v, want a problem: %t", name, err, c.want)
		}
	}
}
