package e2e

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These benchmarks measure what placements and splits cost. Each runs its scenario once, whatever b.N is.

var growthRooms = flag.Int("growth-rooms", 900_000, "rooms for BenchmarkGrowthNineNodes")

func BenchmarkGrowthNearHome(b *testing.B) {
	c := rig.StartCluster(b, rig.ClusterOptions{Regions: []string{"eu", "eu", "eu"}, NoEdges: true})
	c.AddEdge(b, "--region", "eu")
	rig.Launch(b, c.Edges...)
	report := func(what, endpoint, room string) {
		reportLatencies(b, what, timePublishes(b, c, endpoint, 20*time.Millisecond, []string{room}, func() { time.Sleep(15 * time.Second) })[room])
	}
	report("one-region", c.Endpoints[0], "lobby")

	for range 3 {
		c.JoinCore(b, "jp")
	}
	near := *c
	near.Addresses = c.Addresses[3:6]
	near.AddEdge(b, "--region", "jp")
	rig.Launch(b, near.Edges[1])
	eu, jp, o := near.Endpoints[0], near.Endpoints[2], c.CLI(b, 0)
	o.Run(b, "placement", "set", "default", "--survive", "zone", "--home", "eu")
	o.Run(b, "placement", "add", "tokyo", "--survive", "zone", "--home", "jp")
	c.SetPolicies(b, &rpc.Policy{Pattern: "jp-*", Placement: "tokyo", UserRate: 1000}, &rpc.Policy{Pattern: "*", UserRate: 1000})
	awaitLayout(b, c, time.Minute)
	for _, drill := range []*rpc.Drill{{Part: rpc.PartSlow, DelayMs: 150, ForMs: 40_000}, {Part: rpc.PartPartition, ForMs: 40_000}} {
		drill.Name, drill.Other = "jp", "eu"
		c.MustCall(b, "start a drill", func(ctx context.Context, op rpc.OperatorClient) error {
			res, err := op.StartDrill(ctx, &rpc.PutDrill{Drill: drill})
			return cmp.Or(err, res.Err())
		})
		time.Sleep(4 * time.Second)
		report(drill.Part+"-jp-from-jp", jp, "jp-1")
		if drill.Part == rpc.PartSlow {
			report("slow-jp-from-eu", eu, "jp-1")
		} else {
			report("partition-eu-from-eu", eu, "lobby")
		}
	}
}

func BenchmarkGrowthNineNodes(b *testing.B) {
	for _, nodes := range []int{3, 9} {
		b.Run(fmt.Sprint("nodes=", nodes), func(b *testing.B) {
			c := rig.StartCluster(b, rig.ClusterOptions{})
			for len(c.Cores) < nodes {
				c.JoinCore(b, "local")
			}
			if nodes > rig.CoreCount {
				c.CLI(b, 0).Run(b, "placement", "set", "default", "--survive", "zone", "--shards", "3", "--no-wait")
				awaitLayout(b, c, time.Minute)
			}
			var empty []nodeUsage
			for _, p := range c.Cores {
				empty = append(empty, usageOf(b, c, p))
			}
			fillInChunks(b, c, *growthRooms, 1)
			highest := map[string]float64{} // of any node
			for i, p := range c.Cores {
				f := usageOf(b, c, p)
				for unit, value := range map[string]float64{
					"disk-MB": f.disk / 1e6, "RssAnon-MB": f.memory / 1e6, "heap-MB": f.heap / 1e6,
					"apply-s": f.applying - empty[i].applying, "CPU-s": (f.cpu - empty[i].cpu).Seconds(),
				} {
					highest[unit] = max(highest[unit], value)
				}
			}
			for unit, value := range highest {
				b.ReportMetric(value, unit)
			}
		})
	}
}

func BenchmarkGrowthSplit(b *testing.B) {
	c := rig.StartCluster(b, rig.ClusterOptions{})
	o := c.CLI(b, 0)
	o.AwaitLevel(b, rpc.LevelPlacements)
	o.Run(b, "placement", "add", "other", "--survive", "zone")
	c.SetPolicies(b, &rpc.Policy{Pattern: "other", Placement: "other", UserRate: 1000}, &rpc.Policy{Pattern: "*", UserRate: 1000, UserBurst: 10_000})
	awaitLayout(b, c, time.Minute)
	fillInChunks(b, c, 100_000, 10)
	rooms := []string{"other", "room-1", "room-2", "room-3", "room-4", "room-5", "room-6", "room-7", "room-8", "room-9"}
	report := func(when string, f func()) {
		took := timePublishes(b, c, c.Endpoints[1], 2*time.Millisecond, rooms, f)
		var split []time.Duration
		for _, room := range rooms[1:] {
			split = append(split, took[room]...)
		}
		reportLatencies(b, when+"-same-shard", split)
		reportLatencies(b, when+"-other-shard", took["other"])
	}
	report("before", func() { time.Sleep(15 * time.Second) })
	report("during", func() {
		began := time.Now()
		o.Run(b, "placement", "split", "1", "--no-wait")
		awaitLayout(b, c, 5*time.Minute)
		b.ReportMetric(time.Since(began).Seconds(), "split-s")
		time.Sleep(3 * time.Second)
	})
}

