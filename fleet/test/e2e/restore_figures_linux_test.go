package e2e

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var backupMessages = flag.Int("backup-messages", 1_000_000, "messages for TestFullBackupFigures")

const (
	backupRooms = 100_000
	// backupMeasured is for how long publishes are measured with backups, and as long without.
	backupMeasured = 30 * time.Second
)

// TestFullBackupFigures prints what a backup and a restore cost. It fails if data is missing, not because of a figure.
func TestFullBackupFigures(t *testing.T) {
	need.Tier(t, need.Full)
	c := rig.StartCluster(t, rig.ClusterOptions{})
	fillRooms(t, c, *backupMessages)
	latencies(t, c, func() { time.Sleep(150 * time.Second) }) // the messages become history: their keys expire, and the stores are compacted
	follower := (c.Leader(t) + 1) % rig.CoreCount
	o, folder := c.CLI(t, follower), t.TempDir()
	var with, without []time.Duration
	for spent := time.Duration(0); spent < backupMeasured; {
		var took time.Duration
		with = append(with, latencies(t, c, func() {
			before, peak := memoryDuring(c.Cores[follower].PID(), func() {
				took, _ = measure(t, o.Program, "core", "backup", "--out", folder, "--server", o.Server, "--tls", o.Dir)
			})
			t.Logf("the node had %d MB before, and at most %d MB", before, peak)
		})...)
		without = append(without, latencies(t, c, func() { time.Sleep(min(took, backupMeasured)) })...)
		spent += took
	}
	for what, list := range map[string][]time.Duration{"during backups": with, "between them": without} {
		slices.Sort(list)
		t.Logf("%d publishes %s: median %s, 99th percentile %s", len(list), what, list[len(list)/2], list[len(list)*99/100])
	}

	loseCores(t, c)
	began := time.Now()
	_, out := measure(t, o.Program, "core", "restore", "--from", folder, "--data", filepath.Join(c.Dir, "c1"), "--node", "c1", "--yes")
	wantText(t, out, fmt.Sprint(backupRooms+1, " rooms"))
	rig.Launch(t, c.Cores[0])
	rig.WaitReady(t, c.Edges...)
	conn, err := c.Dial(t.Context(), "ann", c.Endpoints[1])
	succeed(t, err)
	defer conn.Close()
	if ack, err := conn.Publish(t.Context(), "room-7", client.Message{Text: "hello"}); err != nil || ack.Seq != uint64(*backupMessages/backupRooms+1) {
		t.Errorf("the room continues at %d: %v", ack.Seq, err)
	}
	t.Logf("a publish was acknowledged %s after the restore began", time.Since(began))
}

// fillRooms publishes to one room after the other, so that every message is stored by itself, as in quiet rooms.
func fillRooms(t *testing.T, c *rig.Cluster, messages int) {
	t.Helper()
	const users, window = 500, 4 // a connection may publish to 256 rooms
	var running errgroup.Group
	for user := range users {
		conn, err := c.Dial(t.Context(), fmt.Sprint("user-", user), c.Endpoints[1])
		succeed(t, err)
		defer conn.Close()
		for i := range window {
			running.Go(func() (err error) {
				for n := user*window + i; n < messages && err == nil; n += users * window {
					text := fmt.Sprintf("%024d %024d %024d %025d", n, rand.Int64(), rand.Int64(), rand.Int64())
					_, err = conn.Publish(t.Context(), fmt.Sprint("room-", n%backupRooms), client.Message{Text: text})
				}
				return err
			})
		}
	}
	succeed(t, running.Wait())
}

// latencies publishes 500 messages a second while f runs, and returns how long each one took.
func latencies(t *testing.T, c *rig.Cluster, f func()) (list []time.Duration) {
	t.Helper()
	conn, err := c.Dial(t.Context(), "ann", c.Endpoints[1])
	succeed(t, err)
	defer conn.Close()
	var mu sync.Mutex // guards list
	var publishing sync.WaitGroup
	every(2*time.Millisecond, func() {
		publishing.Go(func() {
			began := time.Now()
			if _, err := conn.Publish(t.Context(), "live", client.Message{Text: "hello"}); err != nil {
				t.Error(err)
			}
			mu.Lock()
			defer mu.Unlock()
			list = append(list, time.Since(began))
		})
	}, f)
	publishing.Wait()
	return list
}

// measure runs a command, and prints its time and memory.
func measure(t *testing.T, bin string, args ...string) (time.Duration, string) {
	t.Helper()
	var out strings.Builder
	cmd, began := exec.CommandContext(t.Context(), bin, args...), time.Now()
	cmd.Stdout, cmd.Stderr = &out, &out
	err := cmd.Start()
	succeed(t, err)
	_, peak := memoryDuring(cmd.Process.Pid, func() { err = cmd.Wait() })
	t.Logf("%s took %s and %d MB:\n%s", args[1], time.Since(began), peak, &out)
	succeed(t, err)
	return time.Since(began), out.String()
}

// memoryDuring returns the resident memory of a process before f, and the most during f, in MB.
func memoryDuring(pid int, f func()) (before, peak uint64) {
	read := func() uint64 {
		used, _ := proc.Read([]int{pid}) // 0 once it has ended
		return used.RSS / 1e6
	}
	before = read()
	every(50*time.Millisecond, func() { peak = max(peak, read()) }, f)
	return before, peak
}

// every calls tick at intervals while f runs.
func every(interval time.Duration, tick, f func()) {
	var ticking sync.WaitGroup
	defer ticking.Wait()
	stop := make(chan struct{})
	defer close(stop)
	ticking.Go(func() {
		for ticks := time.Tick(interval); ; tick() {
			select {
			case <-stop:
				return
			case <-ticks:
			}
		}
	})
	f()
}
