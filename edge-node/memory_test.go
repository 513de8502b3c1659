package edgenode

import (
	"crypto/tls"
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/transport"
)

func TestMemoryBudgetWithoutUnitIsRejected(t *testing.T) {
	cfg := Default()
	cfg.MemoryBudget = 2000
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "with a unit") {
		t.Errorf("Validate() = %v", err)
	}
}

func TestPoolsFitMemoryBudget(t *testing.T) {
	cfg := Config{MemoryBudget: 96 << 20}
	cfg.fitPools(slog.New(slog.DiscardHandler))
	if cfg.Tails.TotalTailBytes != 32<<20 || cfg.Limits.TrackCache != 6<<20 {
		t.Errorf("tails %d, track cache %d", cfg.Tails.TotalTailBytes, cfg.Limits.TrackCache)
	}
}

func TestMemoryPressureShedsAndRecovers(t *testing.T) {
	need.Tier(t, need.Slow)
	const budget = 512 << 20
	e := startEdge(t, startCore(t), func(c *Config) { c.MemoryBudget = budget })
	open := func() *peer { return dialURL(t, e.Endpoints()[0], transport.DialOptions{}) }
	ann := open()
	ann.call(connect("anonymous:ann"))
	ballast := make([]byte, budget)
	runtime.GC()
	ann.closedWith(protocol.CloseOverloaded)
	if open().closedWith(protocol.CloseOverloaded).GetReconnect() == nil {
		t.Error("a new client got no reconnect hint")
	}
	runtime.KeepAlive(ballast)
	await.True(t, "the pressure ends", func() bool { return e.overload.MemoryPressure() == overload.Normal })
	if f := open().call(connect("anonymous:ann")); f.GetConnected() == nil {
		t.Errorf("after the pressure: %v", f)
	}
}

func TestFullEdgeLimitsHandshakes(t *testing.T) {
	need.Tier(t, need.Slow)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	e := startEdge(t, startCore(t), func(c *Config) {
		c.Listen = Listen{HTTPS: "127.0.0.1:0", TCPS: "127.0.0.1:0", QUIC: "127.0.0.1:0", Cert: cert, Key: key}
		c.Limits.MaxConnections = 1
	})
	o := transport.DialOptions{TLS: &tls.Config{RootCAs: roots}}
	dialURL(t, e.Endpoints()[0], o).call(connect("anonymous:ann"))
	dialURL(t, e.Endpoints()[0], o).closedWith(protocol.CloseEdgeFull)
	for _, url := range e.Endpoints() {
		began := time.Now()
		for n := 1; ; n++ {
			c, err := transport.Dial(t.Context(), url, o)
			if err != nil {
				break
			}
			go c.Close() // over QUIC it waits
			if elapsed := time.Since(began); float64(n) > 201+50*elapsed.Seconds() {
				t.Fatalf("%s: %d handshakes in %s", url, n, elapsed)
			} else if elapsed > 5*time.Second {
				break // a slow machine stays below the limit
			}
		}
	}
}
