package e2e

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// A network is the loopback interface of a network namespace that belongs to one seed. All processes have the same
// address, so each runs with a group id of its own, and the kernel marks a connection with the group that opened it.
// The test's clients and commands have no mark, and no fault touches their connections.
type network struct {
	cluster *rig.Cluster
	rules   []string // of the faults that are in force
}

// What happens to the packets of a link.
const (
	packetsDropped   = "drop"
	packetsRefused   = "tcp flags & rst == 0 reject with tcp reset" // the reset itself must pass
	packetsLossy     = "numgen random mod 100 < 5 drop"
	packetsVeryLossy = "numgen random mod 100 < 20 drop"
	packetsDelayed   = "meta mark set 1"
	packetsDistant   = "meta mark set 3"
	// Only copies of shards and long backlogs fill such packets, so heartbeats and new messages stay fast.
	largePacketsDelayed = "meta length > 8000 meta mark set 2"

	packetDelay      = 100 * time.Millisecond // in each direction
	largePacketDelay = 200 * time.Millisecond
	distantDelay     = 50 * time.Millisecond
	firstGroup       = 61000
)

// newConnections matches the first packet of a connection.
const newConnections = "tcp flags & (syn | ack) == syn"

// Strangers run on a spare machine. No fault touches the connections that they open.
const (
	spareHost  = "127.0.0.9"
	spareGroup = firstGroup - 1
)

func newNetwork(t *testing.T) *network {
	t.Helper()
	if all, err := net.Interfaces(); err != nil || slices.ContainsFunc(all, func(i net.Interface) bool { return i.Flags&net.FlagUp != 0 }) {
		t.Fatalf("a seed must run in a new network namespace; this one has %v (%v)", all, err)
	}
	runTool(t, "", "ip", "link", "set", "lo", "up")
	delayPackets(t, 1, packetDelay)
	delayPackets(t, 2, largePacketDelay)
	delayPackets(t, 3, distantDelay)
	n := &network{}
	n.apply(t)
	return n
}

func (n *network) group(p *rig.Process) int { return firstGroup + slices.Index(n.cluster.All(), p) }

// link returns the rules for all packets from one process to another, whichever of them opened the connection.
func (n *network) link(from, to *rig.Process, action string) []string {
	return slices.Concat(n.connections(from, to, "dport", action), n.connections(to, from, "sport", action))
}

// connections returns the rule for the connections that a client opens to a server: with "dport" for the client's packets,
// and with "sport" for the server's. Only core nodes are servers.
func (n *network) connections(client, server *rig.Process, direction, action string) []string {
	i := slices.Index(n.cluster.Cores, server)
	if i < 0 || client == server {
		return nil
	}
	return []string{fmt.Sprintf("ct mark & %#x == %d tcp %s %s %s", groupBits, n.group(client), direction, rig.Port(n.cluster.Addresses[i]), action)}
}

// calls returns the rules for the packets that some processes send on the connections that they open to others.
func (n *network) calls(clients, servers []*rig.Process, action string) (rules []string) {
	for _, client := range clients {
		for _, server := range servers {
			rules = append(rules, n.connections(client, server, "dport", action)...)
		}
	}
	return rules
}

// oneWay returns the rules for the packets from each of some processes to each of others.
func (n *network) oneWay(from, to []*rig.Process, action string) (rules []string) {
	for _, a := range from {
		for _, b := range to {
			rules = append(rules, n.link(a, b, action)...)
		}
	}
	return rules
}

func (n *network) bothWays(p *rig.Process, others []*rig.Process, action string) []string {
	return slices.Concat(n.oneWay([]*rig.Process{p}, others, action), n.oneWay(others, []*rig.Process{p}, action))
}

// impose puts rules in force until heal is called.
func (n *network) impose(t *testing.T, rules []string) (heal func()) {
	t.Helper()
	before := n.rules
	n.rules = slices.Concat(before, rules)
	n.apply(t)
	return func() { n.rules = before; n.apply(t) } // faults are healed in reverse order
}

func (n *network) healAll(t *testing.T) {
	t.Helper()
	n.rules = nil
	n.apply(t)
}

