package upstream

import (
	"log/slog"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/edge-node/coretest"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestLinkDoesNotWaitForAClient(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	core := coretest.New()
	core.Beat(time.Second)
	if err := core.Start(); err != nil {
		t.Fatal(err)
	}
	defer core.Stop()
	c, err := Start(Config{Nodes: []string{core.Address()}, Edge: "e1"}, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	await.True(t, "the edge connects", c.Connected)

	blocked := make(outcome) // nobody takes its responses until the test ends
	for i, key := range []string{"a", "b"} {
		if err := c.Publish(Publish{Room: "r", Owner: blocked}, &Message{User: "ann", Key: []byte(key), Text: []byte(key)}); err != nil {
			t.Fatal(err)
		}
		defer func() { <-blocked }()
		await.True(t, "core gets the publish", func() bool { return core.Publishes() > i })
	}
	l, end := c.link.Load(), time.Now().Add(silenceLimit+time.Second)
	await.True(t, "the link reads beats, and the timers run", func() bool {
		return l.silence(end) < 0 && c.processPauses.lastAlive.Load() > steady.Nano(end)
	})
	if problem := c.Service().Problem; problem != nil || testutil.ToFloat64(c.met.unhealthy) != 0 {
		t.Errorf("the edge blames core: %v", problem)
	}
}
