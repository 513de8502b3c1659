package e2e

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/core/backup/location/s3test"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBackupGuide(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	need.Program(t, "age-keygen")
	s3, dir := s3test.Start(t), t.TempDir()
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 2})
	o := c.CLI(t, 0)
	succeed(t, c.CA.Write(filepath.Join(dir, "pki")))
	succeed(t, os.Symlink(o.Program, filepath.Join(dir, "barrage")))

	o.Run(t, "room", "policy", "set", file(t, "policies.yaml", `policies:
  - {pattern: "archive-*", keep: forever, moderators: [mia]}
  - {pattern: "*", retain_messages: 1000000, retain_bytes: 1073741824, retain_age_ms: 604800000}
`))
	rooms := []string{"lobby", "archive-1", "archive-2"}
	enter := func(user, room string) *viewer {
		v := connect(t, c.Endpoints[0], user, c.Token)
		await.Success(t, "a join", func() error { return v.join(t.Context(), room, client.JoinOptions{}) })
		return v
	}
	for _, room := range rooms {
		enter("ann", room).post(t, "first in "+room)
		enter("bob", room).post(t, "second in "+room)
	}
	o.Run(t, "room", "mute", "lobby", "troll")
	policies := o.Run(t, "room", "policy", "show")

	shell := rig.CLI{Program: need.Program(t, "bash"), Env: append([]string{
		"PATH=" + dir + ":" + os.Getenv("PATH"), "BARRAGE_CORE_SERVER=" + o.Server, "BARRAGE_OPERATOR_TLS=" + o.Dir,
	}, s3.Env...)}
	run := func(node, script string) string {
		return shell.RunLocal(t, "-euc", `cd "$0"; `+strings.NewReplacer(
			"10.0.0.2:7000", c.Addresses[1], "10.0.0.3:7000", c.Addresses[2], "DATA", fmt.Sprintf("%q", filepath.Join(c.Dir, node)), "SOURCE", "backups/",
			"https://s3.example.com", s3.URL, "YOUR_KEY_ID", s3test.AccessKey, "YOUR_SECRET", s3test.SecretKey, "core restore", "core restore --yes",
		).Replace(script), dir)
	}

	blocks := guide.Read(t, "../../../docs/guide/backup.md")
	followed := map[string]bool{}
	follow := func(heading string) string {
		followed[heading] = true
		return run("", blocks.Under(heading).Code(t))
	}

	wantText(t, follow("Take a backup"), "3 rooms", "1 sanction")
	wantText(t, follow("Encrypt"), "backup of everything")
	wantText(t, follow("Back up to a bucket"), "backup of everything", "backup of the settings")
	if keys := s3.Keys(t, ""); len(keys) != 2 {
		t.Errorf("the bucket has %q, want one backup of each content", keys)
	}
	wantText(t, follow("Rehearse a restore"), "3 rooms", "the same as in the sources")

	followed["Restore"] = true
	steps := blocks.Under("Restore")
	if len(steps) != 3 {
		t.Fatalf("the restore has %d code blocks, want 3", len(steps))
	}
	for _, p := range c.Cores {
		p.Kill()
	}
	for _, p := range c.Cores {
		run(p.Name, steps[0].Code)
	}
	run("c1", steps[1].Code)
	rig.Launch(t, c.Cores...)
	rig.WaitReady(t, c.Edges...)
	await.Success(t, "a healthy cluster", func() error {
		_, err := o.Try(t, "core", "status")
		return err
	})
	run("", steps[2].Code)

	follow("With placements")
	follow("Erasure")
	for _, block := range blocks {
		if !followed[block.Heading] {
			t.Errorf("these commands were not run: %s", block.Code)
		}
	}

	for _, room := range rooms {
		wantText(t, o.Run(t, "room", "history", room), "first in "+room, "second in "+room)
	}
	version := regexp.MustCompile(`(?m)^version: .*`)
	if got := o.Run(t, "room", "policy", "show"); version.ReplaceAllString(got, "") != version.ReplaceAllString(policies, "") {
		t.Errorf("the policies are\n%s\nwant\n%s", got, policies)
	}
	enter("troll", "lobby").refused(t, "hello", protocol.Muted)

	c.Cores[1].Kill() // the first node in the guide's --server
	wantText(t, follow("Back up to a bucket"), "another node was used")
}
