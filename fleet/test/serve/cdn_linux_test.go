package serve

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/serve/acme/acmetest"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestCertificateIsIssuedBehindACDN(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	const domain = "chat.example.test"
	origin := rig.FreeAddress(t)

	// The CDN redirects HTTP to HTTPS, and forwards that to the machine's HTTPS port.
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "https", Host: origin})
	forward.Transport = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	secure := httptest.NewTLSServer(forward)
	defer secure.Close()
	plain := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, fmt.Sprintf("https://%s:%d%s", domain, portOf(secure), r.URL.Path), http.StatusMovedPermanently)
	}))
	defer plain.Close()
	pebble := acmetest.Start(t, acmetest.Options{ValidationPort: portOf(plain)})

	machine := newHost(t, domain)
	machine.flags = []string{
		"serve", "--domain", domain, "--listen-https", origin, "--core-listen", machine.core, "--console-listen", rig.FreeAddress(t),
		"--ops-listen", "off", "--acme-listen", rig.FreeAddress(t), "--acme-directory", pebble.Directory, "--acme-ca", pebble.CA,
	}
	machine.with().Start(t)

	machine.await("valid", func() (string, error) {
		conn, err := (&tls.Dialer{Config: &tls.Config{RootCAs: pebble.Roots, ServerName: domain}}).DialContext(t.Context(), "tcp", origin)
		if err != nil {
			return "", err
		}
		return "valid", conn.Close()
	})
}

func portOf(server *httptest.Server) int {
	return int(netip.MustParseAddrPort(server.Listener.Addr().String()).Port())
}

// TestNamesMoveToACDN points the names of three core machines at a CDN, which does not forward core's port.
func TestNamesMoveToACDN(t *testing.T) {
	need.Tier(t, need.Long)
	need.Root(t, "to create network and mount namespaces")
	for _, program := range []string{"ip", "unshare", "nsenter", "curl", "pebble", "pebble-challtestsrv"} {
		need.Program(t, program)
	}
	t.Parallel()
	if os.Getenv(isolatedProgram) == "" {
		runIsolated(t)
		return
	}

	machines, _ := startNetwork(t, "chat1", "chat2", "chat3", "edge")
	first := machines["chat1"]
	first.serve(t, "")
	first.awaitReady(t)
	for _, joiner := range []struct{ name, role string }{{"chat2", "core"}, {"chat3", "core"}, {"edge", "edge"}} {
		machines[joiner.name].serve(t, "--join "+first.run(t, "barrage serve invite --role "+joiner.role))
		machines[joiner.name].awaitReady(t)
	}
	for name, want := range map[string]int{"chat1": 2, "chat2": 2, "chat3": 2, "edge": 3} {
		const saved = "find /var/lib/barrage -name addresses.json -exec cat {} +"
		machines[name].awaitOutput(t, "it has saved the addresses", saved, func(text string) bool { return strings.Count(text, "resolved") == want })
	}

	// The CDN is not trusted yet. Here, the second machine stands for it.
	machines["chat2"].run(t, `for i in $(seq 12); do
		token=$(barrage token sign --user "user$i" --room '*=member')
		curl -sk --max-time 10 -H "X-Forwarded-For: 203.0.113.$i" -H "Authorization: Bearer $token" https://chat1.example.com/v1/rooms/lobby/events >/dev/null 2>&1 &
	done`)
	awaitStatus(t, first, "the proxy is reported", func(status string) bool { return strings.Contains(status, "not trusted, such as 192.0.2.12") })

	// At the CDN, one name is refused, one accepts connections and hangs, and one gets no response.
	hanging, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "192.0.2.1:7000")
	succeed(t, err)
	defer hanging.Close()
	execute(t, "ip", "address", "add", "192.0.2.2/24", "dev", "lan")
	hosts := "127.0.0.1 localhost\n192.0.2.2 chat1.example.com\n192.0.2.1 chat2.example.com\n192.0.2.99 chat3.example.com\n"
	succeed(t, os.WriteFile("/etc/hosts", []byte(hosts), 0o600)) // the copy that startNetwork has mounted

	reportsAll := func(status string) bool {
		return strings.Count(status, "no longer leads to it") == 3 && strings.Contains(status, "uses an earlier one")
	}
	awaitStatus(t, first, "all names are reported", reportsAll)

	// The machines find each other at the saved addresses.
	reboot(t, machines, func(string) string { return "" })
	awaitStatus(t, first, "all names are still reported", reportsAll)

	// Commands on a machine that is stopped use the others.
	first.server.Stop(rig.Timeout)
	awaitStatus(t, first, "another machine responds", func(status string) bool { return strings.Contains(status, "replica-missing") })

	// Without the saved addresses, the operator says where the others are, and advertises new addresses.
	ips := map[string]string{"chat1": "192.0.2.11", "chat2": "192.0.2.12", "chat3": "192.0.2.13"}
	const overrides = "--core-dial chat1.example.com:7000=192.0.2.11:7000,chat2.example.com:7000=192.0.2.12:7000,chat3.example.com:7000=192.0.2.13:7000"
	reboot(t, machines, func(name string) string {
		machines[name].run(t, "rm -f /var/lib/barrage/addresses.json /var/lib/barrage/core/addresses.json")
		if name == "edge" {
			return overrides
		}
		return overrides + " --core-advertise " + ips[name] + ":7000"
	})
	awaitStatus(t, first, "no name is reported", func(status string) bool { return !strings.Contains(status, "example.com:7000") })
	members := first.run(t, "barrage core status -o json")
	for _, ip := range ips {
		if !strings.Contains(members, ip+":7000") {
			t.Errorf("the cluster has not recorded %s:\n%s", ip, members)
		}
	}
}

func (m *vm) serve(t *testing.T, flags string) {
	m.server = rig.NewProcess(t, m.domain, "nsenter", "", m.shell("exec barrage serve --domain "+m.domain+" "+flags)...)
	m.server.Start(t)
}

// awaitOutput repeats a command until it succeeds and its output passes a check.
func (m *vm) awaitOutput(t *testing.T, what, script string, check func(string) bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*rig.Timeout)
	defer cancel()
	rig.Eventually(t, ctx, m.domain+": "+what, func() error {
		output := m.run(t, script+" 2>&1 || echo command failed")
		if strings.Contains(output, "command failed") || !check(output) {
			return fmt.Errorf("got %s", output)
		}
		return nil
	})
}

func (m *vm) awaitReady(t *testing.T) {
	t.Helper()
	m.awaitOutput(t, "it is ready", "curl -sS http://127.0.0.1:8090/readyz", func(output string) bool { return strings.Contains(output, `"ready":true`) })
}

func awaitStatus(t *testing.T, m *vm, what string, check func(status string) bool) {
	t.Helper()
	m.awaitOutput(t, what, "sleep 0.5; barrage status -o json", check)
}

// reboot kills all machines, starts each with its flags, and waits until all are ready.
func reboot(t *testing.T, machines map[string]*vm, flags func(name string) string) {
	t.Helper()
	for _, m := range machines {
		m.server.Kill()
	}
	for name, m := range machines {
		m.serve(t, flags(name))
	}
	for _, m := range machines {
		m.awaitReady(t)
	}
}
