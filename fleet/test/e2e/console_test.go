package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestConsole drives the console of "barrage federation" with Chromium, over three
// regions. With BARRAGE_CONSOLE_SCREENSHOT it also writes pictures there.
func TestConsole(t *testing.T) {
	t.Parallel()
	node := browser(t)
	d := startDev(t, "--regions", "eu,us,ap")
	defer d.enter(t, 0, "ann", "lobby").leave()

	dir := t.TempDir()
	secure, key := filepath.Join(dir, "tls"), filepath.Join(dir, "admin.pem")
	d.operator.tool(t, "cert", "issue", "--dir", filepath.Join(d.operator.dir, "..", "ca"), "--role", "federation", "--name", "office", "--out", secure)
	d.operator.tool(t, "token", "new-key", "--out", key)
	_, api := startOffice(t, "federation", []string{d.operator.server}, secure, filepath.Join(dir, "admin.pub.pem"),
		"--webhooks-secret", filepath.Join(d.operator.dir, "..", "federation", "webhooks.secret"), "--webhooks-loopback")
	d.operator.atLevel(t, rpc.LevelWebhooks)
	args := []string{"console.mjs", "http://" + api + "/", "lobby"}
	for _, role := range []string{"admin", "operator", "viewer"} {
		args = append(args, strings.TrimSpace(d.operator.tool(t, "token", "sign", "--key", key, "--user", role, "--admin", role)))
	}
	args = append(args, regexp.MustCompile(`http://\S+/#token=\S+`).FindString(d.said(t)))
	if picture := os.Getenv("BARRAGE_CONSOLE_SCREENSHOT"); picture != "" {
		args = append(args, picture)
	}
	script(t, node, args...)
}
