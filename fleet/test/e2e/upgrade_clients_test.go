package e2e

import (
	"context"
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

// The SDKs of all releases stay in a room that uses everything, while its settings change under their messages.
func TestUpgradeLeavesReleasedClientsWorking(t *testing.T) {
	need.Tier(t, need.Upgrade)
	t.Parallel()
	s := startStreamingSite(t)
	shop := s.Sign(t, "shop", token.Claims{Rooms: backEndGrants})
	program, err := os.ReadFile("testdata/released_client.go")
	succeed(t, err)
	var lines []string
	for _, adjective := range []string{"red", "green", "small", "quick", "quiet"} {
		for _, noun := range []string{"fox", "river", "window", "garden"} {
			lines = append(lines, adjective+" "+noun)
		}
	}
	want := append([]string{"paid", "blocked", "held"}, lines...)
	for _, r := range releases {
		sdk := tempfile.Write(t, "sdk.mjs", r.source(t, r.sdk))
		for language, command := range map[string][]string{
			"go": {r.withSDK(t, string(program))},
			"js": {need.Program(t, "node"), "--no-warnings", "testdata/released_client.mjs", sdk},
		} {
			room := language + r.name
			mia := s.person(t, 1, "mia-"+room, withRole(protocol.RoleOwner))
			s.request(t, shop, http.StatusOK, "POST", "/rooms/"+room+"/messages", `{"as":"bob","kind":"paid","text":"paid","profile":{"badges":["patron"]}}`)
			mia.does(protocol.OK, `configure {room: %q set {writers: "tags" tags: "sub" pinned {seq: 1} data: "x" raid: true slow_mode_ms: 1 moderators: "max" words: "coins"}}`, room)

			bearer := s.Sign(t, "old", token.Claims{Tags: []string{"sub"}, Profile: &token.Profile{Badges: []string{"sub"}}})
			ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
			cmd := exec.CommandContext(ctx, command[0], slices.Concat(command[1:], []string{s.Endpoints[0], room, bearer}, lines)...)
			var out strings.Builder
			cmd.Stdout, cmd.Stderr = &out, &out
			succeed(t, cmd.Start())
			ended := make(chan error, 1)
			go func() { ended <- cmd.Wait() }()
			for n := 0; len(ended) == 0; n++ {
				if f := mia.finish(mia.begin(`configure {room: %q set {words: ["coins", "word%d"]}}`, room, n)); f.GetError().GetCode() == uint32(protocol.RateLimited) {
					time.Sleep(time.Duration(f.GetError().GetRetryAfterMs()) * time.Millisecond)
				}
			}
			cancel()
			var got []string
			if err := <-ended; err != nil || json.Unmarshal([]byte(out.String()), &got) != nil || !slices.Equal(got, want) {
				t.Errorf("%s: %v\n%s", room, err, out.String())
			}
		}
	}
}
