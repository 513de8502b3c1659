package peers

import (
	"log/slog"
	"testing"

	"github.com/barrage-im/barrage/core/shards"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A node that is closed while it joins goes on to its next seed. Nothing would close that connection.
func TestClosedPoolOpensNoConnection(t *testing.T) {
	t.Parallel()
	const seed = "127.0.0.1:7000" // gRPC neither dials nor uses the credentials before the first call
	pool := NewPool(shards.NewSet(&rpc.Node{Id: "n1"}), &pki.Credentials{}, nil, slog.New(slog.DiscardHandler))
	if _, err := pool.Conn(seed); err != nil {
		t.Fatal(err)
	}

	pool.Close()

	if conn, err := pool.Conn(seed); err == nil {
		_ = conn.Close()
		t.Error("the closed pool has opened a connection")
	}
}
