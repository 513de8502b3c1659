package e2e

import (
	"fmt"
	"os/exec"
	"regexp"
	"testing"
)

// All calls to a core node go to one port, and are encrypted. The network tells them apart as a middlebox would: a connection
// by the ALPN in its ClientHello, and a request on a Raft connection by the length of its TLS record.

// The bits of a connection's mark. The lower ones have the group that opened it.
const (
	groupBits = 0xffff
	raftBit   = 0x10000
	grpcBit   = 0x20000
)

// The lengths of TLS records, in bytes.
const (
	recordOverhead = 17 // the content type and the tag
	probeRecord    = recordOverhead + 8
	// heartbeatRecord is for the search's names and addresses. Every second heartbeat has this length, which no other
	// request has. The rest of the heartbeats wait behind it.
	heartbeatRecord = recordOverhead + 124
	// maxEmptyRecord is more than any request without entries has, and less than any request with one.
	maxEmptyRecord = heartbeatRecord + 40
)

// These match the packets of one kind of call.
var (
	raftConnections = fmt.Sprintf("ct mark & %#x != 0", raftBit)
	grpcConnections = fmt.Sprintf("ct mark & %#x != 0", grpcBit)

	raftProbes     = raftRecords("==", probeRecord)
	raftHeartbeats = raftRecords("==", heartbeatRecord)
	raftEntries    = raftRecords(">", maxEmptyRecord)
)

// raftRecords matches the packets that begin with a record of some length. A record of application data begins with the bytes
// 17 03 03, and two bytes of length. No packet of a client's handshake begins like that.
func raftRecords(operator string, length int) string {
	return fmt.Sprintf("%s @ih,0,24 0x170303 @ih,24,16 %s %d", raftConnections, operator, length)
}

// markProtocols sets raftBit or grpcBit in the marks of the connections that are opened from now on.
func (*network) markProtocols(t *testing.T) {
	t.Helper()
	for bit, hello := range map[int]string{
		raftBit: "barrage-raft/",
		grpcBit: "|00 10 00 05 00 03 02|h2", // the whole extension, because two bytes occur by chance
	} {
		runTool(t, "", "iptables", "-A", "OUTPUT", "-p", "tcp",
			"-m", "connmark", "--mark", fmt.Sprintf("0/%#x", raftBit|grpcBit),
			"-m", "string", "--algo", "bm", "--hex-string", hello,
			"-j", "CONNMARK", "--or-mark", fmt.Sprint(bit))
	}
}

var (
	anyCounter  = regexp.MustCompile(`counter packets \d`)
	usedCounter = regexp.MustCompile(`counter packets [1-9]`)
)

// checkCounters fails if rules have counters, and none of them has matched a packet. Otherwise, a change of the protocol
// could turn a fault into none, and its seeds would pass.
func (*network) checkCounters(t *testing.T) {
	t.Helper()
	rules, err := exec.CommandContext(t.Context(), "nft", "list", "table", "ip", "faults").CombinedOutput()
	succeed(t, commandError(string(rules), err))

	if anyCounter.Match(rules) && !usedCounter.Match(rules) {
		t.Errorf("BROKEN search: the fault has hit no packet, so the network no longer recognises this kind of call:\n%s", rules)
	}
}
