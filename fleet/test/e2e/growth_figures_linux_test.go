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
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// These tests print what placements and splits cost. They fail if a publish does, not because of a figure.

var growthRooms = flag.Int("growth-rooms", 900_000, "rooms for TestFullGrowthNineNodes")

func TestFullGrowthNearHome(t *testing.T) {
	need.Tier(t, need.Full)
	c := rig.StartCluster(t, rig.ClusterOptions{Regions: []string{"eu", "eu", "eu"}, NoEdges: true})
	c.AddEdge(t, "--region", "eu")
	rig.Launch(t, c.Edges...)
	report := func(what, endpoint, room string) {
		printLatencies(t, what, timePublishes(t, c, endpoint, 20*time.Millisecond, []string{room}, func() { time.Sleep(15 * time.Second) })[room])
	}
	report("a cluster of one region", c.Endpoints[0], "lobby")

	for range 3 {
		c.JoinCore(t, "jp")
	}
	near := *c
	near.Addresses = c.Addresses[3:6]
	near.AddEdge(t, "--region", "jp")
	rig.Launch(t, near.Edges[1])
	eu, jp, o := near.Endpoints[0], near.Endpoints[2], c.CLI(t, 0)
	o.Run(t, "placement", "set", "default", "--survive", "zone", "--home", "eu")
	o.Run(t, "placement", "add", "tokyo", "--survive", "zone", "--home", "jp")
	c.SetPolicies(t, &rpc.Policy{Pattern: "jp-*", Placement: "tokyo", UserRate: 1000}, &rpc.Policy{Pattern: "*", UserRate: 1000})
	awaitLayout(t, c, time.Minute)
	for _, drill := range []*rpc.Drill{{Part: rpc.PartSlow, DelayMs: 150, ForMs: 40_000}, {Part: rpc.PartPartition, ForMs: 40_000}} {
		drill.Name, drill.Other = "jp", "eu"
		c.MustCall(t, "start a drill", func(ctx context.Context, op rpc.OperatorClient) error {
			res, err := op.StartDrill(ctx, &rpc.PutDrill{Drill: drill})
			return cmp.Or(err, res.Err())
		})
		time.Sleep(4 * time.Second)
		report(drill.Part+": a room of jp, from jp", jp, "jp-1")
		if drill.Part == rpc.PartSlow {
			report("slow: a room of jp, from eu", eu, "jp-1")
		} else {
			report("partition: a room of eu, from eu", eu, "lobby")
		}
	}
}

func TestFullGrowthNineNodes(t *testing.T) {
	need.Tier(t, need.Full)
	for _, nodes := range []int{3, 9} {
		t.Run(fmt.Sprint(nodes, " nodes"), func(t *testing.T) {
			c := rig.StartCluster(t, rig.ClusterOptions{})
			for len(c.Cores) < nodes {
				c.JoinCore(t, "local")
			}
			if nodes > rig.CoreCount {
				c.CLI(t, 0).Run(t, "placement", "set", "default", "--survive", "zone", "--shards", "3", "--no-wait")
				awaitLayout(t, c, time.Minute)
			}
			var empty []nodeUsage
			for _, p := range c.Cores {
				empty = append(empty, usageOf(t, c, p))
			}
			fillInChunks(t, c, *growthRooms, 1)
			for i, p := range c.Cores {
				f := usageOf(t, c, p)
				t.Logf("%s: %.0f MB on disk, %.0f MB of RssAnon (%.0f when empty), %.0f MB of live heap, %.1f s applying, %.1f s of CPU time",
					p.Name, f.disk/1e6, f.memory/1e6, empty[i].memory/1e6, f.heap/1e6, f.applying-empty[i].applying, (f.cpu - empty[i].cpu).Seconds())
			}
		})
	}
}

