package e2e

import (
	"context"
	"fmt"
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
	tool := func(args ...string) string {
		out, err := d.operator.local(t, args...)
		if err != nil {
			t.Fatalf("barrage %s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(out)
	}
	tool("cert", "issue", "--dir", filepath.Join(d.operator.dir, "..", "ca"), "--role", "federation", "--name", "office", "--out", secure)
	tool("token", "new-key", "--out", key)
	ports := freePorts(t, 2)
	api, status := fmt.Sprintf("127.0.0.1:%d", ports[0]), fmt.Sprintf("127.0.0.1:%d", ports[1])
	office := newProcess(t, "federation", d.operator.bin, status, "federation", "--core", d.operator.server, "--tls", secure,
		"--listen", api, "--ops-listen", status, "--auth-keys", "EdDSA:"+filepath.Join(dir, "admin.pub.pem"),
		"--webhooks-secret", filepath.Join(d.operator.dir, "..", "federation", "webhooks.secret"), "--webhooks-loopback")
	if err := office.start(); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	if err := office.ready(ctx); err != nil {
		t.Fatal(err)
	}
	d.operator.atLevel(t, rpc.LevelWebhooks)
	args := []string{"console.mjs", "http://" + api + "/", "lobby"}
	for _, role := range []string{"admin", "operator", "viewer"} {
		args = append(args, tool("token", "sign", "--key", key, "--user", role, "--admin", role))
	}
	args = append(args, regexp.MustCompile(`http://\S+/#token=\S+`).FindString(d.said(t)))
	if picture := os.Getenv("BARRAGE_CONSOLE_SCREENSHOT"); picture != "" {
		args = append(args, picture)
	}
	script(t, node, args...)
}
