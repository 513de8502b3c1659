package proxy

import (
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// lines is the output of a log.
type lines chan string

func (l lines) Write(line []byte) (int, error) {
	l <- string(line)
	return len(line), nil
}

// want fails unless the log is one line with this text, or empty if the text is.
func (l lines) want(t *testing.T, text string) {
	t.Helper()
	var got []string
	for len(l) > 0 {
		got = append(got, <-l)
	}
	if len(got) != min(len(text), 1) || !strings.Contains(strings.Join(got, ""), text) {
		t.Errorf("the log has %q, want %q", got, text)
	}
}

func newProxies(t *testing.T, protocol bool, trusted ...string) (*Proxies, lines) {
	t.Helper()
	log := make(lines, 100)
	p, err := New(Config{Trusted: trusted, Protocol: protocol}, slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	return p, log
}

func request(peer, forwarded string) *http.Request {
	return &http.Request{RemoteAddr: peer, Header: http.Header{forwardedFor: strings.Split(forwarded, "\n")}}
}

func TestClientIsLastUntrustedHop(t *testing.T) {
	const proxy = "10.0.0.1:9"
	for name, c := range map[string]struct{ peer, forwarded, want, warning string }{
		"one proxy":        {proxy, "192.0.2.1", "192.0.2.1:0", ""},
		"a chain":          {proxy, "192.0.2.66, 192.0.2.1,fd00::1 , 10.0.0.2:80", "192.0.2.1:9", ""},
		"several lines":    {proxy, "192.0.2.66\nrubbish, 192.0.2.1\n10.0.0.2", "192.0.2.1:0", ""},
		"a port":           {proxy, "192.0.2.1:5", "192.0.2.1:5", ""},
		"IPv6":             {"[fd00::1%eth0]:9", "2001:db8::1", "[2001:db8::1]:0", ""},
		"IPv6 in brackets": {proxy, "[2001:db8::1]", "[2001:db8::1]:0", ""},
		"IPv6 and a port":  {proxy, "[2001:db8::1]:5", "[2001:db8::1]:5", ""},
		"mapped":           {"[::ffff:10.0.0.1]:9", "::ffff:192.0.2.1, 172.16.0.1", "192.0.2.1:0", ""},
		"a trusted client": {proxy, "10.0.0.3, 10.0.0.2", "10.0.0.3:0", ""},
		"a gap":            {proxy, "192.0.2.66, unknown, 10.0.0.2", "10.0.0.2:0", ""},
		"a gap at the end": {proxy, "192.0.2.66, unknown", proxy, "append this header"},
		"no header":        {proxy, "", proxy, "append this header"},
		"a stranger":       {"192.0.2.1:9", "192.0.2.66", "192.0.2.1:9", "proxy.trusted"},
	} {
		t.Run(name, func(t *testing.T) {
			p, log := newProxies(t, false, "10.0.0.0/8", "fd00::1", "::ffff:172.16.0.0/108")
			for range 3 {
				if got := p.Client(request(c.peer, c.forwarded)).String(); got != c.want {
					t.Errorf("the client is %s, want %s", got, c.want)
				}
			}
			log.want(t, c.warning)
		})
	}
}

func TestLastHop(t *testing.T) {
	for forwarded, want := range map[string]string{"192.0.2.66, 192.0.2.1:5": "192.0.2.1:5", "192.0.2.66\n192.0.2.1": "192.0.2.1:0", "": "10.0.0.1:9"} {
		if got := LastHop(request("10.0.0.1:9", forwarded)).String(); got != want {
			t.Errorf("%q: the client is %s, want %s", forwarded, got, want)
		}
	}
}

func TestConfigurationsThatAreRefused(t *testing.T) {
	for want, c := range map[string]Config{
		"not a network":     {Trusted: []string{"balancer"}},
		"set proxy.trusted": {Protocol: true},
		"could forge":       {Trusted: []string{"::/0"}},
	} {
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", c, err, want)
		}
	}
}
