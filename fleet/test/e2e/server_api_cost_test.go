package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/token"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// publishers have a connection each, with one message or request outstanding.
	publishers = 64
	// perRequest is how many messages a batch has.
	perRequest = 100
	// Limits for the edge's processor time per message over the server API, as a multiple of that
	// over WebSocket.
	maxSingleCost, maxBatchCost = 3, 1.3
	// maxBroadcast is the time limit for the answer to one message to 1,000 rooms.
	maxBroadcast = 300 * time.Millisecond
)

// TestFullTheCostOfTheServerAPI compares what a message costs the edge over WebSocket, over
// HTTP, and in batches over HTTP. The methods take turns, so that other load on the machine
// affects all of them.
func TestFullTheCostOfTheServerAPI(t *testing.T) {
	need.Tier(t, need.Full)
	const rounds, each = 3, 300
	g := startTarget(t)
	g.SetPolicies(t, &rpc.Policy{Pattern: "*", PublishRate: rpc.MaxPublishRate, PublishBurst: rpc.MaxPublishRate, UserRate: rpc.MaxPublishRate, UserBurst: rpc.MaxPublishRate})
	granted := serviceToken(t, g.Cluster)
	text := strings.Repeat("x", 100)
	single, batch := fmt.Sprintf(`{"text":%q}`, text), `{"messages":[`+strings.TrimSuffix(strings.Repeat(fmt.Sprintf(`{"room":"load","text":%q},`, text), perRequest), ",")+`]}`
	ways := []struct {
		name string
		open func(t *testing.T, i int) (publish func() error)
		n    int // calls of publish
		size int // messages of a call
	}{
		{"WebSocket", func(t *testing.T, i int) func() error { return g.overWebSocket(t, i, text) }, each, 1},
		{"HTTP", func(*testing.T, int) func() error { return g.overHTTP(t, granted, "/v1/rooms/load/messages", single) }, each, 1},
		{"batches", func(*testing.T, int) func() error { return g.overHTTP(t, granted, "/v1/messages", batch) }, each / 30, perRequest},
	}
	cost := make([]float64, len(ways))
	for range rounds {
		for at, way := range ways {
			calls := make([]func() error, publishers)
			for i := range calls {
				calls[i] = way.open(t, i)
			}
			before := g.edgeCPU(t)
			var running sync.WaitGroup
			for _, publish := range calls {
				running.Go(func() {
					for range way.n {
						if err := publish(); err != nil {
							t.Errorf("%s: %v", way.name, err)
							return
						}
					}
				})
			}
			running.Wait()
			took := float64((g.edgeCPU(t) - before).Microseconds()) / float64(publishers*way.n*way.size)
			t.Logf("%-9s %5.1f CPU-µs of the edge a message", way.name, took)
			cost[at] += took / rounds
		}
	}
	t.Logf("on average: WebSocket %.1f, HTTP %.1f (%.2f ×; the bar is %v ×), batches %.1f (%.2f ×; the bar is %v ×)",
		cost[0], cost[1], cost[1]/cost[0], maxSingleCost, cost[2], cost[2]/cost[0], maxBatchCost)
}

// TestFullOneMessageToAThousandRooms prints how long a back end waits for the answer, with
// three core nodes. Every second request creates its rooms.
func TestFullOneMessageToAThousandRooms(t *testing.T) {
	need.Tier(t, need.Full)
	const rooms, rounds = 1000, 20
	g := &target{Cluster: rig.StartCluster(t, rig.ClusterOptions{EdgeFlags: pinned}), api: rig.FreeAddress(t)}
	edge := g.Edges[0]
	edge.Stop(rig.Timeout)
	edge.Args = append(edge.Args, "--listen-api", g.api, "--limits-service-rate", "1000000", "--limits-service-burst", "1000000")
	rig.Launch(t, edge)
	g.CLI(t, 0).AwaitLevel(t, 2)
	granted := serviceToken(t, g.Cluster)
	var took [2][]time.Duration
	for round := range rounds {
		names := make([]string, rooms)
		for i := range names {
			names[i] = fmt.Sprintf(`"live:%d-%d"`, round, i)
		}
		broadcast := g.overHTTP(t, granted, "/v1/messages", fmt.Sprintf(`{"messages":[{"rooms":[%s],"text":%q}]}`, strings.Join(names, ","), strings.Repeat("x", 100)))
		for i := range took {
			begin := time.Now()
			if err := broadcast(); err != nil {
				t.Fatal(err)
			}
			took[i] = append(took[i], time.Since(begin).Round(time.Millisecond))
		}
	}
	for i, which := range []string{"new", "existing"} {
		slices.Sort(took[i])
		t.Logf("one message to %d %s rooms: median %v, slowest of %d %v; the bar is %v", rooms, which, took[i][rounds/2], rounds, took[i][rounds-1], maxBroadcast)
	}
}

// serviceToken lets a back end publish in every room.
func serviceToken(t *testing.T, c *rig.Cluster) string {
	t.Helper()
	return c.Sign(t, "shop", token.Claims{Rooms: []token.Grant{{Pattern: "*", Verbs: []string{token.Speak}}}})
}

// edgeCPU returns the processor time of the second edge, which has the API.
func (g *target) edgeCPU(t *testing.T) time.Duration {
	t.Helper()
	used, err := proc.Read([]int{g.Edges[1].PID()})
	if err != nil {
		t.Skipf("no processor time to read: %v", err)
	}
	return used.CPU
}

func (g *target) overWebSocket(t *testing.T, i int, text string) func() error {
	t.Helper()
	conn, err := transport.Dial(t.Context(), g.Endpoints[2], transport.DialOptions{Encoding: protocol.JSON})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	id := uint64(0)
	call := func(f *wire.ClientFrame) (*wire.ServerFrame, error) {
		id++
		f.Id = id
		if err := conn.WriteFrames(protocol.AppendClient(nil, protocol.JSON, f)); err != nil {
			return nil, err
		}
		for {
			b, err := conn.ReadFrame()
			if err != nil {
				return nil, err
			}
			if f, err := protocol.DecodeServer(protocol.JSON, b); err != nil || f.GetId() == id {
				return f, err
			}
		}
	}
	if f, err := call(connectFrame(t, g, fmt.Sprint("user-", i))); f.GetConnected() == nil {
		t.Fatal(f, err)
	}
	run := time.Now().UnixNano()
	return func() error {
		f, err := call(publishFrame("load", fmt.Sprint(run, ".", id), text))
		if err == nil && f.GetPublished() == nil {
			err = fmt.Errorf("refused: %v", f)
		}
		return err
	}
}

// overHTTP sends the same request again and again over one connection. Without a key, each
// message is a new one.
func (g *target) overHTTP(t *testing.T, token, path, body string) func() error {
	one := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	t.Cleanup(one.CloseIdleConnections)
	return func() error {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+g.api+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+token)
		res, err := one.Do(r)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		answer, err := io.ReadAll(res.Body)
		if err == nil && (res.StatusCode != http.StatusOK || bytes.Contains(answer, []byte(`"error"`))) {
			err = fmt.Errorf("%s: %.300s", res.Status, answer)
		}
		return err
	}
}
