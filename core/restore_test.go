package core_test

import (
	"bytes"
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/cmd"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var freeze = flag.String("freeze", "", "write the backups of TestLaterDecisionsAreAppliedToOlderHistory into this folder, for a new release")

const frozenAll, frozenSettings = "testdata/backup-level-3/all.backup", "testdata/backup-level-3/settings.backup"

// run runs "barrage core", and returns all that it has printed.
func run(t testing.TB, args ...string) (string, error) {
	t.Helper()
	var out bytes.Buffer
	err := cmd.Command().Run(t.Context(), args, &out, &out)
	return out.String(), err
}

// offline runs a command that must succeed.
func offline(t testing.TB, args ...string) string {
	t.Helper()
	out, err := run(t, args...)
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return out
}

func refuses(t testing.TB, why string, args ...string) (message string) {
	t.Helper()
	out, err := run(t, args...)
	if err == nil || !strings.Contains(err.Error(), why) {
		t.Errorf("%v: %v; want an error with %q\n%s", args, err, why, out)
	}
	return fmt.Sprint(err)
}

// restoreFrom restores a cluster of one node, and starts it at another address than it had.
func restoreFrom(t *testing.T, sources string, flags ...string) (c *cluster, n *node, output string) {
	t.Helper()
	c = startCluster(t, 0)

	// Frozen backups are long past their retention.
	if !slices.Contains(flags, "--time") {
		flags = append(flags, "--time", "backup")
	}

	// The source may still be running, so the new node must not ask for its address.
	restore := []string{"restore", "--from", sources, "--data", c.config(1).Data, "--node", "n1", "--advertise", "127.0.0.1:1", "--yes"}
	output = offline(t, append(restore, flags...)...)
	return c, c.add(), output
}

func (c *cluster) shows(n *node, room string, want ...string) {
	c.t.Helper()
	if got := brief(c.history(n, room, uint64(len(want)))); !slices.Equal(got, want) {
		c.t.Errorf("%s has\n%q, want\n%q", room, got, want)
	}
}

func (c *cluster) banned(n *node, room string) (users []string) {
	c.t.Helper()
	m, err := c.operator(n).RoomModeration(c.t.Context(), &rpc.HeadRequest{Room: room})
	if err != nil {
		c.t.Fatal(err)
	}
	for _, s := range m.GetSanctions() {
		users = append(users, s.GetUser())
	}
	return users
}

// takeStoryBackups writes a backup of everything, and one of the settings after further decisions.
func takeStoryBackups(t *testing.T, dir string) {
	t.Helper()
	c := startCluster(t, 1)
	n := c.nodes[0]
	e := c.attach(n, 7, 1)
	lobby, short := roomOf(t, e.welcome.GetState(), 1, "lobby"), roomOf(t, e.welcome.GetState(), 1, "short")
	c.setPolicy(&rpc.Policy{Pattern: "short*", RetainMessages: 2})
	moderate := func(action, user string, seq uint64) {
		e.send(moderateCommand(t, &rpc.Moderate{Room: lobby, Actor: "mod", Rank: 2, Action: action, User: user, Seq: seq}))
	}
	erase := func(user string) {
		e.published()
		if res, err := c.operator(n).EraseUser(t.Context(), &rpc.EraseUserRequest{User: user}); err != nil || res.GetCode() != 0 {
			t.Fatal(res, err)
		}
	}
	erase("ann") // what she writes afterwards must stay
	erased, _ := n.ShardTime(0)
	eventually(t, "the clock to move on", func() bool { now, _ := n.ShardTime(1); return now > erased+50 })
	for _, user := range []string{"ann", "eve", "troll", "spam", "liz"} {
		e.publish(lobby, user, "k", "hello")
	}
	e.publish(short, "eve", "k", "private")
	moderate("ban", "forgiven", 0)
	e.published()
	c.command(n, "backup", "--out", filepath.Join(dir, "all.backup"))

	e.publish(lobby, "ann", "later", "lost")
	moderate("retract", "", 3)
	moderate("purge", "spam", 0)
	moderate("unban", "forgiven", 0)
	moderate("ban", "troll", 0)
	erase("eve")
	c.command(n, "backup", "--out", filepath.Join(dir, "settings.backup"), "--only", "settings")
}

// checkStory restores the backups of takeStoryBackups in each combination.
func checkStory(t *testing.T, dir string) {
	t.Helper()
	all, settings, list := filepath.Join(dir, "all.backup"), filepath.Join(dir, "settings.backup"), filepath.Join(t.TempDir(), "users.txt")
	if err := os.WriteFile(list, []byte("\ufeff# requests\r\nliz\r\nann  other-*\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, n, _ := restoreFrom(t, all, "--erase", list)
	state, _ := n.State()
	lobby, short := roomOf(t, state, 1, "lobby"), roomOf(t, state, 1, "short")
	c.shows(n, lobby, "ann hello", "eve hello", "troll hello", "spam hello", "liz retracted", "restore (purges liz and 6)")
	if got := c.banned(n, lobby); !slices.Equal(got, []string{"forgiven"}) {
		t.Errorf("the old backup has the bans %q", got)
	}

	c, n, _ = restoreFrom(t, settings+","+all)
	c.shows(n, lobby, "ann hello", "eve retracted", "troll retracted", "spam retracted", "liz hello",
		"restore ", "restore (purges eve and 7)", "restore (purges spam and 8)")
	c.shows(n, short, "eve retracted", "restore (purges eve and 2)")
	if got := c.banned(n, lobby); !slices.Equal(got, []string{"troll"}) {
		t.Errorf("both backups give the bans %q", got)
	}

	c, n, output := restoreFrom(t, settings)
	e := c.attach(n, 8, 1)
	e.publish(lobby, "ann", "new", "hello")
	state, _ = n.State()
	if seq, bans := e.published()[0].GetSeq(), c.banned(n, lobby); seq != 1 || !slices.Equal(bans, []string{"troll"}) ||
		len(state.GetPolicies().GetPolicies()) != 1 || !strings.Contains(output, "all messages") {
		t.Errorf("the settings alone give seq %d, the bans %q and the policies %v:\n%s", seq, bans, state.GetPolicies(), output)
	}
}

func TestLaterDecisionsAreAppliedToOlderHistory(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	dir := cmp.Or(*freeze, t.TempDir())
	takeStoryBackups(t, dir)
	checkStory(t, dir)
}

// These files must never change: users have such backups.
func TestFrozenBackupsAreRestored(t *testing.T) {
	t.Parallel()
	dirs, _ := filepath.Glob("testdata/backup-*")
	if len(dirs) == 0 {
		t.Fatal("there is no frozen backup")
	}
	for _, dir := range dirs {
		checkStory(t, dir)
	}
}

// The cluster in which a user is erased may no longer have the messages that an old backup has.
func TestErasureReachesMessagesThatOnlyBackupHas(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, n, _ := restoreFrom(t, frozenSettings)
	if res, err := c.operator(n).EraseUser(t.Context(), &rpc.EraseUserRequest{User: "liz"}); err != nil || res.GetCode() != 0 || len(res.GetRooms()) > 0 {
		t.Fatal(res, err)
	}
	newer := t.TempDir()
	c.command(n, "backup", "--out", newer, "--only", "settings")
	c, n, _ = restoreFrom(t, frozenAll+","+newer)
	state, _ := n.State()
	if got := brief(c.history(n, roomOf(t, state, 1, "lobby"), 5)); got[0] != "ann hello" || got[1] != "eve retracted" || got[4] != "liz retracted" {
		t.Errorf("the room has %q", got)
	}
}

func TestRetractionsOutliveASecondRestoreOfTheSameHistory(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	list := writeFile(t, t.TempDir(), "list", offline(t, "inspect", frozenSettings, "--erasures"))
	c, n, _ := restoreFrom(t, frozenAll, "--erase", list)
	e, newer := c.attach(n, 8, 1), t.TempDir()
	lobby := roomOf(t, e.welcome.GetState(), 1, "lobby")
	e.send(moderateCommand(t, &rpc.Moderate{Room: lobby, Actor: "mod", Rank: 2, Action: "retract", Seq: 5}))
	e.published()
	c.command(n, "backup", "--out", newer, "--only", "settings")
	c, n, output := restoreFrom(t, frozenAll+","+newer)
	c.shows(n, lobby, "ann retracted", "eve retracted", "troll hello", "spam hello", "liz retracted", "restore ", "restore (purges ann and 7)", "restore (purges eve and 8)")
	if !strings.Contains(output, "before an earlier restore") {
		t.Errorf("there is no warning:\n%s", output)
	}
}

func TestBackupTellsWhereItsClusterWasRestoredFrom(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, n, _ := restoreFrom(t, frozenAll)
	folder := t.TempDir()
	c.command(n, "backup", "--out", folder)

	offline(t, "restore", "--dry-run", "--from", folder+","+frozenAll)

	// The old cluster has stored these settings after the data that was restored.
	refuses(t, "--from "+frozenSettings+","+frozenAll, "restore", "--dry-run", "--from", folder+","+frozenAll+","+frozenSettings)
}

func TestDrillReportsWhatItRemoves(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	var out bytes.Buffer
	if err := cmd.DrillCommand().Run(t.Context(), []string{"--from", frozenAll + "," + frozenSettings, "--time", "backup"}, &out, &out); err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{`the erasure of user "eve"`, "before these steps:\napplied "} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("no %q in:\n%s", want, &out)
		}
	}
}

func TestRestorePicksBestSourcePerShard(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := startCluster(t, 1)
	n, older := c.nodes[0], filepath.Join(t.TempDir(), "older")
	e := c.attach(n, 7, 1)
	room := roomOf(t, e.welcome.GetState(), 1, "lobby")
	c.command(n, "backup", "--out", older)
	c.setPolicy(&rpc.Policy{Pattern: "*", RetainMessages: 1})
	for i := 0; ; i++ { // until the room shard has the policy
		e.publish(room, "ann", fmt.Sprint("k", i), "hello")
		e.published()
		if head, _ := rpc.NewCoreClient(c.dial(n, pki.Edge, "e")).Head(t.Context(), &rpc.HeadRequest{Room: room}); head.GetFirst() > 1 {
			break
		}
	}
	refuses(t, "stop its node", "inspect", n.cfg.Data)
	n.kill(t)
	if err := os.Truncate(filepath.Join(n.cfg.Data, "shard-0", "snapshots", "mark"), 20); err != nil {
		t.Fatal(err)
	}
	refuses(t, "shard 0 cannot be used", "inspect", n.cfg.Data)
	refuses(t, "add a backup", "restore", "--from", n.cfg.Data, "--dry-run")

	// Control is now older than the room shard, which would ignore the next policies if they got the same version.
	_, n, output := restoreFrom(t, older+","+n.cfg.Data)
	if state, _ := n.State(); state.GetPolicies().GetVersion() != 1 || !strings.Contains(output, "1 room, 1 message") || !strings.Contains(output, "Warning: shard 0") {
		t.Errorf("the policies are %v:\n%s", state.GetPolicies(), output)
	}
}

func TestRestoreNeverOverwrites(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	one, other := startCluster(t, 1).nodes[0], startCluster(t, 1).nodes[0]
	dir, replaced := one.cfg.Data, one.Cluster()
	restore := []string{"restore", "--from", frozenAll, "--data", dir, "--advertise", "127.0.0.1:1", "--yes"}
	refuses(t, "stop its node", restore...)
	refuses(t, "stop its node", "set-aside", "--data", dir)
	offline(t, "restore", "--from", frozenAll, "--data", dir, "--dry-run")
	one.kill(t)
	other.kill(t)
	refuses(t, "barrage core set-aside", restore...)
	unused := filepath.Join(t.TempDir(), "new")
	refuses(t, "different clusters", "restore", "--from", dir+","+other.cfg.Data, "--data", unused, "--yes")
	refuses(t, "add --yes", "restore", "--from", dir, "--data", unused)
	refuses(t, "--advertise", "restore", "--from", dir, "--data", unused, "--node", "n9", "--yes")
	if _, err := os.Stat(unused); err == nil {
		t.Error("a restore that was refused has left a directory")
	}

	offline(t, "set-aside", "--data", dir, "--name", "before")
	offline(t, restore...)
	if output := offline(t, "inspect", filepath.Join(dir, "set-aside-before")); !strings.Contains(output, replaced) {
		t.Errorf("the earlier data is now:\n%s", output)
	}
	if output := offline(t, "inspect", dir, "-o", "json"); !strings.Contains(output, replaced) {
		t.Errorf("edges of the cluster that was set aside would not follow:\n%s", output)
	}
}

func TestDrillRestoresAndLeavesNothing(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	scratch := t.TempDir()
	err := cmd.DrillCommand().Run(t.Context(), []string{"--from", frozenAll, "--time", "backup", "--scratch", scratch, "--recovery", "1ns"}, &out, &out)
	left, _ := os.ReadDir(scratch)
	if !strings.Contains(fmt.Sprint(err), "longer than --recovery") || !strings.Contains(out.String(), "2 rooms, 6 messages and all settings are the same") || len(left) > 0 {
		t.Errorf("%v, left %v:\n%s", err, left, &out)
	}
}
