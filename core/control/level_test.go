package control_test

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func raiseLevel(level uint32) *rpc.ControlCommand {
	return &rpc.ControlCommand{Actor: "control", Op: &rpc.ControlCommand_RaiseLevel{RaiseLevel: &rpc.RaiseLevel{Level: level}}}
}

// levelNode returns a node that supports a level and has a decision.
func levelNode(id string, level uint32, d *rpc.LevelDecision) *rpc.Node {
	n := node(id)
	n.Level, n.Decision = level, d
	return n
}

func TestLevelRisesWhenEveryNodeUnderstandsIt(t *testing.T) {
	r := newReplica()
	steps := []struct {
		what  string
		put   *rpc.ControlCommand
		codes string
		level uint32
	}{
		{"one node runs the first release", putNode(node("n2")), "ok forbidden", 1},
		{"an operator pins the level", putNode(levelNode("n2", 2, &rpc.LevelDecision{Revision: 1, Hold: true, Level: 1})), "ok forbidden", 1},
		{"the node with the decision was removed", removeNode("n2"), "ok forbidden", 1},
		{"the operator releases the level", putNode(levelNode("n1", 2, &rpc.LevelDecision{Revision: 2, Level: 2})), "ok ok", 2},
		{"a node of the first release joins", putNode(node("n3")), "forbidden ok", 2},
	}
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", 2, nil)))
	for _, s := range steps {
		e := r.must(t, 1000, s.put, raiseLevel(2))
		if got := codes(e); got != s.codes || r.Level() != s.level || r.State().Level != s.level {
			t.Errorf("%s: %s, level %d; want %s, level %d", s.what, got, r.Level(), s.codes, s.level)
		}
	}
	loaded := control.New()
	if err := loaded.Load(&r.store); err != nil || !proto.Equal(loaded.State(), r.State()) {
		t.Errorf("loaded: %v, %v\nwant %v", err, loaded.State(), r.State())
	}
	if last := r.Audit(0, 0); last[len(last)-1].Action != "raise_level" {
		t.Errorf("the last audit record is %v", last[len(last)-1])
	}
}

func TestLevelThatIsNotUnderstoodStopsReplica(t *testing.T) {
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", rpc.Level+1, nil)))
	entry, err := control.AppendEntry(nil, 1000, removeNode("n1"), raiseLevel(rpc.Level+1))
	if err != nil {
		t.Fatal(err)
	}
	before := r.store.Clone()
	if _, err := r.applyEntry(entry); !errors.Is(err, machine.ErrNewer) || !before.Same(&r.store) {
		t.Errorf("Apply returned %v", err)
	}
	r.must(t, 1000, raiseLevel(2))
	var key []byte
	_ = r.store.Scan([]byte("level"), []byte("levem"), false, func(k, _ []byte) bool { key = bytes.Clone(k); return true })
	if !strings.Contains(string(key), "newer version") {
		t.Fatalf("the level is stored under %q, which does not say what to do with an older version", key)
	}
	for value, want := range map[uint64]error{uint64(rpc.Level) + 1: machine.ErrNewer, 2: nil} {
		r.store.Set(key, machine.EndValue(key, binary.AppendUvarint(machine.BeginValue(nil), value)))
		if err := control.New().Load(&r.store); !errors.Is(err, want) {
			t.Errorf("loading a state of level %d returned %v, want %v", value, err, want)
		}
	}
}

// Replicas of the first release do not know the node fields that were added with levels. They must store the same
// bytes.
func TestFirstReleaseStoresNodeAsThisVersionDoes(t *testing.T) {
	n := levelNode("n1", 2, &rpc.LevelDecision{Revision: 3, Hold: true, Level: 1, Actor: "ann", Reason: "a trial"})
	here, err := proto.MarshalOptions{Deterministic: true}.Marshal(n)
	if err != nil {
		t.Fatal(err)
	}
	there := dynamicpb.NewMessage(firstRelease(t, "Node"))
	if err := proto.Unmarshal(here, there); err != nil {
		t.Fatal(err)
	}
	if len(there.GetUnknown()) == 0 {
		t.Fatal("the old schema still has the new fields")
	}
	stored, err := proto.MarshalOptions{Deterministic: true}.Marshal(proto.Clone(there))
	if err != nil || !bytes.Equal(stored, here) {
		t.Errorf("the first release stores\n%x, %v\nthis version\n%x", stored, err, here)
	}
}

