package e2e

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// goesOn waits for further acknowledgements.
func goesOn(t *testing.T, l *rig.Load) {
	t.Helper()
	want := l.Acked.Load() + 100
	await.True(t, "further acknowledgements", func() bool { return l.Acked.Load() >= want })
}

// checkRestored checks a load that has outlived a restore. What was acknowledged before the time safe must be in the new
// log at the same seq. Every reader must have been notified of the new epoch, and must have followed it exactly.
func checkRestored(t *testing.T, l *rig.Load, safe time.Duration) {
	t.Helper()
	events, epochs, reported := l.Complete(t), map[string]string{}, map[string]bool{}
	for _, e := range events {
		if e.Kind == history.Log {
			epochs[e.Room] = e.Epoch
		}
	}
	var kept []history.Event
	for _, e := range events {
		switch old := e.Epoch != "" && e.Epoch != epochs[e.Room]; {
		case e.Kind == history.Gap && e.Reason == "epoch":
			reported[e.Client] = true
		case old && e.Kind == history.Ack && e.At < int64(safe):
			e.Epoch = epochs[e.Room]
			kept = append(kept, e)
		case !old:
			kept = append(kept, e)
		}
	}
	l.Check(t, kept)
	if len(reported) != len(l.Members) {
		t.Errorf("of %d clients, only these got a gap: %v", len(l.Members), reported)
	}
}

// loseCores kills all core nodes, and removes the data of those that are not named. It returns where the others' data is now.
func loseCores(t *testing.T, c *rig.Cluster, survivors ...int) (dirs []string) {
	t.Helper()
	for _, p := range c.Cores {
		p.Kill()
	}
	for i, p := range c.Cores {
		dir := filepath.Join(c.Dir, p.Name)
		if slices.Contains(survivors, i) {
			dirs = append(dirs, filepath.Join(t.TempDir(), p.Name))
			succeed(t, os.Rename(dir, dirs[len(dirs)-1]))
		}
		succeed(t, os.RemoveAll(dir))
	}
	return dirs
}

// The edges and their clients keep running, and know of things that the backup does not have.
func TestBackupUnderLoadBringsClusterBack(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	keys, backups := t.TempDir(), t.TempDir()
	rig.CLI{Program: rig.Binary(t)}.RunLocal(t, "filter", "key", "--out", keys)
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 2, EdgeFlags: []string{"--filter-keys", filepath.Join(keys, "filter.pub")}})
	o := c.CLI(t, 2)
	block := func(word string) {
		o.Run(t, "filter", "push", wordList(t, "block", word), "--key", filepath.Join(keys, "filter.key"))
	}
	enter := func(name string) *viewer {
		v := connect(t, c.Endpoints[0], name, c.Token)
		succeed(t, v.join(t.Context(), "lobby", client.JoinOptions{}))
		return v
	}
	leaves, troll := enter("leaves"), enter("troll")
	block("zounds")
	o.Run(t, "room", "mute", "lobby", "troll")
	l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 4, PerRoom: 3, Interval: 20 * time.Millisecond})
	goesOn(t, l)
	safe := time.Since(l.Begin)
	o.Run(t, "core", "backup", "--out", backups)
	leaves.leave()
	comes := enter("comes")
	block("gadzooks")
	goesOn(t, l)
	l.Pause(t)

	loseCores(t, c)
	wantText(t, o.RunLocal(t, "core", "restore", "--from", backups, "--data", filepath.Join(c.Dir, "c2"), "--node", "c2", "--yes"), "even if they were acknowledged")
	rig.Launch(t, c.Cores...)
	rig.WaitReady(t, c.Edges...)
	l.Resume(t)
	goesOn(t, l)
	checkRestored(t, l, safe)

	troll.refused(t, "hello", protocol.Muted)
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(t, ctx, "today's members and the restored word list", func() error {
		page, err := comes.conn.Members(ctx, "lobby", "", 10)
		if list := fmt.Sprint(page); err != nil || strings.Contains(list, "leaves") || !strings.Contains(list, "comes") || !strings.Contains(list, "troll") {
			return fmt.Errorf("the members are %s: %w", list, err)
		}
		_, err = comes.room.Publish(ctx, client.Message{Text: "gadzooks"})
		return err
	})
	comes.refused(t, "zounds", protocol.Blocked)
	block("egad") // it has the version of the list that was lost
	comes.refused(t, "egad", protocol.Blocked)
	o.Run(t, "core", "compare")
}

// One cluster is restored from each survivor in turn. A single directory has what had reached it, which is at least what
// the replicas have compared. Two directories have everything that was acknowledged.
func TestLongEachSurvivorBringsTheClusterBack(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 2})
	o := c.CLI(t, 0)
	for round, survivors := range [][]int{{0}, {1}, {2}, {0, 1}} {
		l := rig.StartLoad(t, c, rig.LoadOptions{Rooms: 4, PerRoom: 2, Interval: 20 * time.Millisecond, Prefix: fmt.Sprint("r", round)})
		goesOn(t, l)
		safe := time.Since(l.Begin)
		if len(survivors) == 1 {
			o.Run(t, "core", "compare")
		} else {
			c.Cores[0].Kill() // so that its directory is the worse one
		}
		goesOn(t, l)
		l.Pause(t)
		if len(survivors) > 1 {
			safe = time.Since(l.Begin)
		}
		dirs, first := loseCores(t, c, survivors...), c.Cores[survivors[0]].Name
		o.RunLocal(t, "core", "restore", "--from", strings.Join(dirs, ","), "--data", filepath.Join(c.Dir, first), "--node", first, "--yes")
		rig.Launch(t, c.Cores...)
		rig.WaitReady(t, c.Edges...)
		l.Resume(t)
		goesOn(t, l)
		checkRestored(t, l, safe)
		l.Close()
	}
}
