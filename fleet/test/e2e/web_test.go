package e2e

import (
	"context"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

const (
	webDir = "web"
	// scriptTime bounds one script on a busy machine.
	scriptTime = 3 * time.Minute
)

// script runs one of the scripts and expects it to pass all of its steps.
func script(t *testing.T, command string, args ...string) {
	t.Helper()
	scriptWithin(t, scriptTime, command, args...)
}

// scriptWithin is script with another time limit.
func scriptWithin(t *testing.T, limit time.Duration, command string, args ...string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, command, args...)
	cmd.Dir = webDir
	out, err := cmd.CombinedOutput()
	t.Logf("%s", out)
	if err != nil {
		t.Fatalf("%s %s: %v", command, strings.Join(args, " "), err)
	}
	if !strings.Contains(string(out), " passed, 0 failed") {
		t.Fatal("it did not say how many steps it passed")
	}
}

func TestIndependentClient(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := need.Program(t, "node")
	d := startDev(t)
	d.moderator(t)
	script(t, node, "--no-warnings", "client.mjs", d.endpoint(0), "mia")
}

var devWebTransport = regexp.MustCompile(`WebTransport (https://\S+), whose certificate has the SHA-256 ([0-9a-f]{64})`)

// chromium is the path of Chromium or Chrome, or empty. The scripts find it in CHROMIUM.
var chromium = sync.OnceValue(func() string {
	for _, name := range []string{
		os.Getenv("CHROMIUM"), "chromium", "chromium-browser", "google-chrome",
		"/Applications/Google Chrome.app/Contents/MacOS/Google Chrome",
	} {
		if path, err := exec.LookPath(name); err == nil && os.Setenv("CHROMIUM", path) == nil {
			return path
		}
	}
	return ""
})

// browser finds node, Chromium and its driver, and returns the path of node.
func browser(t *testing.T) string {
	t.Helper()
	node := need.Program(t, "node")
	if chromium() == "" {
		t.Skip("needs the program chromium, which is not in PATH; CHROMIUM may name it, or Chrome")
	}
	need.NPM(t, webDir)
	return node
}

func TestPageDeliversAMessage(t *testing.T) {
	need.Tier(t, need.Smoke)
	t.Parallel()
	node := browser(t)
	script(t, node, "page.mjs", "http://"+startDev(t).pages[0]+"/")
}

// TestBrowser drives the page with Chromium, and the SDK over WebTransport.
func TestBrowser(t *testing.T) {
	need.Tier(t, need.Slow)
	node := browser(t)
	need.NPM(t, sdkDir)
	d := startDev(t, "--quic", "127.0.0.1:0")
	d.moderator(t)
	web := devWebTransport.FindStringSubmatch(d.Output(t))
	if web == nil {
		t.Fatalf("the greeting says nothing of WebTransport:\n%s", d.Output(t))
	}
	script(t, node, "webtransport.mjs", "http://"+d.pages[0]+"/", web[1], web[2])
	script(t, node, "browser.mjs", "http://"+d.pages[0]+"/")
}

// TestPlayers shows a track in the real DPlayer, ArtPlayer and danmaku, and in the SDK's flying layer, with the code of
// docs/guide/recorded-video.md.
func TestPlayers(t *testing.T) {
	need.Tier(t, need.Slow)
	node := browser(t)
	d := startDev(t)
	script(t, "env", "TOKEN="+d.backEndToken(t), node, "--no-warnings", "players.mjs", "http://"+d.pages[0])
	d.operator.Run(t, "room", "policy", "set", tempfile.Write(t, "policies.yaml", `policies: [{pattern: "private:*", track: "on"}]`))
	script(t, node, "--no-warnings", "players.mjs", "http://"+d.pages[0], "private")
}
