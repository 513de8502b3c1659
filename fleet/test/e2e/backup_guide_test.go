package e2e

import (
	"fmt"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/barrage-im/barrage/core/backup/location/s3test"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

func TestBackupGuide(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	need.Program(t, "age-keygen")
	s3 := s3test.Start(t)
	c := rig.StartCluster(t, rig.ClusterOptions{Shards: 2})
	o := c.CLI(t, 0)

	o.Run(t, "room", "policy", "set", tempfile.Write(t, "policies.yaml", `policies:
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

	r := readGuide(t, "backup.md")
	succeed(t, c.CA.Write(filepath.Join(r.dir, "pki")))
	r.useServer(append([]string{"BARRAGE_CORE_SERVER=" + o.Server, "BARRAGE_OPERATOR_TLS=" + o.Dir}, s3.Env...)...)
	r.replace("10.0.0.2:7000", c.Addresses[1])
	r.replace("10.0.0.3:7000", c.Addresses[2])
	r.replace("https://s3.example.com", s3.URL)
	r.replace("YOUR_KEY_ID", s3test.AccessKey)
	r.replace("YOUR_SECRET", s3test.SecretKey)
	r.replace("SOURCE", "backups/")
	r.replace("core restore", "core restore --yes")
	useDataOf := func(node string) { r.replace("DATA", fmt.Sprintf("%q", filepath.Join(c.Dir, node))) }
	backUpToBucket := r.take("Back up to a bucket")

	r.follow("Take a backup")
	wantText(t, r.follow("Take a backup"), "3 rooms", "1 sanction")
	wantText(t, r.follow("Take a backup"), "barrage-settings-", "1 sanction")

	r.follow("Encrypt")
	r.follow("Encrypt")
	wantText(t, r.follow("Encrypt"), "backup of everything")

	wantText(t, r.run(backUpToBucket), "backup of everything", "backup of the settings")
	if keys := s3.Keys(t, "chat/barrage-"); len(keys) != 2 {
		t.Errorf("the bucket has %q, want one backup of each content", keys)
	}

	wantText(t, r.follow("Rehearse a restore"), "backup of everything")
	wantText(t, r.follow("Rehearse a restore"), "3 rooms", "the same as in the sources")

	setAside := r.take("Restore")
	for _, p := range c.Cores {
		p.Kill()
	}
	for _, p := range c.Cores {
		useDataOf(p.Name)
		r.run(setAside)
	}
	useDataOf("c1")
	r.follow("Restore")
	rig.Launch(t, c.Cores...)
	rig.WaitReady(t, c.Edges...)
	await.Success(t, "a healthy cluster", func() error {
		_, err := o.Try(t, "core", "status")
		return err
	})
	r.follow("Restore")

	r.follow("With placements")
	r.follow("Erasure")

	for _, room := range rooms {
		wantText(t, o.Run(t, "room", "history", room), "first in "+room, "second in "+room)
	}
	version := regexp.MustCompile(`(?m)^version: .*`)
	if got := o.Run(t, "room", "policy", "show"); version.ReplaceAllString(got, "") != version.ReplaceAllString(policies, "") {
		t.Errorf("the policies are\n%s\nwant\n%s", got, policies)
	}
	enter("troll", "lobby").refused(t, "hello", protocol.Muted)

	c.Cores[1].Kill() // the first node in the guide's --server
	wantText(t, r.run(backUpToBucket), "another node was used")
}
