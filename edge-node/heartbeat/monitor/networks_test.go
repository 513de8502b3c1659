package monitor

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

func TestNetworksGoByTheirNameOrPrefix(t *testing.T) {
	n, err := newNetworks([]string{"203.0.113.0/24=AS64500", "203.0.113.128/25 = AS64501", "10.0.0.0/8=office", "2001:db8::/32=AS64500"})
	if err != nil {
		t.Fatal(err)
	}
	for ip, want := range map[string]string{
		"203.0.113.7":   "AS64500",
		"203.0.113.200": "AS64501",
		"2001:db8::1":   "AS64500",
		"10.1.2.3":      "office",
		"192.168.1.1":   "", // a proxy or a load balancer
		"127.0.0.1":     "",
		"198.51.100.7":  "198.51.96.0/20",
	} {
		if got := n.class(idle.TCP, netip.MustParseAddr(ip), idle.WiFi); got.Network != want {
			t.Errorf("%s is in %q, want %q", ip, got.Network, want)
		}
	}
	if l := n.label(idle.Class{Network: "AS64501"}); l[2] != "AS64501" {
		t.Errorf("the labels are %v", l)
	}
	if l := n.label(idle.Class{Network: "198.51.96.0/20"}); l[2] != "other" {
		t.Errorf("the labels of a network without a name are %v", l)
	}
}

func TestConfigurationsThatCannotWork(t *testing.T) {
	for want, change := range map[string]func(*Config){
		"floor":      func(p *Config) { p.Floor = time.Millisecond },
		"cap":        func(p *Config) { p.Cap = p.Floor - 1 },
		"up to":      func(p *Config) { p.Cap = 100 * time.Hour },
		"PREFIX":     func(p *Config) { p.Networks = []string{"AS64500"} },
		"198.51":     func(p *Config) { p.Networks = []string{"198.51.100.7=x"} },
		"is both":    func(p *Config) { p.Networks = []string{"10.0.0.0/8=a", "10.9.9.9/8=b"} },
		"characters": func(p *Config) { p.Networks = []string{"10.0.0.0/8=a\x1b[2J"} },
	} {
		p := Default()
		change(&p)
		if err := p.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v; want an error with %q", p, err, want)
		}
	}
	if err := Default().Validate(); err != nil {
		t.Error(err)
	}
}
