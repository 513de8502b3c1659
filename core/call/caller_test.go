package call

import (
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A caller's name is used only if the caller's role may give one, and the audit log always shows that role too.
func TestAuditLogNamesPerson(t *testing.T) {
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
		ctx := peer.NewContext(t.Context(), &peer.Peer{AuthInfo: AuthInfo{ID: pki.Identity{Cluster: "c", Role: c.role, Name: "x"}}})
		if c.named != "" {
			ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(rpc.MetaActor, c.named))
		}
		if got := Actor(ctx); got != c.want {
			t.Errorf("a %s that names %q: %s, want %s", c.role, c.named, got, c.want)
		}
		if got := ActorName(ctx); got != c.seen {
			t.Errorf("a %s that names %q is shown as %s, want %s", c.role, c.named, got, c.seen)
		}
	}
}
