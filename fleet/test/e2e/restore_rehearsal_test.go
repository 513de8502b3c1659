package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestLongRestoresAfterARehearsal(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	restoreAfterRehearsal(t, 10*time.Second, 5*time.Second)
}

// Up to 0.4.0, a restored shard's time caught up after five minutes.
func TestFullRestoresAfterARehearsal(t *testing.T) {
	need.Tier(t, need.Full)
	t.Parallel()
	restoreAfterRehearsal(t, time.Minute, 6*time.Minute)
}

// restoreAfterRehearsal restores a cluster twice, the second time from a backup of the given age. Then a ban and a
// retention of the given duration must last that long.
func restoreAfterRehearsal(t *testing.T, age, duration time.Duration) {
	t.Helper()
	folder := t.TempDir()
	production := rig.StartCluster(t, rig.ClusterOptions{Shards: 1})
	operator := production.CLI(t, 0)
	production.SetPolicies(t,
		&rpc.Policy{Pattern: "old", RetainAgeMs: uint64(age.Milliseconds())},
		&rpc.Policy{Pattern: "short", RetainAgeMs: uint64(duration.Milliseconds())})
	ann := connect(t, production.Endpoints[0], "ann", production.Token)

	// A copy of production, with a CA of its own, may not store its backups in the same folder.
	publishTo(t, ann, "lobby", "first")
	firstBackup := backUp(t, operator, folder)
	spare := rig.NewCluster(t, production.Program)
	spare.AddCore(t, "c1")
	restoreFirstNode(t, spare, folder)
	spare.CLI(t, 0).Refused(t, []string{"which is still running"}, "core", "backup", "--out", folder, "--keep", "1")
	if _, err := os.Stat(firstBackup); err != nil {
		t.Errorf("the rehearsal has removed production's backup: %v", err)
	}

	// Somebody moves one there.
	elsewhere := backUp(t, spare.CLI(t, 0), t.TempDir())
	rehearsalBackup := filepath.Join(folder, filepath.Base(elsewhere))
	succeed(t, os.Rename(elsewhere, rehearsalBackup))
	loseCores(t, spare)

	// Production goes on, so the folder has two timelines.
	publishTo(t, ann, "lobby", "second")
	secondBackup := backUp(t, operator, folder)
	loseCores(t, production)
	if output, err := operator.TryLocal(t, "core", "restore", "--from", folder, "--dry-run"); err == nil {
		t.Errorf("a restore has chosen one of two timelines:\n%s", output)
	}
	succeed(t, os.Remove(rehearsalBackup))
	restoreFirstNode(t, production, secondBackup)

	publishTo(t, ann, "lobby", "third")
	publishTo(t, ann, "old", "expired")
	backUp(t, operator, folder)
	loseCores(t, production)
	time.Sleep(age + time.Second) // real processes, real time; retention has a precision of one second
	restoreFirstNode(t, production, folder)

	publishTo(t, ann, "old", "new")
	if got := historyTexts(t, ann, "old"); slices.Contains(got, "expired") {
		t.Errorf("an expired message is served: %q", got)
	}
	if got, want := historyTexts(t, ann, "lobby"), []string{"first", "second", "third"}; !slices.Equal(got, want) {
		t.Errorf("the lobby has %q, want %q", got, want)
	}

	troll := connect(t, production.Endpoints[0], "troll", production.Token)
	began := time.Now()
	operator.Run(t, "room", "ban", "lobby", "troll", "--for", duration.String())
	publishTo(t, ann, "short", "hello")
	wantToLast(t, began, duration, map[string]func() bool{
		"the message": func() bool { return len(historyTexts(t, ann, "short")) > 0 },
		"the ban": func() bool {
			_, err := troll.conn.Publish(t.Context(), "lobby", client.Message{Text: "let me in"})
			return err != nil
		},
	})
}

// wantToLast waits until none of the conditions holds. None may end before the duration has passed.
func wantToLast(t *testing.T, began time.Time, duration time.Duration, conditions map[string]func() bool) {
	t.Helper()
	for len(conditions) > 0 {
		for name, holds := range conditions {
			stillHolds := holds()
			lasted := time.Since(began)

			switch {
			case stillHolds && lasted < duration+rig.Timeout:
				continue
			case stillHolds:
				t.Errorf("%s of %s has not ended after %s", name, duration, lasted)
			case lasted < duration:
				t.Errorf("%s has lasted for %s, want %s", name, lasted, duration)
			}
			delete(conditions, name)
		}
		time.Sleep(time.Second) // real processes, real time
	}
}

// backUp replaces the cluster's backup in a folder, and returns the new file.
func backUp(t *testing.T, operator rig.CLI, folder string) string {
	t.Helper()
	time.Sleep(time.Second) // names have whole seconds
	operator.Run(t, "core", "backup", "--out", folder, "--keep", "1")

	files, err := filepath.Glob(filepath.Join(folder, "*.backup"))
	succeed(t, err)
	return slices.Max(files)
}

// restoreFirstNode restores a cluster that has no data, and starts all its core nodes.
func restoreFirstNode(t *testing.T, c *rig.Cluster, from string) {
	t.Helper()
	rig.CLI{Program: c.Program}.RunLocal(t, "core", "restore", "--from", from, "--data", filepath.Join(c.Dir, "c1"), "--node", "c1", "--advertise", c.Addresses[0], "--yes")
	rig.Launch(t, c.Cores...)
	rig.WaitReady(t, c.Edges...)
}

// publishTo publishes a text once, even if the edge is still reconnecting.
func publishTo(t *testing.T, v *viewer, room, text string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()

	rig.Eventually(t, ctx, fmt.Sprintf("publish %q", text), func() error {
		_, err := v.conn.Publish(ctx, room, client.Message{Key: text, Text: text})
		return err
	})
}

func historyTexts(t *testing.T, v *viewer, room string) (texts []string) {
	t.Helper()
	page, err := v.conn.History(t.Context(), room, client.HistoryOptions{})
	if refusal, ok := errors.AsType[*protocol.Error](err); !ok || refusal.Code != protocol.NotFound {
		succeed(t, err)
	}

	for _, message := range page.Messages {
		texts = append(texts, message.Text)
	}
	return texts
}
