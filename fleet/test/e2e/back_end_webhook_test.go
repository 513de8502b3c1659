package e2e

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// hookName names the webhook, and its receiver in the history.
const hookName = "shop"

// A hookReader is two federation processes and the receiver of their webhook. The receiver is
// "barrage webhook listen", which verifies each request and prints its events before it responds.
type hookReader struct {
	offices  []*rig.Process
	receiver *rig.Process
	offset   int64             // how much of the receiver's output is recorded
	heads    map[string]uint64 // by room: the highest seq in it
}

func startHookReader(t *testing.T, c *rig.Cluster) *hookReader {
	t.Helper()
	h, o := &hookReader{heads: map[string]uint64{}}, c.CLI(t, 0)
	o.AwaitLevel(t, 2)
	secret := tempfile.Write(t, "webhooks.secret", hex.EncodeToString([]byte(rand.Text() + rand.Text())[:32]))
	var api string
	for _, name := range []string{"f1", "f2"} {
		var office *rig.Process
		office, api = rig.StartFederation(t, name, c.Addresses, c.FederationDir, c.PublicKeyFile, "--webhooks-secret", secret, "--webhooks-loopback")
		h.offices = append(h.offices, office)
	}
	pass, address := tempfile.Write(t, "token", o.RunLocal(t, "token", "sign", "--key", c.KeyFile, "--user", "olga", "--admin", "admin")), rig.FreeAddress(t)
	shown := o.RunLocal(t, "webhook", "set", hookName, "http://"+address+"/", "--events", "message.published,member.joined,member.left", "--api", "http://"+api, "--token-file", pass)
	h.receiver = rig.NewProcess(t, "receiver", o.Program, "", "webhook", "listen", "--json", "--listen", address, "--key", regexp.MustCompile(`whpk_\S+`).FindString(shown))
	h.receiver.Start(t)
	h.awaitShards(t, c)
	return h
}

// awaitShards publishes in a room of every shard until the receiver gets the event. A shard
// keeps events only after it has learned of the webhook.
func (h *hookReader) awaitShards(t *testing.T, c *rig.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	probes := map[uint32]string{}
	rig.Eventually(t, ctx, "find a room of every shard", func() error {
		return c.Call(ctx, func(ctx context.Context, op rpc.OperatorClient) error {
			status, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
			for i := range 1000 {
				room := fmt.Sprint("probe-", i)
				if shard, ok := rpc.ShardOf(status.GetState(), room); ok {
					probes[shard] = room
				}
			}
			return err
		})
	})
	conn, err := c.Dial(ctx, "prober", c.Endpoints...)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for _, room := range probes {
		rig.Eventually(t, ctx, "get a first event", func() error {
			if _, err := conn.Publish(ctx, room, client.Message{Text: "probe"}); err != nil || strings.Contains(h.receiver.Output(t), `"`+room+`"`) {
				return err
			}
			return fmt.Errorf("the receiver has not heard of %s", room)
		})
	}
}

// read records the whole lines that the receiver has printed since the last call.
func (h *hookReader) read(t *testing.T, l *rig.Load) {
	t.Helper()
	f, err := os.Open(h.receiver.LogFile)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	for lines := bufio.NewReader(io.NewSectionReader(f, h.offset, math.MaxInt32)); ; {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			return
		}
		h.offset += int64(len(line))
		// Other lines are the greeting, or a request or an event that a kill has truncated. Such an
		// event is sent again.
		if bytes.HasSuffix(line, []byte("}\n")) {
			h.record(t, l, line)
		}
	}
}

func (h *hookReader) record(t *testing.T, l *rig.Load, line []byte) {
	t.Helper()
	var e struct {
		ID, Type, Room, Epoch, User string
		Seq                         uint64
		Message                     struct{ Text string }
	}
	err := json.Unmarshal(line, &e)
	kind, requested := map[string]history.Kind{
		"message.published": history.Deliver, "member.joined": history.Joined, "member.left": history.Left, "events.lost": history.Lost,
	}[e.Type]
	numbers := strings.Split(e.ID, "-") // the shard and its queue come first
	if err != nil || !requested || len(numbers) < 4 {
		t.Fatalf("the receiver got %s (%v)", line, err)
	}
	if kind != history.Lost && !slices.Contains(l.Rooms, e.Room) {
		return
	}
	if kind == history.Deliver && h.heads[e.Room] == 0 && e.Seq != 1 { // the checker lets a reader begin anywhere
		t.Errorf("the receiver's first message of %s is %d", e.Room, e.Seq)
	}
	h.heads[e.Room] = max(h.heads[e.Room], e.Seq)
	l.History.Add(history.Event{
		Kind: kind, Client: hookName, EventID: e.ID, Queue: numbers[0] + "-" + numbers[1], Room: e.Room, Epoch: e.Epoch, Seq: e.Seq, User: e.User, ID: e.Message.Text,
	})
}

func (h *hookReader) reached(t *testing.T, l *rig.Load, room string, seq uint64) error {
	t.Helper()
	h.read(t, l)
	if h.heads[room] < seq {
		return fmt.Errorf("the receiver is at %d of %d in %s", h.heads[room], seq, room)
	}
	return nil
}
