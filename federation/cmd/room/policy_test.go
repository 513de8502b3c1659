package room_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator/operatortest"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/wire"
)

// keeper is a core node that stores policies as control does.
type keeper struct {
	rpc.UnimplementedOperatorServer
	table *rpc.Policies
	level uint32
}

func (k *keeper) ClusterStatus(context.Context, *rpc.StatusRequest) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{State: &rpc.ControlState{Level: k.level}}, nil
}

func (k *keeper) GetPolicies(context.Context, *rpc.StatusRequest) (*rpc.Policies, error) {
	return k.table, nil
}

func (k *keeper) SetPolicies(_ context.Context, req *rpc.PutPolicies) (*rpc.ControlResult, error) {
	if req.GetExpect() != k.table.GetVersion() {
		return &rpc.ControlResult{Code: uint32(protocol.EpochChanged), Message: "the policies are at another version"}, nil
	}
	if err := rpc.CheckPolicies(req.GetPolicies(), nil); err != nil {
		return &rpc.ControlResult{Code: uint32(protocol.BadArgument), Message: err.Error()}, nil
	}
	k.table = &rpc.Policies{Version: k.table.GetVersion() + 1, Policies: req.GetPolicies()}
	return &rpc.ControlResult{Version: k.table.GetVersion()}, nil
}

func TestPoliciesAreSetAndShownAsTheSameFile(t *testing.T) {
	k := &keeper{table: &rpc.Policies{Version: 4}, level: rpc.LevelSettings}
	flags := operatortest.Serve(t, k)
	out, err := run(t, flags, "policy", "set", tempfile.Write(t, "policies.yaml", `
policies:
  - pattern: "live:*"
    retain_messages: 5000
    retain_bytes: 8MiB
    retain_age_ms: 3600000
    roster_limit: 100
    message_bytes: 512
    publish_rate: 50
    publish_burst: 60
    user_rate: 1
    user_burst: 2
    slow_mode_ms: 3000
    idle_ms: 60000
    presence_events: true
    verbs: [join, history]
    owners: [ann]
    moderators: [bob, "c:d"]
    role: muted
    filter: report
    filter_severity: 2
    hook: closed
    reserved_kinds: [paid]
    retract_own: true
    spam:
      - {rule: links, allow: [example.com], action: hold}
      - {rule: hits, limit: 3, window_ms: 60000, mute_ms: 5000}
    raid: [{rule: crowd}, {rule: emoji, limit: 0}]
  - pattern: "it's"
`))
	if err != nil || !strings.Contains(out, "2 policies") || !strings.Contains(out, "version 5") {
		t.Fatalf("%v: %s", err, out)
	}
	want := &rpc.Policy{
		Pattern: "live:*", RetainMessages: 5000, RetainBytes: 8 << 20, RetainAgeMs: 3600000, RosterLimit: 100, MessageBytes: 512,
		PublishRate: 50, PublishBurst: 60, UserRate: 1, UserBurst: 2, SlowModeMs: 3000, IdleMs: 60000,
		PresenceEvents: true, Verbs: []string{"join", "history"}, Owners: []string{"ann"}, Moderators: []string{"bob", "c:d"},
		Role: "muted", Filter: "report", FilterSeverity: 2, Hook: "closed",
		ReservedKinds: []string{"paid"}, RetractOwn: true, Raid: []*wire.SpamRule{{Rule: "crowd"}, {Rule: "emoji", Limit: new(uint32(0))}},
		Spam: []*wire.SpamRule{{Rule: "links", Allow: []string{"example.com"}, Action: "hold"}, {Rule: "hits", Limit: new(uint32(3)), WindowMs: 60000, MuteMs: 5000}},
	}
	set := k.table
	if !proto.Equal(set.GetPolicies()[0], want) || set.GetPolicies()[1].GetPattern() != "it's" {
		t.Fatalf("set %v", set)
	}
	shown, err := run(t, flags, "policy", "show")
	if err != nil {
		t.Fatal(err)
	}
	if out, err := run(t, flags, "policy", "set", tempfile.Write(t, "policies.yaml", shown)); err != nil {
		t.Fatalf("what was shown cannot be set: %v: %s\n%s", err, out, shown)
	}
	set = &rpc.Policies{Version: 6, Policies: set.GetPolicies()}
	if !proto.Equal(k.table, set) {
		t.Errorf("through show and set: %v, want %v", k.table, set)
	}
}

func TestPoliciesThatTheLevelWouldIgnoreAreRefused(t *testing.T) {
	k := &keeper{table: &rpc.Policies{}, level: 2}
	flags := operatortest.Serve(t, k)
	for _, field := range []string{"reserved_kinds: [paid]", "retract_own: true", "spam: [{rule: links}]", "raid: [{rule: links}]"} {
		name, _, _ := strings.Cut(field, ":")
		_, err := run(t, flags, "policy", "set", tempfile.Write(t, "policies.yaml", "policies:\n  - pattern: x\n    "+field))
		if err == nil || !strings.Contains(err.Error(), name+" needs level 3 of the cluster, which uses level 2") || k.table.GetVersion() != 0 {
			t.Errorf("%s: got %v, version %d", field, err, k.table.GetVersion())
		}
	}
}