// apply replaces all rules in one step. Packets are dropped when they arrive, so their sender gets no error.
// The chains stay, because the kernel drops all delayed packets when one is deleted, even those of healthy links.
// Every SYN sets the mark: a connection that reuses a port may continue an old conntrack entry, and is then not "new".
func (n *network) apply(t *testing.T) {
	t.Helper()
	var marks []string
	for i := range 2*rig.CoreCount + rig.EdgeCount {
		marks = append(marks, fmt.Sprintf("%d : %[1]d", firstGroup+i))
	}
	runTool(t, fmt.Sprintf(`table ip faults
flush table ip faults
table ip faults {
  chain sent {
    type filter hook output priority 0
    tcp flags & (syn | ack) == syn ct mark set 0 ct mark set meta skgid map { %s }
  }
  chain arrived {
    type filter hook prerouting priority 0
    %s
  }
}
`, strings.Join(marks, ", "), strings.Join(n.rules, "\n    ")), "nft", "-f", "-")
}

// addSpareMachine makes the connections of spareGroup come from spareHost, because nodes remember their peers' IP addresses.
func (*network) addSpareMachine(t *testing.T) {
	t.Helper()
	runTool(t, fmt.Sprintf(`table ip spare
flush table ip spare
table ip spare {
  chain sent {
    type nat hook postrouting priority 100
    meta skgid %d snat to %s
  }
}
`, spareGroup, spareHost), "nft", "-f", "-")
}

func runTool(t *testing.T, input, name string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stdin = strings.NewReader(input)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s%s", name, strings.Join(args, " "), err, out, input)
	}
}

// delayPackets lets each packet with a mark wait in a queue of netfilter. Unlike netem, which many kernels of
// virtual machines lack, that needs no queueing discipline. The numbers are from linux/netfilter/nfnetlink_queue.h.
func delayPackets(t *testing.T, mark uint16, delay time.Duration) {
	t.Helper()
	const (
		packet, verdict, config = unix.NFNL_SUBSYS_QUEUE << 8, unix.NFNL_SUBSYS_QUEUE<<8 | 1, unix.NFNL_SUBSYS_QUEUE<<8 | 2
		attribute               = unix.NLMSG_HDRLEN + 4 // where the first one begins
	)
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_RAW|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_NETFILTER)
	if err == nil {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 8<<20)
	}
	if err != nil {
		t.Fatal(err)
	}
	queue := os.NewFile(uintptr(fd), "netfilter queue")
	request := func(kind, name uint16, value ...byte) error {
		b := make([]byte, attribute+4)
		binary.NativeEndian.PutUint32(b, uint32(len(b)+len(value)))
		binary.NativeEndian.PutUint16(b[4:], kind)
		binary.NativeEndian.PutUint16(b[6:], unix.NLM_F_REQUEST)
		binary.BigEndian.PutUint16(b[attribute-2:], mark) // the number of the queue
		binary.NativeEndian.PutUint16(b[attribute:], uint16(4+len(value)))
		binary.NativeEndian.PutUint16(b[attribute+2:], name)
		_, err := queue.Write(append(b, value...))
		return err
	}
	if err := request(config, 1, 1, 0, 0, 0); err != nil { // bind
		t.Fatal(err)
	}
	if err := request(config, 2, 0, 0, 0, 0, 1, 0, 0, 0); err != nil { // send only the ids of packets
		t.Fatal(err)
	}
	type delayedPacket struct {
		id  []byte
		due time.Time
	}
	waiting := make(chan delayedPacket, 1024) // the kernel's queue has as many
	var running sync.WaitGroup
	running.Go(func() {
		defer close(waiting)
		for b := make([]byte, 4096); ; {
			n, err := queue.Read(b)
			if err != nil {
				return
			}
			if n >= attribute+8 && binary.NativeEndian.Uint16(b[4:]) == packet {
				waiting <- delayedPacket{slices.Clone(b[attribute+4 : attribute+8]), time.Now().Add(delay)}
			}
		}
	})
	running.Go(func() {
		for p := range waiting {
			time.Sleep(time.Until(p.due))
			_ = request(verdict, 2, append([]byte{0, 0, 0, 1}, p.id...)...) // accept; fails only after Close
		}
	})
	t.Cleanup(func() { _ = queue.Close(); running.Wait() })
	runTool(t, "", "iptables", "-A", "INPUT", "-m", "mark", "--mark", fmt.Sprint(mark), "-j", "NFQUEUE", "--queue-num", fmt.Sprint(mark))
}