func TestFullGrowthSplit(t *testing.T) {
	need.Tier(t, need.Full)
	c := rig.StartCluster(t, rig.ClusterOptions{})
	o := c.CLI(t, 0)
	o.AwaitLevel(t, rpc.LevelPlacements)
	o.Run(t, "placement", "add", "other", "--survive", "zone")
	c.SetPolicies(t, &rpc.Policy{Pattern: "other", Placement: "other", UserRate: 1000}, &rpc.Policy{Pattern: "*", UserRate: 1000, UserBurst: 10_000})
	awaitLayout(t, c, time.Minute)
	fillInChunks(t, c, 100_000, 10)
	rooms := []string{"other", "room-1", "room-2", "room-3", "room-4", "room-5", "room-6", "room-7", "room-8", "room-9"}
	report := func(when string, f func()) {
		took := timePublishes(t, c, c.Endpoints[1], 2*time.Millisecond, rooms, f)
		var split []time.Duration
		for _, room := range rooms[1:] {
			split = append(split, took[room]...)
		}
		printLatencies(t, when+", the shard", split)
		printLatencies(t, when+", another shard", took["other"])
	}
	report("before", func() { time.Sleep(15 * time.Second) })
	report("during the split", func() {
		began := time.Now()
		o.Run(t, "placement", "split", "1", "--no-wait")
		awaitLayout(t, c, 5*time.Minute)
		t.Logf("the split took %s", time.Since(began))
		time.Sleep(3 * time.Second)
	})
}

func TestFullGrowthIdleShards(t *testing.T) {
	need.Tier(t, need.Full)
	const added, measured = 32, 30 * time.Second
	c := rig.StartCluster(t, rig.ClusterOptions{})
	idle := func() (percent []float64) {
		fillInChunks(t, c, 400, 1) // the edge has a lane to every shard
		time.Sleep(5 * time.Second)
		var before []time.Duration
		for _, p := range c.Cores {
			before = append(before, usageOf(t, c, p).cpu)
		}
		time.Sleep(measured)
		for i, p := range c.Cores {
			percent = append(percent, 100*float64(usageOf(t, c, p).cpu-before[i])/float64(measured))
		}
		return percent
	}
	one := idle()
	c.CLI(t, 0).Run(t, "placement", "set", "default", "--shards", fmt.Sprint(1+added), "--no-wait")
	awaitLayout(t, c, 3*time.Minute)
	for i, many := range idle() {
		t.Logf("%s: %.2f %% of a CPU with one shard, and %.2f %% more for each of %d others", c.Cores[i].Name, one[i], (many-one[i])/added, added)
	}
}

// timePublishes publishes to rooms in turn while f runs, each over a connection of its own. It returns how long that took.
func timePublishes(t *testing.T, c *rig.Cluster, endpoint string, interval time.Duration, rooms []string, f func()) map[string][]time.Duration {
	t.Helper()
	var conns []*client.Client
	for _, room := range rooms {
		conn, err := c.Dial(t.Context(), "in-"+room, endpoint)
		succeed(t, err)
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
			if _, err := conn.Publish(t.Context(), room, client.Message{Text: "hello"}); err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			took[room] = append(took[room], time.Since(began))
		})
	}, f)
	publishing.Wait()
	return took
}

func printLatencies(t *testing.T, what string, list []time.Duration) {
	t.Helper()
	slices.Sort(list)
	t.Logf("%s: %d publishes, median %s, 99th percentile %s, slowest %s", what, len(list), list[len(list)/2], list[len(list)*99/100], list[len(list)-1])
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

func usageOf(t *testing.T, c *rig.Cluster, p *rig.Process) (f nodeUsage) {
	t.Helper()
	sum := func(pattern *regexp.Regexp, text string) (total float64) {
		for _, m := range pattern.FindAllStringSubmatch(text, -1) {
			n, err := strconv.ParseFloat(m[1], 64)
			succeed(t, err)
			total += n
		}
		return total
	}
	used, err := proc.Read([]int{p.PID()})
	succeed(t, err)
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	succeed(t, err)
	metrics, err := rig.Fetch(t.Context(), "http://"+p.Ops+"/metrics")
	succeed(t, err)
	f.cpu, f.memory, f.applying = used.CPU, 1024*sum(anonymousKB, string(status)), sum(applySeconds, metrics)
	profile, err := rig.Fetch(t.Context(), "http://"+p.Ops+"/debug/pprof/heap?gc=1&debug=1")
	succeed(t, err)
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