func BenchmarkGrowthIdleShards(b *testing.B) {
	const added, measured = 32, 30 * time.Second
	c := rig.StartCluster(b, rig.ClusterOptions{})
	idle := func() (percent []float64) {
		fillInChunks(b, c, 400, 1) // the edge has a lane to every shard
		time.Sleep(5 * time.Second)
		var before []time.Duration
		for _, p := range c.Cores {
			before = append(before, usageOf(b, c, p).cpu)
		}
		time.Sleep(measured)
		for i, p := range c.Cores {
			percent = append(percent, 100*float64(usageOf(b, c, p).cpu-before[i])/float64(measured))
		}
		return percent
	}
	one := idle()
	c.CLI(b, 0).Run(b, "placement", "set", "default", "--shards", fmt.Sprint(1+added), "--no-wait")
	awaitLayout(b, c, 3*time.Minute)
	for i, many := range idle() {
		b.ReportMetric(one[i], c.Cores[i].Name+"-%CPU")
		b.ReportMetric((many-one[i])/added, c.Cores[i].Name+"-%CPU/shard")
	}
}

// timePublishes publishes to rooms in turn while f runs, each over a connection of its own. It returns how long that took.
func timePublishes(b *testing.B, c *rig.Cluster, endpoint string, interval time.Duration, rooms []string, f func()) map[string][]time.Duration {
	b.Helper()
	var conns []*client.Client
	for _, room := range rooms {
		conn, err := c.Dial(b.Context(), "in-"+room, endpoint)
		succeed(b, err)
		defer conn.Close()
		conns = append(conns, conn)
	}
	var mu sync.Mutex // guards took
	var publishing sync.WaitGroup
	took, sent := map[string][]time.Duration{}, 0
	every(interval, func() {
		room, conn := rooms[sent%len(rooms)], conns[sent%len(rooms)]
		sent++
		publishing.Go(func() {
			began := time.Now()
			if _, err := conn.Publish(b.Context(), room, client.Message{Text: "hello"}); err != nil {
				b.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			took[room] = append(took[room], time.Since(began))
		})
	}, f)
	publishing.Wait()
	return took
}

// A nodeUsage is what a core node has used so far, in bytes and seconds.
type nodeUsage struct {
	disk, memory, heap, applying float64
	cpu                          time.Duration
}

var (
	anonymousKB  = regexp.MustCompile(`RssAnon:\s+(\d+)`)
	heapBytes    = regexp.MustCompile(`# HeapAlloc = (\d+)`)
	applySeconds = regexp.MustCompile(`barrage_replica_apply_seconds_sum\S* (\S+)`)
)

func usageOf(b *testing.B, c *rig.Cluster, p *rig.Process) (f nodeUsage) {
	b.Helper()
	sum := func(pattern *regexp.Regexp, text string) (total float64) {
		for _, m := range pattern.FindAllStringSubmatch(text, -1) {
			n, err := strconv.ParseFloat(m[1], 64)
			succeed(b, err)
			total += n
		}
		return total
	}
	used, err := proc.Read([]int{p.PID()})
	succeed(b, err)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	succeed(b, err)
	metrics, err := rig.Fetch(b.Context(), "http://"+p.Ops+"/metrics")
	succeed(b, err)
	f.cpu, f.memory, f.applying = used.CPU, 1024*sum(anonymousKB, string(status)), sum(applySeconds, metrics)
	profile, err := rig.Fetch(b.Context(), "http://"+p.Ops+"/debug/pprof/heap?gc=1&debug=1")
	succeed(b, err)
	f.heap = sum(heapBytes, profile)
	_ = filepath.WalkDir(filepath.Join(c.Dir, p.Name), func(_ string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			if info, err := d.Info(); err == nil {
				f.disk += float64(info.Size())
			}
		}
		return nil // the store may have removed a file meanwhile
	})
	return f
}