// firstRelease returns a message of control's schema without the fields that were added with levels.
func firstRelease(t *testing.T, name protoreflect.Name) protoreflect.MessageDescriptor {
	t.Helper()
	file := protodesc.ToFileDescriptorProto(rpc.File_protocol_rpc_control_proto)
	for _, m := range file.MessageType {
		if m.GetName() == string(name) {
			m.Field = slices.DeleteFunc(m.Field, func(f *descriptorpb.FieldDescriptorProto) bool {
				return f.GetName() == "level" || f.GetName() == "decision"
			})
		}
	}
	old, err := protodesc.NewFile(file, protoregistry.GlobalFiles)
	if err != nil {
		t.Fatal(err)
	}
	return old.Messages().ByName(name)
}

// beforeLevel2 returns a replica at level 1 whose level may be raised.
func beforeLevel2(t *testing.T) *replica {
	t.Helper()
	r := newReplica()
	r.must(t, 1000, initCluster(), putNode(levelNode("n1", 2, &rpc.LevelDecision{Revision: 1, Level: 2})))
	return r
}

// setPolicy replaces the policies by p, for all rooms. It returns the code.
func (r *replica) setPolicy(t *testing.T, p *rpc.Policy) string {
	t.Helper()
	p.Pattern = "*"
	return codes(r.must(t, 1000, putPolicies(r.State().GetPolicies().GetVersion(), p)))
}

// Replicas of the first release refuse these user IDs, so all replicas must refuse them at level 1.
func TestPoliciesNameNewKindsOfUsersFromLevel2(t *testing.T) {
	r := beforeLevel2(t)
	name := func(user string) string { return r.setPolicy(t, &rpc.Policy{Moderators: []string{user}}) }
	for _, user := range []string{"_ann", "-ann", "+49", "@ann:example.com", "o'neil", "/9j", "spiffe://example.org/bot", `CORP\ann`, "a#b", "a!b"} {
		if got := name(user); got != "bad_argument" {
			t.Errorf("level 1, %s: %s", user, got)
		}
	}
	r.must(t, 1000, raiseLevel(2))
	for _, user := range []string{"_ann", "o'neil", "spiffe://example.org/bot"} {
		if got := name(user); got != "ok" {
			t.Errorf("level 2, %s: %s", user, got)
		}
	}
}

// Replicas of the first release accept every value of a field that they do not know, so all replicas must accept it at
// level 1.
func TestAdmissionIsCheckedFromLevel2(t *testing.T) {
	r := beforeLevel2(t)
	set := func(value string) string { return r.setPolicy(t, &rpc.Policy{Admission: value}) }
	if got := set("maybe"); got != "ok" {
		t.Errorf("level 1: %s", got)
	}
	r.must(t, 1000, raiseLevel(2))
	for value, want := range map[string]string{"maybe": "bad_argument", "": "ok", "off": "ok", "open": "ok", "closed": "ok"} {
		if got := set(value); got != want {
			t.Errorf("level 2, %q: %s, want %s", value, got, want)
		}
	}
}

func TestDeliverRateIsCheckedFromLevel2(t *testing.T) {
	r := beforeLevel2(t)
	set := func(rate uint32, want string) {
		t.Helper()
		if got := r.setPolicy(t, &rpc.Policy{DeliverRate: rate}); got != want {
			t.Errorf("rate %d: %s, want %s", rate, got, want)
		}
	}
	set(7, "ok")
	r.must(t, 1000, raiseLevel(2))
	set(7, "bad_argument")
	set(20, "ok")
}

func TestFlushWindowIsCheckedFromLevel3(t *testing.T) {
	r := beforeLevel2(t)
	set := func(value, want string) {
		t.Helper()
		if got := r.setPolicy(t, &rpc.Policy{FlushWindow: value}); got != want {
			t.Errorf("%q: %s, want %s", value, got, want)
		}
	}
	r.must(t, 1000, raiseLevel(2))
	set("long", "ok")
	r.must(t, 1000, putNode(levelNode("n1", 3, &rpc.LevelDecision{Revision: 2, Level: 3})), raiseLevel(3))
	set("long", "bad_argument")
	set("short", "ok")
}

func TestLevelIsReadFirst(t *testing.T) {
	r := newReplica()
	for _, key := range [][]byte{[]byte("A new kind"), []byte(levelKey)} {
		r.store.Set(key, machine.EndValue(key, append(machine.BeginValue(nil), byte(rpc.Level+1))))
	}

	if err := control.New().Load(&r.store); !errors.Is(err, machine.ErrNewer) {
		t.Errorf("got %v, want %v", err, machine.ErrNewer)
	}
}
