package e2e

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestExternalChecks lets real edges ask the checks that docs/filter.md shows, one each.
func TestExternalChecks(t *testing.T) {
	t.Parallel()
	g := startTarget(t)
	secret := "whsec_" + base64.StdEncoding.EncodeToString([]byte(strings.Repeat("s", 32)))
	secretPath := file(t, "check.secret", secret+"\n")
	modules, err := filepath.Abs(filepath.Join(webDir, "node_modules"))
	if err != nil {
		t.Fatal(err)
	}
	ports := freePorts(t, 2)
	checks := []struct {
		file string
		run  []string
	}{
		{"check.mjs", []string{need(t, "node", "nodejs")}},
		{"check.php", []string{need(t, "php", "php-cli"), "-S", fmt.Sprint("127.0.0.1:", ports[1])}},
	}
	for i, c := range checks {
		dir := t.TempDir()
		path := filepath.Join(dir, c.file)
		if err := errors.Join(os.Symlink(modules, filepath.Join(dir, "node_modules")), os.WriteFile(path, []byte(guideFile(t, "filter.md", c.file)), 0o600)); err != nil {
			t.Fatal(err)
		}
		p := newProcess(t, c.file, c.run[0], "", append(c.run[1:], path)...)
		p.env = []string{"CHECK_SECRET=" + secret, fmt.Sprint("PORT=", ports[i])}
		if err := p.start(); err != nil {
			t.Fatal(err)
		}
		url := fmt.Sprintf("http://127.0.0.1:%d/", ports[i])
		within(t, c.file+" refuses a request without a signature", func() error {
			req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, url, strings.NewReader(`{"text":"hello"}`))
			if err != nil {
				return err
			}
			resp, err := http.DefaultClient.Do(req)
			if err != nil {
				return err
			}
			_ = resp.Body.Close()
			if resp.StatusCode != http.StatusUnauthorized {
				return fmt.Errorf("it answers %s", resp.Status)
			}
			return nil
		})
		e := g.edges[i]
		e.stop(settle)
		e.args = append(e.args, "--filter-hook-address", url, "--filter-hook-secret", secretPath, "--filter-hook-deadline", "5s")
		if err := e.start(); err != nil {
			t.Fatal(err)
		}
	}
	g.waitReady(t, g.edges...)
	g.setPolicies(t, &rpc.Policy{Pattern: "*", Hook: "closed"})
	for i, c := range checks {
		v := connect(t, g.endpoints[2*i], "ann", g.token)
		if err := v.join(t.Context(), "lobby", client.JoinOptions{}); err != nil {
			t.Fatal(err)
		}
		v.say(t, "hello")
		v.refused(t, "FREE coins for all", protocol.Blocked)
		for verdict, want := range map[string]float64{"pass": 1, "block": 1} {
			if n := metric(t, g.edges[i], fmt.Sprintf(`barrage_filter_hook_answers_total{verdict=%q}`, verdict)); n != want {
				t.Errorf("%s: %v answers %s, want %v", c.file, n, verdict, want)
			}
		}
	}
}
