package e2e

import (
	"context"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/token"
)

// A federation process may be upgraded before core. It then says what core lacks.
func TestUpgradeOfTheAdminAPIBeforeCore(t *testing.T) {
	need.Tier(t, need.Upgrade)
	t.Parallel()
	from := releases[1] // the last one without these operations
	old := rig.CLI{Program: from.program(t)}
	c := from.startCluster(t, rig.ClusterOptions{NoEdges: true})
	_, api := rig.StartFederation(t, "office", c.Addresses, c.FederationDir, c.PublicKeyFile)
	dir := t.TempDir()
	old.RunLocal(t, "filter", "key", "--out", dir)
	old.RunLocal(t, "filter", "compile", wordList(t, "block", blockedWord), "--name", "chat", "--key", filepath.Join(dir, "filter.key"), "-o", filepath.Join(dir, "bundle"))
	bundle, err := os.ReadFile(filepath.Join(dir, "bundle"))
	succeed(t, err)
	const tooOld = "core_too_old"
	for _, request := range []struct{ method, path, body, want string }{
		{"GET", "filters", "", `"sets"`},
		{"GET", "replicas", "", `"leader"`},
		{"GET", "level", "", `"summary"`},
		{"PUT", "filters/chat", fmt.Sprintf(`{"bundle":%q}`, base64.StdEncoding.EncodeToString(bundle)), tooOld},
		{"DELETE", "filters/chat", "", tooOld},
		{"DELETE", "nodes/c3", "", tooOld},
		{"PUT", "level", `{"hold":true}`, tooOld},
		{"POST", "replicas/compare", "", tooOld},
		{"POST", "drill", `{"part":"core","name":"c3","for_ms":1000}`, tooOld},
		{"DELETE", "drill", "", tooOld},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
		rig.Eventually(t, ctx, request.method+" "+request.path, func() error {
			req, err := http.NewRequestWithContext(ctx, request.method, "http://"+api+"/v1/"+request.path, strings.NewReader(request.body))
			succeed(t, err)
			req.Close = true
			req.Header.Set("Authorization", "Bearer "+c.Sign(t, "ada", token.Claims{Admin: "admin"}))
			res, err := http.DefaultClient.Do(req)
			if err != nil {
				return err
			}
			defer res.Body.Close()
			if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), request.want) {
				return fmt.Errorf("got %s, want %s", text, request.want)
			}
			return nil
		})
		cancel()
	}
}
