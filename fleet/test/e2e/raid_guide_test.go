package e2e

import (
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestRaidGuide runs the steps of "Stop a raid" as printed, and checks the effect of each.
func TestRaidGuide(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	steps := guide.Read(t, "../../../docs/guide/streaming-site.md").Under("Stop a raid").In("sh")
	if len(steps) != 4 {
		t.Fatalf("the guide has %d steps, want 4", len(steps))
	}
	d := startDev(t)
	command := regexp.MustCompile(`(?m)^barrage ([^#\n]+)`)
	follow := func(step guide.Block) string {
		var out strings.Builder
		for _, m := range command.FindAllStringSubmatch(step.Code, -1) {
			out.WriteString(d.operator.Run(t, strings.Fields(m[1])...))
		}
		return out.String()
	}
	d.enter(t, 0, "eve", "live:42").post(t, "free coins")

	follow(steps[0])
	d.enter(t, 0, "bot", "live:42").refused(t, "visit https://spam.example.com", protocol.Blocked)
	await.True(t, "the moderation feed has the link", func() bool {
		out, err := d.operator.Try(t, "room", "history", "mod:live:42")
		return err == nil && strings.Contains(out, "spam.example.com")
	})

	follow(steps[1])
	ann := d.enter(t, 0, "ann", "live:42")
	ann.refused(t, "hello", protocol.Muted)

	wantText(t, follow(steps[2]), "free coins", "spam.example.com")
	if history := d.operator.Run(t, "room", "history", "live:42"); strings.Contains(history, "free coins") {
		t.Errorf("the raider's message was not purged:\n%s", history)
	}

	wantText(t, follow(steps[3]), "eve")
	await.True(t, "ann may write again", func() bool { return ann.roleNow() == "member" })
	ann.post(t, "see https://example.com")
}
