package cluster

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestStreamsShareConnections: a connection is opened when the others are full, and closed
// with its last stream. None of them is used here, so nothing is dialled.
func TestStreamsShareConnections(t *testing.T) {
	ca, err := pki.NewCA("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	certificate, err := ca.Issue(pki.Federation, "x", nil, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	secure, err := certificate.Credentials()
	if err != nil {
		t.Fatal(err)
	}
	l := &Leaders{secure: secure, pin: &clusterid.Pin{}, conns: map[string][]*leaderConn{}}
	const address = "core:7000"
	var used []*leaderConn
	for range maxStreams + 1 {
		c, err := l.acquire(address)
		if err != nil {
			t.Fatal(err)
		}
		used = append(used, c)
	}
	if n := len(l.conns[address]); n != 2 {
		t.Errorf("%d connections for %d streams", n, len(used))
	}
	l.release(address, used[maxStreams])
	if n := len(l.conns[address]); n != 1 {
		t.Errorf("%d connections for %d streams", n, maxStreams)
	}
	for _, c := range used[:maxStreams] {
		l.release(address, c)
	}
	if len(l.conns) != 0 {
		t.Errorf("%d addresses are left", len(l.conns))
	}
}

func TestLeadersFindShardLeader(t *testing.T) {
	status := Status{Err: errNotAskedYet}
	l := &Leaders{latest: func() Status { return status }, addressOf: new(Nodes).address}
	if _, err := l.address(1); err == nil {
		t.Error("a leader was found before the first look")
	}
	status = Status{
		State: &rpc.ControlState{Nodes: []*rpc.Node{{Id: "a", Address: "a:1"}, {Id: "b", Address: "b:1"}}},
		View:  &region.View{Shards: []region.Shard{{Shard: 1, Leader: "b"}, {Shard: 2}}},
	}
	if at, err := l.address(1); err != nil || at != "b:1" {
		t.Errorf("%q %v", at, err)
	}
	if _, err := l.address(2); err == nil || !strings.Contains(err.Error(), "shard 2 has no leader") {
		t.Errorf("%v", err)
	}
}
