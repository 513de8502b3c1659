package outbound_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/ops/config"
	"github.com/barrage-im/barrage/protocol/peer/outbound"
)

func TestBadConfigurationIsRefused(t *testing.T) {
	const proxy = "http://proxy.example.com:3128"

	for _, c := range []struct {
		cfg  outbound.Config
		want string
	}{
		{outbound.Config{Proxy: "proxy.example.com:3128"}, "use http://HOST:PORT"},
		{outbound.Config{Proxy: "socks5://proxy.example.com"}, "use http://HOST:PORT"},
		{outbound.Config{Proxy: "http://proxy.example.com:99999"}, "use http://HOST:PORT"},
		{outbound.Config{Proxy: proxy + "/proxy.pac"}, "use http://HOST:PORT"},
		{outbound.Config{Proxy: "http://me:s3cret/word@proxy.example.com"}, "percent-encoded"},
		{outbound.Config{NoProxy: []string{"example.com"}}, "no effect without proxy"},
		{outbound.Config{Proxy: proxy, NoProxy: []string{"example.com:443"}}, "without a scheme or a port"},
		{outbound.Config{Proxy: proxy, NoProxy: []string{"10.0.0.0/33"}}, "no_proxy"},
		{outbound.Config{Proxy: proxy, ProxyResolves: []string{"10.0.0.1"}}, "list only domains"},
		{outbound.Config{CA: "missing.pem"}, "outbound.ca"},
		{outbound.Config{CA: "config_test.go"}, "has no certificate"},
	} {
		_, err := c.cfg.Load()
		wantError(t, err, c.want)
	}
}

func TestProxyPasswordIsNeverPrinted(t *testing.T) {
	for _, proxy := range []outbound.ProxyURL{
		"http://me:s3cret@proxy.example.com",
		"http://me:s3cret/@#?@proxy.example.com",
		"me:s3cret@proxy.example.com:3128",
	} {
		cfg := outbound.Config{Proxy: proxy}

		printed := fmt.Sprintf("%v %+v", config.Settings(&cfg, nil), cfg)

		if strings.Contains(printed, "s3cret") || !strings.Contains(printed, "[redacted]@proxy.example.com") {
			t.Errorf("got %s, want the host without the password", printed)
		}
	}
}
