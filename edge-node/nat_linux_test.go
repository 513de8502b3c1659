package edgenode

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A nat has three network namespaces: one for clients, one for the server, and between
// them a real Linux NAT that drops idle connections.
type nat struct{ client, box, server string }

// Addresses in every nat. They are the same each time, because the namespaces are
// separate.
const (
	natClient, natInside   = "10.99.1.2", "10.99.1.1"
	natServer, natOutside  = "10.99.2.2", "10.99.2.1"
	natPing, natReset      = "drop", "meta l4proto tcp reject with tcp reset"
	natPorts, natAnyPorts  = "masquerade", "masquerade fully-random"
	strictTracking, revive = 0, 1
)

// natKinds are the ways in which NATs handle a packet of a connection that they have
// dropped.
var natKinds = map[string]struct {
	loose   int    // 1: the client's next packet creates the connection's state again
	ports   string // how its port is chosen then
	unknown string // what happens to packets of unknown connections
}{
	"silent":    {strictTracking, natPorts, natPing},
	"reviving":  {revive, natPorts, natPing},
	"rebinding": {revive, natAnyPorts, natPing},
	"reset":     {strictTracking, natAnyPorts, natReset},
}

var natCount atomic.Int32

// newNAT creates the namespaces, and deletes them at the end of the test.
func newNAT(t *testing.T, kind string, forgets time.Duration) *nat {
	t.Helper()
	need.Root(t, "to create network namespaces")
	for _, program := range []string{"ip", "nft", "sysctl"} {
		need.Program(t, program)
	}
	name := fmt.Sprintf("nat-test-%d-%d-", os.Getpid(), natCount.Add(1))
	n := &nat{client: name + "client", box: name + "nat", server: name + "server"}
	for _, space := range []string{n.client, n.box, n.server} {
		if out, err := command("ip", "netns", "add", space); err != nil {
			t.Skipf("needs network namespaces: %v: %s", err, out)
		}
		t.Cleanup(func() {
			if out, err := command("ip", "netns", "del", space); err != nil {
				t.Errorf("%v: %s", err, out)
			}
		})
	}
	k, seconds := natKinds[kind], int(forgets.Seconds())
	script := fmt.Sprintf(`set -e
for n in %[1]s %[2]s %[3]s; do ip -n $n link set lo up; done
# Chromium aborts its requests when an address is added, as a link-local one would be a moment later.
ip netns exec %[1]s sysctl -eqw net.ipv6.conf.default.disable_ipv6=1
ip link add c0 netns %[1]s type veth peer name n0 netns %[2]s
ip link add s0 netns %[3]s type veth peer name n1 netns %[2]s
ip -n %[1]s addr add %[4]s/24 dev c0; ip -n %[1]s link set c0 up
ip -n %[2]s addr add %[5]s/24 dev n0; ip -n %[2]s link set n0 up
ip -n %[2]s addr add %[6]s/24 dev n1; ip -n %[2]s link set n1 up
ip -n %[3]s addr add %[7]s/24 dev s0; ip -n %[3]s link set s0 up
ip -n %[1]s route add default via %[5]s
ip netns exec %[2]s nft -f - <<'RULES'
table ip nat {
  chain c_post { type nat hook postrouting priority srcnat; oifname "n1" %[8]s; }
}
table ip filt {
  chain c_fwd {
    type filter hook forward priority filter
    ct state invalid %[9]s
    ct state invalid drop
    iifname "n1" ct state new %[9]s
    iifname "n1" ct state new drop
  }
  chain c_inp {
    type filter hook input priority filter
    iifname "n1" ct state { new, invalid } %[9]s
    iifname "n1" ct state { new, invalid } drop
  }
}
RULES
ip netns exec %[2]s sysctl -qw net.ipv4.ip_forward=1 net.netfilter.nf_conntrack_tcp_loose=%[10]d \
  net.netfilter.nf_conntrack_tcp_timeout_established=%[11]d net.netfilter.nf_conntrack_tcp_timeout_unacknowledged=%[11]d \
  net.netfilter.nf_conntrack_tcp_timeout_max_retrans=%[11]d \
  net.netfilter.nf_conntrack_udp_timeout=%[11]d net.netfilter.nf_conntrack_udp_timeout_stream=%[11]d
`, n.client, n.box, n.server, natClient, natInside, natOutside, natServer, k.ports, k.unknown, k.loose, seconds)
	if out, err := command("sh", "-c", script); err != nil {
		t.Fatalf("create a %s NAT: %v: %s", kind, err, out)
	}
	return n
}

func command(name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	out, err := exec.CommandContext(ctx, name, args...).CombinedOutput()
	return string(bytes.TrimSpace(out)), err
}

// atServer runs f in the server's network. Sockets that f opens stay in it.
func (n *nat) atServer(t *testing.T, f func()) {
	t.Helper()
	inNamespace(t, n.server, f)
}

// inNamespace runs f in a network namespace.
func inNamespace(t *testing.T, space string, f func()) {
	t.Helper()
	enter := func(path string) (leave func()) {
		fd, err := unix.Open(path, unix.O_RDONLY|unix.O_CLOEXEC, 0)
		if err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		return func() {
			defer func() { _ = unix.Close(fd) }()
			if err := unix.Setns(fd, unix.CLONE_NEWNET); err != nil {
				t.Fatalf("enter %s: %v", path, err)
			}
		}
	}
	runtime.LockOSThread()
	back := enter("/proc/thread-self/ns/net")
	enter("/run/netns/" + space)()
	f()
	back()
	runtime.UnlockOSThread()
}

// timers returns the kernel's timers for the server's established connections.
func (n *nat) timers(t *testing.T) string {
	t.Helper()
	out, err := command("ip", "netns", "exec", n.server, "ss", "-tnoH", "state", "established")
	if err != nil {
		t.Fatalf("ss: %v: %s", err, out)
	}
	return strings.TrimSpace(out)
}
