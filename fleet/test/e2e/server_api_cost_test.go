package e2e

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
	"github.com/barrage-im/barrage/protocol/wire"
)

const (
	// publishers have a connection each, with one message or request outstanding.
	publishers = 64
	// perRequest is how many messages a batch has.
	perRequest = 100
)

// BenchmarkServerAPICost compares what a message costs the edge over WebSocket, over
// HTTP, and in batches over HTTP. The methods take turns, so that other load on the machine
// affects all of them.
func BenchmarkServerAPICost(b *testing.B) {
	const rounds, each = 3, 300
	g := startTarget(b)
	g.SetPolicies(b, &rpc.Policy{Pattern: "*", PublishRate: rpc.MaxPublishRate, PublishBurst: rpc.MaxPublishRate, UserRate: rpc.MaxPublishRate, UserBurst: rpc.MaxPublishRate})
	granted := serviceToken(b, g.Cluster)
	text := strings.Repeat("x", 100)
	single, batch := fmt.Sprintf(`{"text":%q}`, text), `{"messages":[`+strings.TrimSuffix(strings.Repeat(fmt.Sprintf(`{"room":"load","text":%q},`, text), perRequest), ",")+`]}`
	ways := []struct {
		name string
		open func(b *testing.B, i int) (publish func() error)
		n    int // calls of publish
		size int // messages of a call
	}{
		{"WebSocket", func(b *testing.B, i int) func() error { return g.overWebSocket(b, i, text) }, each, 1},
		{"HTTP", func(*testing.B, int) func() error { return g.overHTTP(b, granted, "/v1/rooms/load/messages", single) }, each, 1},
		{"batches", func(*testing.B, int) func() error { return g.overHTTP(b, granted, "/v1/messages", batch) }, each / 30, perRequest},
	}
	cost := make([]float64, len(ways))
	for range rounds {
		for at, way := range ways {
			calls := make([]func() error, publishers)
			for i := range calls {
				calls[i] = way.open(b, i)
			}
			before := g.edgeCPU(b)
			var running sync.WaitGroup
			for _, publish := range calls {
				running.Go(func() {
					for range way.n {
						if err := publish(); err != nil {
							b.Errorf("%s: %v", way.name, err)
							return
						}
					}
				})
			}
			running.Wait()
			took := float64((g.edgeCPU(b) - before).Microseconds()) / float64(publishers*way.n*way.size)
			cost[at] += took / rounds
		}
	}
	for at, way := range ways {
		b.ReportMetric(cost[at], way.name+"-CPU-µs/message")
	}
}

// BenchmarkServerAPIBroadcast measures how long a back end waits for the response, with
// three core nodes. Every second request creates its rooms.
func BenchmarkServerAPIBroadcast(b *testing.B) {
	const rooms, rounds = 1000, 20
	g := &target{Cluster: rig.StartCluster(b, rig.ClusterOptions{EdgeFlags: pinned}), api: rig.FreeAddress(b)}
	edge := g.Edges[0]
	edge.Stop(rig.Timeout)
	edge.Args = append(edge.Args, "--listen-api", g.api, "--limits-service-rate", "1000000", "--limits-service-burst", "1000000")
	rig.Launch(b, edge)
	g.CLI(b, 0).AwaitLevel(b, 2)
	granted := serviceToken(b, g.Cluster)
	var took [2][]time.Duration
	for round := range rounds {
		names := make([]string, rooms)
		for i := range names {
			names[i] = fmt.Sprintf(`"live:%d-%d"`, round, i)
		}
		broadcast := g.overHTTP(b, granted, "/v1/messages", fmt.Sprintf(`{"messages":[{"rooms":[%s],"text":%q}]}`, strings.Join(names, ","), strings.Repeat("x", 100)))
		for i := range took {
			begin := time.Now()
			if err := broadcast(); err != nil {
				b.Fatal(err)
			}
			took[i] = append(took[i], time.Since(begin).Round(time.Millisecond))
		}
	}
	reportLatencies(b, "new", took[0])
	reportLatencies(b, "existing", took[1])
}

// edgeCPU returns the CPU time of the second edge, which has the API.
func (g *target) edgeCPU(b *testing.B) time.Duration {
	b.Helper()
	used, err := proc.Read([]int{g.Edges[1].PID()})
	if err != nil {
		b.Skipf("no processor time to read: %v", err)
	}
	return used.CPU
}

func (g *target) overWebSocket(b *testing.B, i int, text string) func() error {
	b.Helper()
	conn, err := transport.Dial(b.Context(), g.Endpoints[2], transport.DialOptions{Encoding: protocol.JSON})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = conn.Close() })
	id := uint64(0)
	call := func(f *wire.ClientFrame) (*wire.ServerFrame, error) {
		id++
		f.Id = id
		if err := conn.WriteFrames(protocol.AppendClient(nil, protocol.JSON, f)); err != nil {
			return nil, err
		}
		for {
			frame, err := conn.ReadFrame()
			if err != nil {
				return nil, err
			}
			if f, err := protocol.DecodeServer(protocol.JSON, frame); err != nil || f.GetId() == id {
				return f, err
			}
		}
	}
	if f, err := call(connectFrame(b, g, fmt.Sprint("user-", i))); f.GetConnected() == nil {
		b.Fatal(f, err)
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
func (g *target) overHTTP(b *testing.B, token, path, body string) func() error {
	one := &http.Client{Transport: &http.Transport{MaxConnsPerHost: 1}}
	b.Cleanup(one.CloseIdleConnections)
	return func() error {
		r, err := http.NewRequestWithContext(b.Context(), http.MethodPost, "http://"+g.api+path, strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Authorization", "Bearer "+token)
		res, err := one.Do(r)
		if err != nil {
			return err
		}
		defer res.Body.Close()
		response, err := io.ReadAll(res.Body)
		if err == nil && (res.StatusCode != http.StatusOK || bytes.Contains(response, []byte(`"error"`))) {
			err = fmt.Errorf("%s: %.300s", res.Status, response)
		}
		return err
	}
}
