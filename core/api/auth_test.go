package api

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"

	"google.golang.org/grpc"
)

func TestEveryMethodHasItsRoles(t *testing.T) { // B71
	for _, d := range []grpc.ServiceDesc{rpc.Core_ServiceDesc, rpc.Peer_ServiceDesc, rpc.Operator_ServiceDesc} {
		for _, m := range d.Methods {
			if method := "/" + d.ServiceName + "/" + m.MethodName; len(allowed[method]) == 0 {
				t.Errorf("no role may call %s", method)
			}
		}
	}
	for m, roles := range allowed {
		if slices.Contains(roles, pki.Edge) && !strings.HasPrefix(m, "/barrage.rpc.v1.Core/") {
			t.Errorf("an edge may call %s", m)
		}
	}
}

func TestCallsAreDeniedByDefaultAndWhenTooLate(t *testing.T) { // B61, B71
	s := &Server{metrics: testMetrics(t), log: slog.New(slog.DiscardHandler), state: newState()}
	edge := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: authInfo{id: pki.Identity{Cluster: "c", Role: pki.Edge, Name: "e"}}})
	late, cancel := context.WithDeadline(edge, time.Now().Add(-time.Second))
	defer cancel()
	for name, c := range map[string]struct {
		ctx    context.Context //nolint:containedctx // it is the case
		method string
		want   codes.Code
	}{
		"allowed":         {edge, rpc.Core_Head_FullMethodName, codes.OK},
		"other role":      {edge, rpc.Operator_SetPolicies_FullMethodName, codes.PermissionDenied},
		"unknown method":  {edge, "/barrage.rpc.v1.Core/New", codes.PermissionDenied},
		"no identity":     {t.Context(), rpc.Core_Head_FullMethodName, codes.Unauthenticated},
		"deadline passed": {late, rpc.Core_Head_FullMethodName, codes.DeadlineExceeded},
	} {
		if got := status.Code(s.authorise(c.ctx, c.method)); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// A caller's name is used only if the caller's role may give one, and the audit log always shows that role too.
func TestTheAuditLogNamesThePerson(t *testing.T) {
	for _, c := range []struct {
		role        pki.Role
		named, want string
		seen        string // by members of the room
	}{
		{pki.Core, "spiffe://barrage/c/operator/ann", "spiffe://barrage/c/operator/ann", "ann"},
		{pki.Core, "spiffe://barrage/c/federation/y/CORP/bob", "spiffe://barrage/c/federation/y/CORP/bob", "CORP/bob"},
		{pki.Federation, "ann", "spiffe://barrage/c/federation/x/ann", "ann"},
		{pki.Federation, "not/ann", "spiffe://barrage/c/federation/x/not/ann", "not/ann"},
		{pki.Federation, "", "spiffe://barrage/c/federation/x", "x"},
		{pki.Federation, "spiffe://barrage/c/operator/ann", "spiffe://barrage/c/federation/x", "x"},
		{pki.Operator, "bob", "spiffe://barrage/c/operator/x", "x"},
		{pki.Edge, "bob", "spiffe://barrage/c/edge/x", "x"},
	} {
		ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: authInfo{id: pki.Identity{Cluster: "c", Role: c.role, Name: "x"}}})
		if c.named != "" {
			ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(metaActor, c.named))
		}
		if got := actor(ctx); got != c.want {
			t.Errorf("a %s that names %q: %s, want %s", c.role, c.named, got, c.want)
		}
		if got := actorName(ctx); got != c.seen {
			t.Errorf("a %s that names %q is shown as %s, want %s", c.role, c.named, got, c.seen)
		}
	}
}

func TestNodesAreOnlyDroppedWhileAMajorityRemains(t *testing.T) {
	status := func(id string, applied uint64, voters ...string) *rpc.NodeStatus {
		return &rpc.NodeStatus{Node: &rpc.Node{Id: id}, Shards: []*rpc.ShardStatus{{Shard: 1, AppliedIndex: applied, Voters: voters}}}
	}
	for _, c := range []struct {
		answered []*rpc.NodeStatus
		drop     string
		safe     bool
	}{
		{[]*rpc.NodeStatus{status("a", 1, "a", "b", "c"), status("b", 1, "a", "b", "c"), status("c", 1, "a", "b", "c")}, "a", true},
		{[]*rpc.NodeStatus{status("a", 1, "a", "b", "c"), status("b", 1, "a", "b", "c")}, "c", true},
		{[]*rpc.NodeStatus{status("a", 1, "a", "b", "c"), status("b", 1, "a", "b", "c")}, "a", false},
		{[]*rpc.NodeStatus{status("a", 1, "a")}, "a", false},
		{[]*rpc.NodeStatus{status("a", 9, "a", "b"), status("b", 1, "a", "b", "c")}, "a", true}, // b has not received the change yet
	} {
		if err := safeToDrop(c.answered, c.drop); (err == nil) != c.safe {
			t.Errorf("drop %s of %v: %v", c.drop, c.answered, err)
		}
	}
}

func TestIdsAreNeverUsedAgain(t *testing.T) {
	state := &rpc.ControlState{Nodes: []*rpc.Node{{Id: "core-1", Removed: true}, {Id: "core-1.2"}}}
	if got := NextID(state, "core-0") + " " + NextID(state, "core-1"); got != "core-0 core-1.3" {
		t.Fatal(got)
	}
	for id, want := range map[string]string{"core-1": "core-1", "core-1.2": "core-1", "core.eu": "core.eu", "core.": "core.", ".2": ".2"} {
		if got := BaseName(id); got != want {
			t.Errorf("%s: %s, want %s", id, got, want)
		}
	}
}
