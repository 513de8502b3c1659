package e2e

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// Release 0.3.0 imports a file and copies a live room. This version repeats both, before and after a restore.
func TestUpgradeRecognisesEarlierImports(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, api := releases[2].startCluster(t, rig.ClusterOptions{Shards: 1, NoEdges: true}), rig.FreeAddress(t)
	c.AddEdge(t, "--listen-api", api)
	rig.Launch(t, c.Edges...)
	o := c.CLI(t, 0)
	o.Program = c.Program
	granted := strings.Fields(o.RunLocal(t, "token", "sign", "--key", c.KeyFile, "--user", "site", "--room", "*=moderator,speak,manage"))[0]
	o.AwaitLevel(t, rpc.LevelTracks)
	o.Run(t, "room", "policy", "set", tempfile.Write(t, "policies.yaml", `policies: [{pattern: "video:*", track: "on"}]`))
	post := func(path, body string) {
		await.True(t, "the edge accepts "+path, func() bool {
			a, err := rig.Send(t.Context(), http.MethodPost, "http://"+api+"/v1/rooms/"+path, body, "Authorization", "Bearer "+granted)
			return err == nil && a.Status == http.StatusOK
		})
	}
	track := func(args ...string) string {
		return o.RunLocal(t, append(append([]string{"track"}, args...), "--server", "http://"+api, "--token", granted)...)
	}
	xml := `<i><d p="9,1,255,ann">blue</d><d p="9,1,65280">green</d>`
	for i := range 30 {
		xml += fmt.Sprintf(`<d p="%d,1,25,16777215,1750000000,0,0,12345">text %d</d>`, i/10, i)
	}
	input, zero := tempfile.Write(t, "comments.xml", xml+"</i>"), fmt.Sprint(time.Now().Add(-time.Minute).UnixMilli())
	repeat := func(imported, copied string) {
		t.Helper()
		post("video:file/comments", `{"comments":[]}`)
		wantText(t, track("import", "video:file", input), imported)
		wantText(t, track("from-live", "video:copy", "live", "--zero", zero), copied)
	}
	for i := range 5 {
		post("live/messages", fmt.Sprintf(`{"text":"text %d","as":"ann"}`, i))
	}
	repeat("imported 5 comments; the track already had 27", "imported 5 comments")
	post("video:file/moderation", `{"action":"retract","seq":3}`)
	post("video:copy/moderation", `{"action":"retract","seq":1}`)

	o.Program = rig.Binary(t)
	for _, p := range c.All() {
		p.Kill()
		p.Program, p.Env = o.Program, append(p.Env, "BARRAGE_LEVEL_AFTER=0s")
	}
	rig.Launch(t, c.All()...)
	o.AwaitLevel(t, rpc.LevelImports)
	post("live/messages", `{"text":"after the upgrade","as":"ann"}`)
	repeat("imported 27 comments; the track already had 5", "imported 1 comment; the track already had 5")

	o.RunLocal(t, "core", "restore", "--from", strings.Join(loseCores(t, c, 0, 1), ","), "--data", filepath.Join(c.Dir, "c1"), "--node", "c1", "--yes")
	rig.Launch(t, c.Cores...)
	rig.WaitReady(t, c.Edges...)
	repeat("imported 0 comments; the track already had 32", "imported 0 comments; the track already had 6")
	for room, want := range map[string]int{"video:file": 31, "video:copy": 5} {
		if got := track("export", room); strings.Count(got, `"at_ms"`) != want || strings.Contains(got, `"text 0"`) {
			t.Errorf("%s should have %d comments, without the retracted one:\n%s", room, want, got)
		}
	}
}
