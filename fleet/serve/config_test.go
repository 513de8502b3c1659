package serve

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/config"
)

func load(t *testing.T, flags string) (parts, error) {
	c := Default()
	if _, _, err := config.Load(&c, append(strings.Fields(flags), "--data", t.TempDir()), nil); err != nil {
		return parts{}, err
	}
	return c.load()
}

func TestDefaultsAreSafeOnAPublicAddress(t *testing.T) {
	p, err := load(t, "--domain chat.example.com")
	if err != nil {
		t.Fatal(err)
	}
	edge := p.edge("certificate.pem")
	if edge.Anonymous || !edge.Auth.Configured() || edge.Listen.HTTP+edge.Listen.TCP+edge.Listen.API != "" || len(edge.Proxy.Trusted) > 0 {
		t.Errorf("edge: %+v", edge)
	}
	if want := []string{"wss://chat.example.com:443/v1/ws", "quic://chat.example.com:443", "https://chat.example.com:443/v1/wt"}; !slices.Equal(edge.Advertise, want) {
		t.Errorf("advertises %v, want %v", edge.Advertise, want)
	}
	if console := p.console(); console.Listen != "127.0.0.1:8070" || p.cfg.Ops.Listen != "127.0.0.1:8090" || console.Webhooks.Private || console.Webhooks.Loopback {
		t.Errorf("console: %+v; ops: %+v", console, p.cfg.Ops)
	}
}

func TestLocalProxyStaysTrustedBehindACDN(t *testing.T) {
	for flags, want := range map[string]string{
		"--tls proxy": "127.0.0.0/8 ::1/128",
		"--tls proxy --proxy-trusted 192.0.2.0/24":                  "192.0.2.0/24 127.0.0.0/8 ::1/128",
		"--tls proxy --proxy-trusted 192.0.2.0/24 --proxy-protocol": "192.0.2.0/24",
		"--proxy-trusted 192.0.2.0/24":                              "192.0.2.0/24",
	} {
		p, err := load(t, "--domain chat.example.com "+flags)
		succeed(t, err)

		if got := strings.Join(p.edge("").Proxy.Trusted, " "); got != want {
			t.Errorf("%s: got the trusted networks %q, want %q", flags, got, want)
		}
	}
}

func TestInvalidConfiguration(t *testing.T) {
	for flags, want := range map[string]string{
		"https://a.example":                        "without a scheme",
		"192.0.2.1":                                "cannot get a certificate",
		"a.example --tls proxi":                    "use acme, files or proxy",
		"a.example --listen-http :8080":            "without TLS",
		"a.example --console-listen :8070":         "unencrypted",
		"a.example --listen-cert x":                "both",
		"a.example --listen-cert x --listen-key y": "no such file",
		"a.example --auth-keys EdDSA:x":            "no such file",
		"a.example --backup-to s3:/bucket":         "use a folder",
		"a.example --backup-every 1h":              "without backup.to",
		"a.example --adopt x":                      "no readable data",
		"a.example --restore-time backup":          "without restore or adopt",
		"a.example --adopt x --restore-time soon":  "restore_time: ",
		"a.example --core-learner":                 "must be a voter",
		"a.example --join x":                       "not a complete join token",
	} {
		if _, err := load(t, "--domain "+flags); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", flags, err, want)
		}
	}
}

func TestVariablesOfCommandsAreNotTypos(t *testing.T) {
	for name, typo := range map[string]bool{"BARRAGE_CORE_SERVER": false, "BARRAGE_CORE_SERVERS": true, "BARRAGE_CORE_LISTN": true} {
		c := Default()
		_, _, err := config.Load(&c, []string{"--domain", "chat.example.com"}, []string{name + "=127.0.0.1:7000"})
		if (err != nil) != typo {
			t.Errorf("%s: got the error %v, want one: %t", name, err, typo)
		}
	}
}
