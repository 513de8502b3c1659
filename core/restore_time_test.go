package core_test

import (
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const backupAge = 25 * time.Hour

// takeAgedBackup returns a backup that is backupAge old. The rooms "lobby" and "kept" have two messages each. In the
// lobby, "brief" is banned for an hour, and "long" for a week. A newer backup of the settings keeps the lobby for longer.
func takeAgedBackup(t *testing.T) (all, settings string) {
	t.Helper()
	var h hardware
	h.off.Store(int64(-backupAge))
	c := startCluster(t, 0)
	c.clock = h.clock("yesterday")
	n := c.add()
	c.awaitLevel(rpc.Level)

	e := c.attach(n, 7, 1)
	lobby := roomOf(t, e.welcome.GetState(), 1, "lobby")
	kept := roomOf(t, e.welcome.GetState(), 1, "kept")
	c.setPolicy(&rpc.Policy{Pattern: "kept*", Keep: rpc.KeepForever})
	for _, user := range []string{"ann", "bob"} {
		e.publish(lobby, user, "k", "hello")
		e.publish(kept, user, "k", "hello")
	}
	for user, duration := range map[string]time.Duration{"brief": time.Hour, "long": 7 * 24 * time.Hour} {
		e.send(moderateCommand(t, &rpc.Moderate{Room: lobby, Actor: "mod", Rank: 2, Action: protocol.Ban, User: user, DurationMs: uint64(duration.Milliseconds())}))
	}
	e.published()
	all = filepath.Join(t.TempDir(), "all.backup")
	c.command(n, "backup", "--out", all)

	c.replacePolicies(1, &rpc.Policy{Pattern: "lobby*", RetainAgeMs: uint64(2 * backupAge.Milliseconds())})
	settings = filepath.Join(t.TempDir(), "settings.backup")
	c.command(n, "backup", "--out", settings, "--only", "settings")
	return all, settings
}

func TestRestoreResumesAtTheTimeOfItsPlan(t *testing.T) {
	t.Parallel()
	all, settings := takeAgedBackup(t)

	for _, test := range []struct {
		name, from, time string

		wantPlan     string
		wantBehind   time.Duration
		wantMessages uint64
		wantBanned   []string
	}{
		{"default", all, "", "starts: 2 messages in 1 room, and 1 sanction.", 0, 0, []string{"long"}},
		{"newer settings", all + "," + settings, "now", "starts: 1 sanction.", 0, 2, []string{"long"}},
		{"earlier", all, time.Now().Add(-5 * time.Hour).Format(time.RFC3339), "starts: 1 sanction.", 5 * time.Hour, 2, []string{"long"}},
		{"backup", all, "backup", "at the time of its sources", backupAge, 2, []string{"brief", "long"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, n, output := restoreFrom(t, test.from, "--time", test.time)
			if !strings.Contains(output, test.wantPlan) {
				t.Errorf("the plan lacks %q:\n%s", test.wantPlan, output)
			}

			for shard := range uint32(2) {
				ms, _ := n.ShardTime(shard)
				if behind := time.Since(time.UnixMilli(ms)); behind.Round(time.Hour) != test.wantBehind {
					t.Errorf("shard %d is %s behind, want %s", shard, behind, test.wantBehind)
				}
			}

			e := c.attach(n, 8, 1)
			kept := roomOf(t, e.welcome.GetState(), 1, "kept")
			if got := e.messageTime(kept, "new"); !near(got, time.Now()) {
				t.Errorf("a new message has the date %s", got)
			}
			c.shows(n, kept, "ann hello", "bob hello", "ann what time is it?")

			lobby := roomOf(t, e.welcome.GetState(), 1, "lobby")
			if got := c.banned(n, lobby); !slices.Equal(got, test.wantBanned) {
				t.Errorf("got the bans %q, want %q", got, test.wantBanned)
			}
			if got := uint64(len(c.history(n, lobby, 0))); got != test.wantMessages {
				t.Errorf("the lobby has %d messages, want %d", got, test.wantMessages)
			}
		})
	}

	refuses(t, "is not a time", "restore", "--from", all, "--dry-run", "--time", "yesterday")
	refuses(t, "in the future", "restore", "--from", all, "--dry-run", "--time", time.Now().Add(time.Hour).Format(time.RFC3339))
}

// The sanctions are given five hours after the backup of the messages, and restored twenty hours later.
func TestRestoredSanctionsShowTheTimeThatTheyHaveLeft(t *testing.T) {
	t.Parallel()
	var h hardware
	h.off.Store(int64(-backupAge))
	c := startCluster(t, 0)
	c.clock = h.clock("yesterday")
	n := c.add()
	c.awaitLevel(rpc.Level)
	all := filepath.Join(t.TempDir(), "all.backup")
	c.command(n, "backup", "--out", all)

	h.fast.Store(int64(5 * time.Hour))
	for user, rooms := range map[string]string{"eve": "lobby", "troll": "lob*"} {
		ban := &rpc.Moderate{Room: rooms, Action: protocol.Ban, User: user, DurationMs: uint64(time.Hour.Milliseconds())}
		if _, err := c.operator(n).ModerateRoom(t.Context(), ban); err != nil {
			t.Fatal(err)
		}
	}
	settings := filepath.Join(t.TempDir(), "settings.backup")
	c.command(n, "backup", "--out", settings, "--only", "settings")

	c, n, _ = restoreFrom(t, all+","+settings, "--time", "backup")
	c.attach(n, 8, 1).messageTime("lobby", "new")
	listed, err := c.operator(n).RoomModeration(t.Context(), &rpc.HeadRequest{Room: "lobby"})
	if err != nil {
		t.Fatal(err)
	}

	left := map[string]time.Duration{}
	for _, sanction := range listed.GetSanctions() {
		left[sanction.GetUser()] = time.Until(time.UnixMilli(sanction.GetUntilMs())).Round(10 * time.Minute)
	}
	if want := map[string]time.Duration{"eve": time.Hour, "troll": time.Hour}; !maps.Equal(left, want) {
		t.Errorf("the bans end in %v, want %v", left, want)
	}
}
