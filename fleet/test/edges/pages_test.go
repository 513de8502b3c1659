package edges_test

import (
	"fmt"
	"testing"

	edgenode "github.com/barrage-im/barrage/edge-node"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// A crowd arrives at a distant edge that has nothing but the recent messages. Each viewer reads what the JavaScript SDK
// reads for a video that is behind, and reads it again after a purge.
func TestCrowdFarFromCoreSharesItsPages(t *testing.T) {
	t.Parallel()
	const viewers, stored = 300, 600
	c := startCluster(t, 1)
	c.setPolicies(&rpc.Policy{Pattern: "*", RosterLimit: 1})
	writer := c.startLight(0, 0).connected()
	for i := range stored {
		writer.publish("live", fmt.Sprint("writer-", i%100), i)
	}
	writer.pending.Wait()

	e := c.startEdge(far, func(cfg *edgenode.Config) { cfg.Tails.TailMessages = 100 })
	var crowd []*user
	for i := range viewers {
		crowd = append(crowd, e.connect(fmt.Sprint("viewer-", i)))
		crowd[i].sendJoin(&wire.Join{Room: "live", Recent: 50})
	}
	var newestMS int64
	for _, viewer := range crowd {
		newestMS = viewer.reply().GetJoined().GetMessages()[0].GetTimeMs()
	}

	readPages := func() {
		for _, request := range []*wire.History{
			{Room: "live", From: 550, Limit: 50, Reverse: true},
			{Room: "live", From: 500, Limit: 200, Reverse: true},
			{Room: "live", TimeMs: uint64(newestMS), Earlier: 50, Limit: 60},
		} {
			for _, viewer := range crowd {
				viewer.send(&wire.ClientFrame{Command: &wire.ClientFrame_History{History: request}})
			}
			for _, viewer := range crowd {
				if reply := viewer.reply(); len(reply.GetMessages().GetMessages()) != int(request.GetLimit()) {
					t.Fatalf("%v: got %d messages, error %v", request, len(reply.GetMessages().GetMessages()), reply.GetError())
				}
			}
		}
	}
	_, bytes := e.cost(func() {
		readPages()
		writer.moderate(&rpc.Moderate{Room: "live", Action: protocol.Purge, User: "writer-7"})
		writer.pending.Wait()
		readPages()
	})

	// The pages have 180,000 messages of about 40 bytes.
	t.Logf("%d shared reads, %d bytes", e.metric("history_reads_total"), bytes)
	if limit := 10 * stored * 40; bytes > limit {
		t.Errorf("the pages cost %d bytes between core and the edge, want at most %d", bytes, limit)
	}
}
