package claim

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestSuccessorIsALaterRunningMemberOfTheSameName(t *testing.T) {
	state := &rpc.ControlState{Nodes: []*rpc.Node{{Id: "a"}, {Id: "a.10"}, {Id: "a.11", Removed: true}, {Id: "a.9"}, {Id: "b.10"}}}

	for name, c := range map[string]struct{ id, running, want string }{
		"the first ID":    {"a", "a.9", "a.9"},
		"a longer number": {"a.9", "a.10", "a.10"},
		"an earlier ID":   {"a.10", "a.9", ""},
		"a clone":         {"a.9", "a.9", ""},
		"another name":    {"a.9", "b.10", ""},
		"a removed ID":    {"a.10", "a.11", ""},
		"a newcomer":      {"a.2", "a.9", ""},
	} {
		running := []*rpc.NodeStatus{{Node: &rpc.Node{Id: c.running}}}

		if got := Successor(c.id, state, running); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
