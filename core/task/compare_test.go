package task

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/core/replica"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestCompareFindsDifferingReplica(t *testing.T) {
	const (
		pending = '?' // has no checksum at the index yet
		older   = 'v' // runs another version
	)
	for others, want := range map[string]string{ // this node has the checksum a
		"":     "agrees",
		"aa":   "agrees",
		"ab":   "agrees",
		"a?":   "agrees",
		"bb":   "differs",
		"bbb?": "differs",
		"b":    "disputed",
		"bc":   "disputed",
		"b?":   "disputed so far",
		"??":   "unknown",
		"vv":   "agrees",
		"bv":   "disputed",
	} {
		self := &rpc.Node{Id: "self", Version: "2"}
		members := []*rpc.Node{self, {Id: "gone", Version: "2", Removed: true}}
		var statuses []*rpc.NodeStatus
		for i, c := range []byte(others) {
			node, sum := &rpc.Node{Id: fmt.Sprint(i), Version: "2"}, [32]byte{c}
			shard := &rpc.ShardStatus{Shard: 1, ChecksumIndex: 7, Checksum: sum[:]}
			switch c {
			case pending:
				shard.ChecksumIndex = 3
			case older:
				node.Version = "1"
			}
			members, statuses = append(members, node), append(statuses, &rpc.NodeStatus{Node: node, Shards: []*rpc.ShardStatus{shard}})
		}
		verdict, known, final := evaluate(self, members, statuses, 1, replica.Checksum{Index: 7, Sum: [32]byte{'a'}})
		got := map[replica.Verdict]string{replica.Agrees: "agrees", replica.Differs: "differs", replica.Disputed: "disputed"}[verdict]
		if !known {
			got = "unknown"
		} else if !final {
			got += " so far"
		}
		if got != want {
			t.Errorf("the others have %q: %s, want %s", others, got, want)
		}
	}
}
