package e2e

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

const (
	// Each part of the measurement publishes rateMessages, evenly in rateRooms of one shard.
	rateRooms, rateMessages = 64, 96_000
	// rateWindow is how many messages of a room may be without an acknowledgement.
	rateWindow    = 32
	receiverTakes = 20 * time.Millisecond
)

// TestFullWebhookRate prints how many events a second one shard delivers to a receiver that
// takes 20 ms, and what publishing costs while that receiver is down. It fails if an event is
// missing or out of order, not because of a figure.
func TestFullWebhookRate(t *testing.T) {
	need.Tier(t, need.Full)
	c := rig.StartCluster(t, rig.ClusterOptions{EdgeFlags: pinned})
	c.CLI(t, 0).AwaitLevel(t, rpc.LevelWebhooks)
	webhook, publish := webhookCommand(t, c), shardPublishers(t, c)
	r := &slowReceiver{heads: map[string]uint64{}}
	server := httptest.NewServer(r)
	defer server.Close()

	webhook("set", "shop", server.URL, "--events", "message.published")
	webhook("replay", "shop", "1s") // returns when the shard has the webhook
	publish("to warm up", rateRooms*rateWindow)
	total := rateRooms * rateWindow
	r.await(t, total)

	began := time.Now()
	publish("the receiver is up", rateMessages)
	total += rateMessages
	t.Logf("delivered while they are published: %.0f events/s", rateMessages/r.await(t, total).Sub(began).Seconds())

	r.down.Store(true)
	publish("the receiver is down", rateMessages)
	total += rateMessages
	r.down.Store(false)
	r.requests.Store(0)
	began = time.Now()
	webhook("test", "shop") // ends the wait
	t.Logf("delivered when the receiver is back: %.0f events/s, %d in a request",
		rateMessages/r.await(t, total).Sub(began).Seconds(), rateMessages/r.requests.Load())
	if skipped, lost := r.skipped.Load(), r.lost.Load(); skipped > 0 || lost > 0 {
		t.Fatalf("within the configured bytes: %d messages were skipped, with %d events.lost", skipped, lost)
	}

	r.down.Store(true)
	webhook("set", "shop", "--keep-bytes", "1MiB")
	publish("down, beyond the configured bytes", rateMessages)
	publish("one more in each room", rateRooms) // so that the newest one of each is kept
	total += rateMessages + rateRooms
	r.down.Store(false)
	webhook("test", "shop")
	r.await(t, total)
	t.Logf("with 1 MiB: %d messages were skipped, after %d events.lost", r.skipped.Load(), r.lost.Load())
	if r.skipped.Load() == 0 || r.unnamed.Load() > 0 {
		t.Errorf("want some skipped, each after events.lost of its queue; %d were without it", r.unnamed.Load())
	}

	webhook("remove", "shop")
	publish("without a webhook", rateMessages)
}

// webhookCommand starts a federation process, and returns "barrage webhook" for it.
func webhookCommand(t *testing.T, c *rig.Cluster) func(args ...string) {
	t.Helper()
	o, dir := c.CLI(t, 0), t.TempDir()
	key := filepath.Join(dir, "admin.pem")
	o.RunLocal(t, "token", "new-key", "--out", key)
	pass := tempfile.Write(t, "token", o.RunLocal(t, "token", "sign", "--key", key, "--user", "ada", "--admin", "admin"))
	_, api := rig.StartFederation(t, "federation", c.Addresses, c.FederationDir, filepath.Join(dir, "admin.pub.pem"),
		"--webhooks-secret", tempfile.Write(t, "secret", rand.Text()+rand.Text()), "--webhooks-loopback")
	return func(args ...string) {
		o.RunLocal(t, append(append([]string{"webhook"}, args...), "--api", "http://"+api, "--token-file", pass)...)
	}
}

// shardPublishers connects a client for each of rateRooms rooms of shard 1. It returns a
// function that publishes messages of 100 B, and prints what they have cost.
func shardPublishers(t *testing.T, c *rig.Cluster) func(what string, messages int) {
	t.Helper()
	var state *rpc.ControlState
	if err := c.Call(t.Context(), func(ctx context.Context, op rpc.OperatorClient) error {
		res, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		state = res.GetState()
		return err
	}); err != nil {
		t.Fatal(err)
	}
	clients := map[string]*client.Client{} // by room
	for i := 0; len(clients) < rateRooms; i++ {
		room := fmt.Sprint("live-", i)
		if shard, _ := rpc.ShardOf(state, room); shard != 1 {
			continue
		}
		conn, err := c.Dial(t.Context(), room, c.Endpoints[1])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		clients[room] = conn
	}
	coreCPU := func() time.Duration {
		used, err := proc.Read([]int{c.Cores[0].PID(), c.Cores[1].PID(), c.Cores[2].PID()})
		if err != nil {
			t.Skipf("no processor time to read: %v", err)
		}
		return used.CPU
	}
	message := client.Message{Text: strings.Repeat("x", 100)}
	return func(what string, messages int) {
		began, before := time.Now(), coreCPU()
		var running sync.WaitGroup
		for room, conn := range clients {
			var taken atomic.Int64
			for range rateWindow {
				running.Go(func() {
					for taken.Add(1) <= int64(messages/rateRooms) {
						if _, err := conn.Publish(t.Context(), room, message); err != nil {
							t.Errorf("%s: %v", what, err)
							return
						}
					}
				})
			}
		}
		running.Wait()
		if messages == rateMessages {
			t.Logf("%-34s %6.0f messages/s acknowledged, %4.1f CPU-µs of all core nodes a message",
				what+":", rateMessages/time.Since(began).Seconds(), float64((coreCPU()-before).Microseconds())/rateMessages)
		}
	}
}

// A slowReceiver responds after receiverTakes, and accounts for every message.
type slowReceiver struct {
	down             atomic.Bool
	requests         atomic.Uint64 // accepted by the receiver
	lost             atomic.Uint64 // events of type events.lost
	skipped, unnamed atomic.Uint64 // messages; of those, without events.lost in their queue

	mu    sync.Mutex            // guards the fields below
	heads map[string]uint64     // the newest seq, by room
	lossy [rpc.EventQueues]bool // the queue has had events.lost
	count uint64                // sum of heads
	last  time.Time             // when count last grew
}

func (r *slowReceiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	response := time.After(receiverTakes)
	var body struct {
		Data struct {
			Events []struct {
				ID, Type, Room string
				Seq            uint64
			}
		}
	}
	if r.down.Load() || json.NewDecoder(req.Body).Decode(&body) != nil {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	<-response
	r.requests.Add(1)
	var queue int
	if _, err := fmt.Sscanf(body.Data.Events[0].ID, "1-%d-", &queue); err != nil {
		return // a test event
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range body.Data.Events {
		if e.Type == rpc.EventLost {
			r.lost.Add(1)
			r.lossy[queue] = true
		}
		if head := r.heads[e.Room]; e.Seq > head {
			r.skipped.Add(e.Seq - head - 1)
			if !r.lossy[queue] {
				r.unnamed.Add(e.Seq - head - 1)
			}
			r.heads[e.Room], r.count, r.last = e.Seq, r.count+e.Seq-head, time.Now()
		}
	}
}

// await returns when the given number of messages has arrived.
func (r *slowReceiver) await(t *testing.T, messages int) (at time.Time) {
	t.Helper()
	await.Success(t, "all events arrive", func() error {
		r.mu.Lock()
		defer r.mu.Unlock()
		at = r.last
		if r.count != uint64(messages) {
			return fmt.Errorf("%d of %d", r.count, messages)
		}
		return nil
	})
	return at
}
