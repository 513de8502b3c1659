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

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/ops/await"
	"github.com/barrage-im/barrage/protocol/ops/need"
)

// goesOn waits for further acknowledgements.
func (l *load) goesOn(t *testing.T) {
	t.Helper()
	want := l.acked.Load() + 100
	await.True(t, "further acknowledgements", func() bool { return l.acked.Load() >= want })
}

// judgeRestored checks a load that has outlived a restore. What was acknowledged before the time safe must be in the new
// log at the same seq. Every reader must have been told of the new epoch, and must have followed it exactly.
func (l *load) judgeRestored(t *testing.T, safe time.Duration) {
	t.Helper()
	events, epochs, told := l.complete(t), map[string]string{}, map[string]bool{}
	for _, e := range events {
		if e.Kind == history.Log {
			epochs[e.Room] = e.Epoch
		}
	}
	var kept []history.Event
	for _, e := range events {
		switch old := e.Epoch != "" && e.Epoch != epochs[e.Room]; {
		case e.Kind == history.Gap && e.Reason == "epoch":
			told[e.Client] = true
		case old && e.Kind == history.Ack && e.At < int64(safe):
			e.Epoch = epochs[e.Room]
			kept = append(kept, e)
		case !old:
			kept = append(kept, e)
		}
	}
	if l.judge(t, kept); len(told) != len(l.members) {
		t.Errorf("of %d clients, only these got a gap: %v", len(l.members), told)
	}
}

// loseCores kills all core nodes, and removes the data of those that are not named. It returns where the others' data is now.
func (c *cluster) loseCores(t *testing.T, survivors ...int) (dirs []string) {
	t.Helper()
	for _, p := range c.cores {
		p.kill()
	}
	for i, p := range c.cores {
		dir := filepath.Join(c.dir, p.name)
		if slices.Contains(survivors, i) {
			dirs = append(dirs, filepath.Join(t.TempDir(), p.name))
			succeed(t, os.Rename(dir, dirs[len(dirs)-1]))
		}
		succeed(t, os.RemoveAll(dir))
	}
	return dirs
}

// The edges and their clients keep running, and know of things that the backup does not have.
func TestABackupUnderLoadBringsTheClusterBack(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	keys, backups := t.TempDir(), t.TempDir()
	operator{bin: barrage(t, "")}.tool(t, "filter", "key", "--out", keys)
	c := startCluster(t, clusterOptions{shards: 2, edge: []string{"--filter-keys", filepath.Join(keys, "filter.pub")}})
	o := c.command(t, 2)
	block := func(word string) {
		o.run(t, "filter", "push", wordList(t, "block", word), "--key", filepath.Join(keys, "filter.key"))
	}
	enter := func(name string) *viewer {
		v := connect(t, c.endpoints[0], name, c.token)
		succeed(t, v.join(t.Context(), "lobby", client.JoinOptions{}))
		return v
	}
	leaves, troll := enter("leaves"), enter("troll")
	block("zounds")
	o.run(t, "room", "mute", "lobby", "troll")
	l := startLoad(t, c, loadOptions{rooms: 4, perRoom: 3, pause: 20 * time.Millisecond})
	l.goesOn(t)
	safe := time.Since(l.begin)
	o.run(t, "core", "backup", "--out", backups)
	leaves.leave()
	comes := enter("comes")
	block("gadzooks")
	l.goesOn(t)
	l.quiesce(t)

	c.loseCores(t)
	says(t, o.tool(t, "core", "restore", "--from", backups, "--data", filepath.Join(c.dir, "c2"), "--node", "c2", "--yes"), "even if they were acknowledged")
	launch(t, c.cores...)
	waitReady(t, c.edges...)
	l.resume()
	l.goesOn(t)
	l.judgeRestored(t, safe)

	troll.refused(t, "hello", protocol.Muted)
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	eventually(t, ctx, "today's members and the restored word list", func() error {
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
	o.run(t, "core", "compare")
}

// One cluster is restored from each survivor in turn. A single directory has what had reached it, which is at least what
// the replicas have compared. Two directories have everything that was acknowledged.
func TestLongEachSurvivorBringsTheClusterBack(t *testing.T) {
	need.Tier(t, need.Long)
	c := startCluster(t, clusterOptions{shards: 2})
	o := c.command(t, 0)
	for round, survivors := range [][]int{{0}, {1}, {2}, {0, 1}} {
		l := startLoad(t, c, loadOptions{rooms: 4, perRoom: 2, pause: 20 * time.Millisecond, prefix: fmt.Sprint("r", round)})
		l.goesOn(t)
		safe := time.Since(l.begin)
		if len(survivors) == 1 {
			o.run(t, "core", "compare")
		} else {
			c.cores[0].kill() // so that its directory is the worse one
		}
		l.goesOn(t)
		if l.quiesce(t); len(survivors) > 1 {
			safe = time.Since(l.begin)
		}
		dirs, first := c.loseCores(t, survivors...), c.cores[survivors[0]].name
		o.tool(t, "core", "restore", "--from", strings.Join(dirs, ","), "--data", filepath.Join(c.dir, first), "--node", first, "--yes")
		launch(t, c.cores...)
		waitReady(t, c.edges...)
		l.resume()
		l.goesOn(t)
		l.judgeRestored(t, safe)
		for _, m := range l.members {
			_ = m.conn.Close()
		}
	}
}
