package e2e

import (
	"encoding/json"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

var devToken = regexp.MustCompile(`export TOKEN=(\S+)`)

func (d *dev) backEndToken(t *testing.T) string {
	t.Helper()
	granted := devToken.FindStringSubmatch(d.Output(t))
	if granted == nil {
		t.Fatalf("the greeting has no token for back ends:\n%s", d.Output(t))
	}
	return granted[1]
}

func TestClientsGeneratedFromTheOpenAPIDocuments(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	node := need.Program(t, "node")
	need.NPM(t, webDir)
	d := startDev(t)
	console := d.console(t)
	tokens := []string{"TOKEN=" + d.backEndToken(t), "ADMIN_TOKEN=" + strings.TrimPrefix(console.Fragment, "token=")}
	script(t, "env", append(tokens, node, "generated/run.mjs", "http://"+d.pages[0], "http://"+console.Host)...)
}

// TestServerAPIGuide runs the programs in docs/examples/server-api unchanged, each against its
// own dev server, with the token that the server prints.
func TestServerAPIGuide(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	for _, c := range []struct {
		file string
		run  []string
	}{
		{"shop.sh", []string{need.Program(t, "bash"), "-eu"}},
		{"shop.mjs", []string{need.Program(t, "node")}},
		{"shop.py", []string{need.Program(t, "python3")}},
		{"shop.php", []string{need.Program(t, "php")}},
		{"shop.go", []string{need.Program(t, "go"), "run"}},
	} {
		t.Run(c.file, func(t *testing.T) {
			d := startDev(t)
			token := d.backEndToken(t)
			api := "http://" + d.pages[0] + "/v1"
			path := exampleProgram(t, "server-api", c.file)
			cmd := exec.CommandContext(t.Context(), c.run[0], append(c.run[1:], path)...)
			cmd.Env = append(os.Environ(), "API="+api, "TOKEN="+token)
			if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "Sold out!") {
				t.Fatalf("%v\n%s", err, out)
			}
			for room, want := range map[string]string{"live:42": "Sold out! Back at 8", "live:43": "Back at 8"} {
				if got := strings.Join(textsOf(t, api+"/rooms/"+room+"/messages", token), " "); got != want {
					t.Errorf("%s has %q; want %q", room, got, want)
				}
			}
			if muted := d.operator.Run(t, "room", "sanctions", "live:42"); !strings.Contains(muted, "bob") {
				t.Errorf("bob is not muted: %s", muted)
			}
		})
	}
}

// textsOf reads a room's history over the API.
func textsOf(t *testing.T, url, token string) (texts []string) {
	t.Helper()
	body, err := rig.Fetch(t.Context(), url, "Authorization", "Bearer "+token)
	var page struct{ Messages []struct{ Text string } }
	if err != nil || json.Unmarshal([]byte(body), &page) != nil {
		t.Fatalf("%s: %v\n%s", url, err, body)
	}
	for _, m := range page.Messages {
		texts = append(texts, m.Text)
	}
	return texts
}
