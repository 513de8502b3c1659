package serve

import (
	"crypto/tls"
	"fmt"
	"strings"
)

const authorityPage = "../../../docs/runbooks/replace-authority.md"

// replaceCA follows the runbook, while clients chat on all machines.
func (m *month) replaceCA() {
	t := m.t
	first := m.machines[0]

	var endpoints []string
	for _, s := range m.machines {
		endpoints = append(endpoints, "wss://"+s.host().domain)
	}
	anyIssuer := &tls.Config{InsecureSkipVerify: true} // each Caddy has its own CA
	load := startLoad(t, anyIssuer, m.readKey(first, "tokens.key"), endpoints...)
	load.Progress(t, 20)

	first.host().run(t, strings.Replace(first.step(t, "create"), "chat.example.com", first.host().domain, 1))
	m.copyToOthers("new-ca")
	want := map[string]string{}
	for _, name := range []string{"ca.crt", "ca.key"} {
		want[name] = first.host().run(t, "cat ~/new-ca/"+name)
	}

	// The upgrade was less than an hour ago, so the command demands this.
	m.operator("barrage core level release")
	for _, s := range m.machines {
		s.host().await(t, strings.TrimSpace(s.step(t, "add")), "trusts the new CA")
	}
	load.Progress(t, 20)

	// The command's own wait is as long as the test's limit for a command, so wait in shorter attempts.
	finish := strings.TrimSpace(m.manual.runbook.Named(t, "finish")) + " --timeout 20s"
	for _, s := range m.machines {
		s.host().await(t, s.barrage(finish), "no longer trusts")
		s.host().run(t, m.manual.runbook.Named(t, "delete"))
	}
	m.awaitHealth()
	load.Progress(t, 20)
	load.Finish(t)

	if refusals := load.Refusals(); len(refusals) > 0 {
		t.Errorf("messages were refused: %q", refusals)
	}
	for name, text := range want {
		m.wantKey(name, text)
	}
}

// replaceWebhookSecret takes the runbook's steps after a theft that differ between systemd and Compose.
func (m *month) replaceWebhookSecret() {
	t := m.t
	first := m.machines[0].host()

	first.run(t, m.manual.runbook.Named(t, "create-secret"))
	m.copyToOthers("webhooks.secret")
	want := first.run(t, "cat ~/webhooks.secret")

	for _, s := range m.machines {
		s.host().run(t, s.step(t, "install-secret"))
		s.host().run(t, m.manual.runbook.Named(t, "delete-secret"))
	}
	for _, s := range m.machines {
		s.host().run(t, s.step(t, "restart"))
		m.publish(s, m.token, "200")
	}

	m.wantKey("webhooks.secret", want)
}

// copyToOthers stands in for scp, because the machines have no SSH server. name is in the first machine's home directory.
func (m *month) copyToOthers(name string) {
	archive := m.machines[0].host().run(m.t, "tar -C ~ -cz "+name+" | base64 -w 0")
	for _, s := range m.machines[1:] {
		s.host().run(m.t, fmt.Sprintf("echo %s | base64 -d | tar -C ~ -xz", archive))
	}
}

// readKey replaces a machine's copy of the keys, and returns a file from it.
func (m *month) readKey(s service, name string) string {
	return s.host().run(m.t, "cat "+s.saveKeys(m.t)+"/"+name)
}

func (m *month) wantKey(name, want string) {
	m.t.Helper()
	for _, s := range m.machines {
		if got := m.readKey(s, name); got != want {
			m.t.Errorf("keys/%s on %s: got %q, want %q", name, s.host().domain, got, want)
		}
	}
}