func TestSettingPoliciesPrintsJSON(t *testing.T) {
	out, err := run(t, operatortest.Serve(t, &keeper{}), "policy", "set", tempfile.Write(t, "policies.yaml", "policies: []\n"), "-o", "json")
	if err != nil || strings.Join(strings.Fields(out), "") != `{"count":0,"version":1}` {
		t.Errorf("%v: %s", err, out)
	}
}

func TestPolicySetDetectsConcurrentChange(t *testing.T) {
	k := &keeper{table: &rpc.Policies{Version: 4}}
	_, err := run(t, operatortest.Serve(t, k), "policy", "set", tempfile.Write(t, "policies.yaml", "version: 3\npolicies: []\n"))
	if err == nil || !strings.Contains(err.Error(), "another user") || k.table.GetVersion() != 4 {
		t.Errorf("got %v, version %d", err, k.table.GetVersion())
	}
}

func TestPolicyVersionZeroIsAcceptedOnce(t *testing.T) {
	k := &keeper{table: &rpc.Policies{}}
	flags := operatortest.Serve(t, k)
	shown, err := run(t, flags, "policy", "show")
	if err != nil || !strings.Contains(shown, "version: 0\n") {
		t.Fatalf("%v: %s", err, shown)
	}
	if out, err := run(t, flags, "policy", "set", tempfile.Write(t, "policies.yaml", shown)); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	_, err = run(t, flags, "policy", "set", tempfile.Write(t, "policies.yaml", shown))
	if err == nil || !strings.Contains(err.Error(), "another user") || k.table.GetVersion() != 1 {
		t.Errorf("got %v, version %d", err, k.table.GetVersion())
	}
}

func TestPolicySetAcceptsEmptyList(t *testing.T) {
	k := &keeper{table: &rpc.Policies{Version: 3, Policies: []*rpc.Policy{{Pattern: "*"}}}}
	if out, err := run(t, operatortest.Serve(t, k), "policy", "set", tempfile.Write(t, "policies.yaml", "policies: []\n")); err != nil || len(k.table.GetPolicies()) != 0 {
		t.Errorf("%v: %s", err, out)
	}
}

func TestBadPolicyFiles(t *testing.T) {
	k := &keeper{table: &rpc.Policies{}}
	flags := operatortest.Serve(t, k)
	for text, want := range map[string]string{
		"policies:\n  - patern: x\n":                     ":2: policies[0].patern: unknown key; did you mean pattern?",
		"policies:\n  - pattern: x\n    user_rate: many": ":3: policies[0].user_rate",
		"policies:\n  - pattern: x\n    verbs: [fly]":    `verb "fly"`,
		"":             "To remove all of them, write: policies: []",
		"# nothing\n":  "To remove all of them, write: policies: []",
		"version: 1\n": "To remove all of them, write: policies: []",
		"policies:\n  - spam: [{rule: links, alow: [a.b]}]": "spam[0].alow: unknown key; did you mean allow?",
		"policies:\n  - user_rate: 5\n":                     "pattern must not be empty",
		"policies:\n  - pattern: x\n    role: king":         "role \"king\": use one of [member muted]",
	} {
		_, err := run(t, flags, "policy", "set", tempfile.Write(t, "policies.yaml", text))
		if _, ok := errors.AsType[*ops.UsageError](err); !ok || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
	for _, args := range [][]string{{"policy", "set"}, {"policy", "drop"}, {"policy", "show", "x"}} {
		_, err := run(t, flags, args...)
		if _, ok := errors.AsType[*ops.UsageError](err); !ok {
			t.Errorf("%q: got %v, want a usage error", args, err)
		}
	}
	if _, err := run(t, flags, "policy", "set", filepath.Join(t.TempDir(), "none.yaml")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v", err)
	}
	if k.table.GetVersion() != 0 {
		t.Error("a bad file changed the policies")
	}
}

func TestApplyKeepsOtherPolicies(t *testing.T) {
	k := &keeper{table: &rpc.Policies{Version: 4, Policies: []*rpc.Policy{{Pattern: "video:*"}}}}

	out, err := run(t, operatortest.Serve(t, k), "policy", "apply", tempfile.Write(t, "policies.yaml", "policies: [{pattern: 'live:*'}]"))
	if err != nil {
		t.Fatal(err)
	}

	if want := "2 policies are in force, version 5"; !strings.Contains(out, want) {
		t.Errorf("got %q, want %q", out, want)
	}
}
