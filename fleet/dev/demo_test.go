package dev

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	filtercmd "github.com/barrage-im/barrage/filter/cmd"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestDemoContinuesEarlierData(t *testing.T) {
	need.Tier(t, need.Slow)
	plain, demo := t.TempDir(), t.TempDir()
	launch(t, "--data", plain).stop()
	if dev := launch(t, "--demo", "--data", plain); len(dev.hosts()) != 1 || !strings.Contains(dev.output(), "without the demo") {
		t.Errorf("with earlier data:\n%s", dev.output())
	}
	launch(t, "--demo", "--data", demo, "--delay", "0s").stop()
	cfg := Default()
	cfg.Demo, cfg.Data = true, demo
	if again := resolveDemo(cfg, io.Discard); !again.Demo || len(again.Regions) != 3 {
		t.Errorf("with a demo's data: %+v", again)
	}
	var remarks strings.Builder
	cfg.Demo = false
	resolveDemo(cfg, &remarks)
	if !strings.Contains(remarks.String(), "--demo") {
		t.Errorf("a demo's messages are left out with the note %q", &remarks)
	}
}

func TestDemoLeavesUserDataAlone(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	dir := t.TempDir()

	var dev *running
	var user *client.Client
	start := func(flag string) {
		dev = launch(t, flag, "--data", dir, "--delay", "0s")
		user = dial(t, dev.hosts()[0], "Ann")
	}
	stop := func() {
		user.Close()
		dev.stop()
	}
	publish := func(room string, message client.Message) client.Ack {
		t.Helper()
		ack, err := user.Publish(t.Context(), room, message)
		if err != nil {
			t.Fatalf("publish to %s: %v", room, err)
		}
		return ack
	}
	head := func(room string) uint64 {
		page, _ := user.History(t.Context(), room, client.HistoryOptions{Limit: 1}) // the room may not exist yet
		return page.Head
	}
	board := func() string {
		_, body := request(t, http.MethodGet, "http://"+dev.hosts()[0]+"/dev/demo")
		return body
	}

	// This is a demo's directory of release 0.4.0, whose user has taken the samples' names.
	start("--regions=eu,us,ap")
	publish("demo", client.Message{Text: "mine"})
	publish("video:sample", client.Message{Text: "mine", Danmaku: &client.Danmaku{}})
	stop()
	if err := os.Mkdir(filepath.Join(dir, folderDemo), 0o700); err != nil {
		t.Fatal(err)
	}

	start("--demo")
	await.True(t, "sample viewers chat", func() bool { return head("demo-2") > 0 })
	await.True(t, "the word list is offered", func() bool { return strings.Contains(board(), "broccoli") })
	comments := publish("video:sample-2", client.Message{Text: "mine", Danmaku: &client.Danmaku{}}).Seq
	if comments < 2 {
		t.Error("the sample video has no comments")
	}
	publish("lobby", client.Message{Text: "anchovy"}) // blocked only in the sample room

	// A restart neither repeats the samples, nor restores one that the user has removed.
	remove := append([]string{"remove", "demo-2"}, dev.shell(t).flags...)
	if err := filtercmd.Command().Run(t.Context(), remove, io.Discard, io.Discard); err != nil {
		t.Fatal(err)
	}
	stop()
	start("--demo")
	defer stop()
	restartedAt := publish("demo-2", client.Message{Text: "back again"}).Seq
	await.True(t, "sample viewers chat in the same room", func() bool { return head("demo-2") > restartedAt+1 })

	for room, want := range map[string]uint64{"demo": 1, "video:sample": 1, "lobby": 1, "video:sample-2": comments} {
		if got := head(room); got != want {
			t.Errorf("%s has %d messages, want %d", room, got, want)
		}
	}
	if got := board(); strings.Contains(got, "broccoli") {
		t.Errorf("the word list is back: %s", got)
	}
}

func TestDemoNeedsThreeRegions(t *testing.T) {
	cfg := Default()
	cfg.Demo, cfg.Regions = true, []string{"eu", "us"}
	if err := cfg.Validate(); err == nil || !strings.Contains(err.Error(), "at least 3 regions") {
		t.Errorf("got %v", err)
	}
}
