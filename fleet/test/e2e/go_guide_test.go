package e2e

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// TestGoGuide runs the program of docs/guide/go.md and the example bot against a dev server. The
// bot is muted and banned for a moment, and must be right afterwards.
func TestGoGuide(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	goTool := func(args ...string) {
		t.Helper()
		if out, err := exec.CommandContext(t.Context(), need.Program(t, "go"), args...).CombinedOutput(); err != nil {
			t.Fatalf("go %s: %v\n%s", args[0], err, out)
		}
	}
	d := startDev(t)
	d.moderator(t)
	goTool("run", tempfile.Write(t, "main.go", strings.ReplaceAll(guideFile(t, "guide/go.md", "main.go"), "localhost:8080", d.pages[0])))
	mia := d.enter(t, 0, "mia", "lobby")
	mia.post(t, "!ping")

	bin := filepath.Join(t.TempDir(), "bot")
	goTool("build", "-ldflags=-w", "-o", bin, "../../../docs/examples/go-sdk")
	bot := rig.NewProcess(t, "bot", bin, "", "-endpoint", d.endpoint(0))
	bot.Env = []string{"TOKEN=anonymous:bot"}
	bot.Start(t)
	prints := func(text string, times int) {
		t.Helper()
		await.True(t, "the bot prints "+text, func() bool { return strings.Count(bot.Output(t), text) >= times })
	}
	moderate := func(m client.Moderation) {
		t.Helper()
		if _, err := mia.conn.Moderate(t.Context(), "lobby", m); err != nil {
			t.Fatal(err)
		}
	}
	prints("hello from Go", 1)

	moderate(client.Moderation{Action: protocol.Mute, User: "bot", Duration: time.Hour})
	prints("role: muted", 1)
	moderate(client.Moderation{Action: protocol.Mute, User: "bot", Duration: 200 * time.Millisecond})
	prints("role: member", 2)

	moderate(client.Moderation{Action: protocol.Ban, User: "bot", Reason: "enough"})
	prints("waiting to be let in: banned: you are banned from this room: enough", 1)
	moderate(client.Moderation{Action: protocol.Retract, Seq: 1, Reason: "!ping"})
	moderate(client.Moderation{Action: protocol.Unban, User: "bot"})
	prints("message 1 was removed", 1)

	requested := mia.post(t, "!ping")
	prints("bot: pong", 1)
	page, err := mia.conn.History(t.Context(), "lobby", client.HistoryOptions{})
	if at := slices.IndexFunc(page.Messages, func(m client.Message) bool { return m.Sender == "bot" }); err != nil || at != int(requested) {
		t.Errorf("the bot must reply only to the live question %d: %+v, %v", requested, page.Messages, err)
	}
}
