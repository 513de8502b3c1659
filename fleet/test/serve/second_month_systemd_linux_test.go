package serve

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestSecondMonthWithSystemd(t *testing.T) {
	need.Tier(t, need.Hosts)
	needSystemd(t)
	need.Program(t, "weed")
	m := &month{t: t, manual: newManual(t)}
	if os.Getenv(isolatedProgram) == "" {
		runIsolated(t)
		return
	}

	domains := []string{"chat.example.com", "chat2.example.com", "chat3.example.com"}
	network := startLAN(t, domains...)
	m.manual.startBucket(t)
	for i, domain := range domains {
		s := &unitService{debian: installDebian(t, network, domain), manual: m.manual}
		s.copyRelease(t, true)
		s.write(t, "etc/barrage/serve.yaml", m.manual.blocks.Named(t, "serve.yaml"))
		s.write(t, "etc/barrage/serve.env", read(t, s.root, "etc/barrage/serve.env")+m.manual.variables+"BARRAGE_DOMAIN="+domain+"\n")
		s.boot(t)
		m.machines[i] = s
	}
	m.run()
}

// A unitService is a machine with the systemd unit.
type unitService struct {
	*debian
	manual  *manual
	hasUnit bool
}

func (s *unitService) host() *vm { return s.vm }

func (s *unitService) barrage(command string) string { return command }

func (s *unitService) step(t *testing.T, name string) string { return s.manual.runbook.Named(t, name) }

func (s *unitService) copyRelease(t *testing.T, lastRelease bool) {
	execute(t, "install", s.manual.program(lastRelease), filepath.Join(s.root, "usr/local/bin/barrage"))
	s.write(t, "root/barrage.service", s.manual.example(t, "systemd/barrage.service", lastRelease))
}

// serveByHand runs the server in a shell until it is ready, and then under systemd.
func (s *unitService) serveByHand(t *testing.T, command string) {
	server := rig.NewProcess(t, s.domain, "nsenter", "", s.shell("exec "+command)...)
	server.Start(t)
	s.awaitReady(t)
	execute(t, "kill", "-INT", childOf(t, server)) // nsenter passes no signal on
	if !server.Wait(rig.Timeout) {
		t.Fatal("the server does not stop on Ctrl-C")
	}

	if s.hasUnit {
		s.run(t, s.manual.says(t, "systemctl start barrage")+" || { journalctl -u barrage -n 20; exit 1; }")
	} else {
		s.run(t, "cd /root\n"+s.manual.blocks.Named(t, "systemd"))
		s.hasUnit = true
	}
	s.awaitReady(t)
}

func (s *unitService) found(t *testing.T) {
	s.serveByHand(t, s.manual.says(t, "barrage serve --domain chat.example.com --listen-origins https://www.example.com"))
}

func (s *unitService) join(t *testing.T, token string) {
	command := "barrage serve -f /etc/barrage/serve.yaml --join TOKEN"
	if !s.hasUnit {
		command = "barrage serve --domain " + s.domain + " --listen-origins https://www.example.com --join TOKEN"
	}
	s.serveByHand(t, strings.Replace(s.manual.says(t, command), "TOKEN", token, 1))
}

func (s *unitService) install(t *testing.T, lastRelease bool) {
	s.copyRelease(t, lastRelease)
	s.run(t, "cp /root/barrage.service /etc/systemd/system/")
	s.run(t, s.manual.says(t, "systemctl daemon-reload"))
	s.run(t, s.manual.says(t, "systemctl restart barrage"))
	s.awaitReady(t)
}

func (s *unitService) saveKeys(t *testing.T) string {
	s.run(t, "rm -rf /root/keys; cp -r /var/lib/barrage/keys /root/")
	return "/root/keys"
}

func (s *unitService) stop(t *testing.T) { s.run(t, "systemctl stop barrage") }

func (s *unitService) wipe(t *testing.T) { s.run(t, "rm -r /var/lib/barrage") }

func (s *unitService) startAgain(t *testing.T) string {
	s.run(t, "if systemctl start barrage; then exit 1; fi")
	return "journalctl -u barrage"
}

func (s *unitService) restore(t *testing.T) {
	s.run(t, "mkdir /var/lib/barrage; cp -r /root/keys /var/lib/barrage/")
	s.serveByHand(t, s.manual.says(t, "barrage serve -f /etc/barrage/serve.yaml --restore s3://example-backups/chat/"))
}
