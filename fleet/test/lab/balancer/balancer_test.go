//go:build linux

package balancer

import (
	"strings"
	"testing"
)

func TestRules(t *testing.T) {
	ports := []port{
		{"barrage/edge", "tcp", 8444, 30002, 30100},
		{"barrage/edge", "tcp", 8443, 30001, 30100},
		{"barrage/nobody", "udp", 9, 30003, 30200},
	}
	got := Rules("10.200.1.254", ports, func(p port) []string {
		if p.health == 30200 {
			return nil
		}
		return []string{"10.200.1.1", "10.200.1.2"}
	})
	for _, want := range []string{
		"ip daddr 10.200.1.254 tcp dport 8443 dnat to numgen random mod 2 map { 0 : 10.200.1.1, 1 : 10.200.1.2 } : 30001",
		"tcp dport 8444 dnat to numgen random mod 2 map { 0 : 10.200.1.1, 1 : 10.200.1.2 } : 30002",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("without %q:\n%s", want, got)
		}
	}
	if strings.Contains(got, "30003") {
		t.Errorf("a port that no node takes has a rule:\n%s", got)
	}
	if strings.Index(got, "8443") > strings.Index(got, "8444") {
		t.Errorf("not in order, so that the same rules would be set again and again:\n%s", got)
	}
}
