package serve

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/barrage-im/barrage/fleet/serve/acme/acmetest"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

const (
	// isolatedProgram is the variable with the path of barrage. Only runIsolated sets it.
	isolatedProgram = "BARRAGE_ISOLATED_PROGRAM"

	bridgeAddress = "192.0.2.1" // of the test itself, the site and Pebble
	siteDomain    = "www.example.com"
)

// runIsolated runs the test again, in a process with its own mounts and an empty network.
func runIsolated(t *testing.T) {
	self, err := os.Executable()
	succeed(t, err)
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^"+t.Name()+"$", "-test.v", "-test.timeout=15m")
	cmd.Env = append(os.Environ(), isolatedProgram+"="+rig.Binary(t))
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	t.Logf("in the namespaces:\n%s", out)
	succeed(t, err)
	if !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Fatal("the test was skipped in the namespaces")
	}
}

// A vm is a machine with its own network namespace and its own /var/lib.
type vm struct {
	domain string
	varLib string       // where the test sees its /var/lib
	enter  []string     // arguments of nsenter that precede a command
	server *rig.Process // nil until it is started
}

// A lan is a bridge to which the test, Pebble and the machines are connected.
type lan struct {
	addresses map[string]string // of the machines, by domain
	pebble    *acmetest.Pebble
}

// startLAN creates a bridge, and gives each domain an address on it. Call it only under runIsolated.
func startLAN(t *testing.T, domains ...string) *lan {
	network := &lan{addresses: map[string]string{}}
	hosts := "127.0.0.1 localhost\n" + bridgeAddress + " " + siteDomain + "\n"
	for i, domain := range domains {
		network.addresses[domain] = fmt.Sprint("192.0.2.", 11+i)
		hosts += network.addresses[domain] + " " + domain + "\n"
	}

	// Without addrgenmode, IPv6 addresses appear later, and Chromium then aborts its requests.
	execute(t, "sh", "-ec", `
		mount --bind "$1" /etc/hosts
		ip link set lo up
		ip link add lan type bridge
		ip link set lan addrgenmode none || true
		ip address add "$2/24" dev lan
		ip link set lan up`, "sh", tempfile.Write(t, "hosts", hosts), bridgeAddress)

	network.pebble = acmetest.Start(t, acmetest.Options{Listen: bridgeAddress + ":14000", Hosts: network.addresses})
	return network
}

// startNetwork connects machines below example.com to a new bridge.
func startNetwork(t *testing.T, names ...string) (map[string]*vm, *acmetest.Pebble) {
	var domains []string
	for _, name := range names {
		domains = append(domains, name+".example.com")
	}
	network := startLAN(t, domains...)

	machines := map[string]*vm{}
	for i, name := range names {
		machines[name] = network.startVM(t, domains[i])
	}
	return machines, network.pebble
}

func (l *lan) startVM(t *testing.T, domain string) *vm {
	m := &vm{domain: domain, varLib: t.TempDir()}
	keeper := rig.NewProcess(t, domain+"-namespaces", "unshare", "", "--net", "--mount",
		"sh", "-ec", `mount --bind "$1" /var/lib; echo mounted; exec sleep infinity`, "sh", m.varLib)
	keeper.Start(t)
	await.True(t, domain+" has its namespaces", func() bool { return keeper.Tail(1) == "mounted" })

	pid := fmt.Sprint(keeper.PID())
	m.enter = []string{
		"--target", pid, "--net", "--mount", "env", "-i", "HOME=" + t.TempDir(),
		"PATH=" + filepath.Dir(os.Getenv(isolatedProgram)) + ":" + os.Getenv("PATH"),
		"BARRAGE_ACME_DIRECTORY=" + l.pebble.Directory, "BARRAGE_ACME_CA=" + l.pebble.CA,
	}
	l.connect(t, m, pid)
	return m
}

// connect plugs the network namespace of a process into the bridge.
func (l *lan) connect(t *testing.T, m *vm, pid string) {
	execute(t, "sh", "-ec", `
		ip link add "$1" type veth peer name eth0 netns "$2"
		ip link set "$1" addrgenmode none || true
		ip link set "$1" master lan up`, "sh", "vm"+pid, pid)
	m.run(t, "ip link set lo up; ip address add "+l.addresses[m.domain]+"/24 dev eth0; ip link set eth0 up")
}

func (m *vm) shell(script string) []string {
	return append(m.enter[:len(m.enter):len(m.enter)], "sh", "-ec", script)
}

func (m *vm) run(t *testing.T, script string) string {
	t.Helper()
	return execute(t, "nsenter", m.shell(script)...)
}

// await repeats a script until it succeeds and prints a text.
func (m *vm) await(t *testing.T, script, text string) {
	t.Helper()
	m.awaitOutput(t, script+" prints "+text, script, func(output string) bool { return strings.Contains(output, text) })
}

// execute runs a program that must succeed, and returns its standard output.
func execute(t *testing.T, program string, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.CommandTimeout)
	defer cancel()
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}
