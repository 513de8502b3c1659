package serve

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

const (
	debianRoot  = "../../../bin/tools/debian" // make test-hosts creates it
	examplesDir = "../../../docs/examples"
	installPage = "../../../docs/guide/install.md"
)

// TestServeUnit takes a server from root's first start to the unit, and then through a crash, a typo and a reboot.
func TestServeUnit(t *testing.T) {
	need.Tier(t, need.Hosts)
	needSystemd(t)
	blocks := guide.Read(t, guidePage)
	if os.Getenv(isolatedProgram) == "" {
		runIsolated(t)
		return
	}

	network := startLAN(t, "chat.example.com")
	trust := &tls.Config{RootCAs: network.pebble.Roots}
	machine := installDebian(t, network, "chat.example.com")
	machine.boot(t)

	follow(t, guideCommands(blocks, "One machine"), map[string]*vm{"chat": machine.vm}, trust)
	load := startLoad(t, trust, read(t, machine.root, "var/lib/barrage/keys/tokens.key"), "wss://"+machine.domain)
	load.Progress(t, 20)
	execute(t, "kill", "-INT", childOf(t, machine.server)) // nsenter passes no signal on
	if !machine.server.Wait(rig.Timeout) {
		t.Fatal("the server does not stop on Ctrl-C")
	}

	// The folder for backups needs the user, so the first start has no backups.
	settings, _, _ := strings.Cut(blocks.Named(t, "serve.yaml"), "backup:")
	machine.write(t, "etc/barrage/serve.yaml", settings)
	machine.write(t, "root/barrage.service", read(t, examplesDir, "systemd/barrage.service"))
	machine.run(t, "cd /root\n"+blocks.Named(t, "systemd"))
	load.Progress(t, 20)
	machine.await(t, "ps -o user= -C barrage", "barrage")
	machine.await(t, "barrage status", "no problems")

	t.Log("backups go to the folder that the unit may write to")
	machine.write(t, "etc/barrage/serve.yaml", settings+"backup:\n  to: /var/backups/barrage\n")
	machine.run(t, "install -d -o barrage /var/backups/barrage; systemctl restart barrage")
	machine.await(t, "ls /var/backups/barrage", ".backup")

	t.Log("a reload keeps the process")
	pid := machine.property(t, "barrage", "MainPID")
	machine.run(t, "systemctl reload barrage")
	machine.await(t, "journalctl -u barrage", "reloading certificates and keys")
	machine.wantProperty(t, "barrage", "MainPID", pid)

	// SIGSEGV ends a Go program as a panic does.
	for i, signal := range []string{"KILL", "SEGV"} {
		t.Logf("the server is restarted after SIG%s", signal)
		machine.run(t, "systemctl kill --signal "+signal+" barrage")
		machine.await(t, "systemctl show -p NRestarts barrage", fmt.Sprint("NRestarts=", i+1))
		load.Progress(t, 20)
	}

	t.Log("a typo is reported, and causes no restarts")
	machine.run(t, "systemctl stop barrage")
	machine.wantProperty(t, "barrage", "Result", "success")
	machine.run(t, "echo 'domian: x' >> /etc/barrage/serve.yaml; if systemctl start barrage; then exit 1; fi")
	machine.await(t, "systemctl show -p ActiveState barrage", "ActiveState=failed")
	machine.await(t, "journalctl -u barrage", "domian")
	machine.run(t, "sed -i /domian/d /etc/barrage/serve.yaml; systemctl start barrage")
	load.Progress(t, 20)

	t.Log("the server starts at boot")
	machine.powerOff(t)
	machine.boot(t)
	load.Progress(t, 20)
	load.Finish(t)
	machine.await(t, "barrage status", "no problems")

	t.Log("without its data, the unit creates no new cluster")
	machine.run(t, "systemctl stop barrage; rm -r /var/lib/barrage; if systemctl start barrage; then exit 1; fi")
	machine.await(t, "systemctl show -p ActiveState barrage", "ActiveState=failed")
	machine.await(t, "journalctl -u barrage", "creates no cluster by itself")

	t.Log("after init, it does")
	machine.write(t, "etc/barrage/serve.yaml", settings)
	machine.run(t, "barrage serve init; systemctl start barrage")
	machine.wantProperty(t, "barrage", "StatusText", "ready")
	machine.await(t, "barrage status", "1 of 1 reachable")
}

// TestTemplateUnit runs a core node with the commands of the installation guide.
func TestTemplateUnit(t *testing.T) {
	need.Tier(t, need.Hosts)
	needSystemd(t)
	blocks := guide.Read(t, installPage)
	if os.Getenv(isolatedProgram) == "" {
		runIsolated(t)
		return
	}

	machine := installDebian(t, startLAN(t, "core.example.com"), "core.example.com")
	machine.write(t, "root/docs/examples/systemd/barrage@.service", read(t, examplesDir, "systemd/barrage@.service"))
	machine.write(t, "etc/barrage/core.yaml", `
node: core-1
region: eu
data: /var/lib/barrage/core
tls: /etc/barrage/keys/core-1
listen: 127.0.0.1:7000
bootstrap: true
`)
	machine.boot(t)
	machine.run(t, "barrage dev keys --dir /etc/barrage/keys --core core-1 --edge edge-1; chmod -R a+rX /etc/barrage")

	machine.run(t, "cd /root\n"+blocks.Named(t, "systemd"))
	status := "barrage core status --server 127.0.0.1:7000 --tls /etc/barrage/keys/operator"

	t.Log("the unit creates no cluster, although the file has bootstrap")
	enable := strings.ReplaceAll(blocks.Named(t, "enable"), "--follow ", "")
	machine.run(t, enable)
	machine.await(t, "systemctl show -p ActiveState barrage@core", "ActiveState=failed")
	machine.await(t, "journalctl -u barrage@core", "by hand with --bootstrap")

	t.Log("a person does")
	byHand := rig.NewProcess(t, "by-hand", "nsenter", "", machine.shell(blocks.Named(t, "bootstrap"))...)
	byHand.Start(t)
	machine.await(t, status, "core-1")
	machine.run(t, "kill -INT $(ps -o pid= -C barrage)")
	if !byHand.Wait(rig.Timeout) {
		t.Fatal("the node does not stop on Ctrl-C")
	}

	machine.run(t, enable)
	machine.await(t, status, "core-1")

	machine.powerOff(t)
	machine.boot(t)
	machine.await(t, status, "core-1")
	machine.wantProperty(t, "barrage@core", "NRestarts", "0")
}

func needSystemd(t *testing.T) {
	need.Root(t, "to boot a container")
	for _, program := range []string{"systemd-nspawn", "ip", "nsenter", "pebble", "pebble-challtestsrv"} {
		need.Program(t, program)
	}
	if _, err := os.Stat(debianRoot); err != nil {
		t.Skipf("needs the root file system that make test-hosts creates: %v", err)
	}
}

// startLoad lets a few clients chat. privateKey is the content of tokens.key.
func startLoad(t *testing.T, trust *tls.Config, privateKey string, endpoints ...string) *rig.Load {
	key, _, err := token.ParsePrivate([]byte(privateKey))
	succeed(t, err)

	cluster := &rig.Cluster{Key: key, TokenTTL: time.Hour, Endpoints: endpoints}
	return rig.StartLoad(t, cluster, rig.LoadOptions{
		Rooms: 2, PerRoom: 4, Interval: time.Second,
		Configure: func(c *client.Config) { c.TLS = trust },
	})
}

// A debian is a machine that systemd-nspawn boots.
type debian struct {
	*vm
	network *lan
	root    string       // where the test sees its files
	nspawn  *rig.Process // nil until it is booted
}

// installDebian prepares a machine with the program, and with Pebble as its ACME server.
func installDebian(t *testing.T, network *lan, domain string) *debian {
	d := &debian{vm: &vm{domain: domain}, network: network, root: t.TempDir()}

	// The changes go to an overlay, so that all runs can share the download.
	lower, err := filepath.Abs(debianRoot)
	succeed(t, err)
	upper := t.TempDir()
	succeed(t, os.Chmod(upper, 0o755))
	succeed(t, syscall.Mount("overlay", d.root, "overlay", 0, "lowerdir="+lower+",upperdir="+upper+",workdir="+t.TempDir()))
	t.Cleanup(func() { succeed(t, syscall.Unmount(d.root, syscall.MNT_DETACH)) })

	execute(t, "install", os.Getenv(isolatedProgram), filepath.Join(d.root, "usr/local/bin/barrage"))
	d.write(t, "etc/hosts", read(t, "/etc/hosts"))
	d.write(t, "etc/barrage/pebble.pem", read(t, network.pebble.CA))
	d.write(t, "etc/barrage/serve.env", strings.Join(d.environment(), "\n")+"\n")
	return d
}

func (d *debian) environment() []string {
	return []string{"BARRAGE_ACME_DIRECTORY=" + d.network.pebble.Directory, "BARRAGE_ACME_CA=/etc/barrage/pebble.pem"}
}

func (d *debian) write(t *testing.T, name, text string) {
	path := filepath.Join(d.root, name)
	succeed(t, os.MkdirAll(filepath.Dir(path), 0o755))
	succeed(t, os.WriteFile(path, []byte(text), 0o644))
}

func (d *debian) boot(t *testing.T) {
	args := inOwnCgroup(t, "systemd-nspawn", "--directory", d.root, "--machine", d.domain,
		"--boot", "--private-network", "--register=no", "--keep-unit", "--resolv-conf=off", "--link-journal=no", "--console=read-only")
	d.nspawn = rig.NewProcess(t, d.domain+"-nspawn", "sh", "", args...)
	d.nspawn.Start(t)

	var pid string
	await.True(t, "systemd runs", func() bool {
		if !d.nspawn.Running() {
			t.Fatalf("systemd-nspawn has exited: %s", d.nspawn.Tail(5))
		}
		pid = childOf(t, d.nspawn)
		name, _ := os.ReadFile("/proc/" + pid + "/comm") // nspawn's helpers come and go
		return string(name) == "systemd\n"
	})

	d.enter = []string{"--target", pid, "--all", "env", "-i", "HOME=/root", "PATH=/usr/local/bin:/usr/sbin:/usr/bin"}
	d.enter = append(d.enter, d.environment()...)
	d.network.connect(t, d.vm, pid)
	d.await(t, "systemctl is-active multi-user.target", "active")
}

// childOf returns the id of a process's only child.
func childOf(t *testing.T, parent *rig.Process) string {
	return strings.TrimSpace(read(t, fmt.Sprintf("/proc/%d/task/%[1]d/children", parent.PID())))
}

func (d *debian) powerOff(t *testing.T) {
	d.nspawn.Signal(syscall.SIGTERM) // nspawn asks systemd to shut down
	if !d.nspawn.Wait(rig.Timeout) {
		t.Fatal("the machine does not shut down")
	}
}

func (d *debian) property(t *testing.T, unit, name string) string {
	return d.run(t, "systemctl show --value -p "+name+" "+unit)
}

func (d *debian) wantProperty(t *testing.T, unit, name, want string) {
	t.Helper()
	if got := d.property(t, unit, name); got != want {
		t.Errorf("%s of %s: got %q, want %q", name, unit, got, want)
	}
}
