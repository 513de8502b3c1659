package e2e

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/proc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

const appsDir = "apps"

// compileTypeScript bundles a file of appsDir without its packages. It is for browsers, and for scripts
// that import the SDK's sources, which Node cannot run: they name each other as .js files.
func compileTypeScript(t *testing.T, name string) string {
	t.Helper()
	need.NPM(t, sdkDir)
	cmd := exec.CommandContext(t.Context(), sdkDir+"/node_modules/.bin/esbuild", filepath.Join(appsDir, name),
		"--bundle", "--format=esm", "--packages=external", "--log-level=error")
	cmd.Stderr = t.Output()
	code, err := cmd.Output()
	if err != nil {
		t.Fatalf("compile %s: %v", name, err)
	}
	return string(code)
}

// TestMetroAndHermes bundles the packed SDK with Metro, and runs it in Hermes against a real edge.
func TestMetroAndHermes(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	node := need.Program(t, "node")
	if runtime.GOOS == "linux" && runtime.GOARCH != "amd64" {
		t.Skip("needs Hermes, whose npm package has no build for this CPU")
	}
	need.NPM(t, appsDir)
	need.NPM(t, sdkDir)
	script(t, node, "--no-warnings", "../"+appsDir+"/metro.ts", t.TempDir(), startDev(t).endpoint(0))
}

// firefoxPrefs sends Firefox's background requests to the test's server. Loopback addresses bypass a proxy.
const firefoxPrefs = `user_pref("network.proxy.type", 1);
user_pref("network.proxy.http", "127.0.0.1");
user_pref("network.proxy.http_port", %[1]d);
user_pref("network.proxy.ssl", "127.0.0.1");
user_pref("network.proxy.ssl_port", %[1]d);
user_pref("network.proxy.failover_direct", false);
user_pref("network.proxy.allow_bypass", false);
user_pref("network.dns.disabled", true);
user_pref("network.trr.mode", 5);
user_pref("network.captive-portal-service.enabled", false);
user_pref("network.connectivity-service.enabled", false);
user_pref("dom.ipc.processPrelaunch.enabled", false);
`

const firefoxPage = `<!doctype html><meta charset="utf-8"><body data-edge="%s">
<script type="importmap">{"imports": {"@barrage-im/client": "%[1]s/sdk/barrage.js"}}</script>
<script>addEventListener("error", (e) => fetch("/result", {method: "POST", body: e.message ?? "a script did not load"}), true)</script>
<script type="module">%s</script>`

// TestFirefox runs the SDK that an edge serves. Playwright cannot drive a stock Firefox, so the page posts its result.
func TestFirefox(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	firefox := need.Program(t, "firefox")
	page := fmt.Sprintf(firefoxPage, "http://"+startDev(t).pages[0], compileTypeScript(t, "firefox.ts"))
	result := make(chan string, 1)
	mux := http.NewServeMux()
	mux.HandleFunc("GET /chat", func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, page) })
	mux.HandleFunc("POST /result", func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		select {
		case result <- string(body):
		default:
		}
	})
	site := httptest.NewServer(mux)
	defer site.Close()

	profile := filepath.Dir(tempfile.Write(t, "user.js", fmt.Sprintf(firefoxPrefs, netip.MustParseAddrPort(site.Listener.Addr().String()).Port())))
	var output strings.Builder
	cmd := exec.CommandContext(t.Context(), firefox, "--headless", "--no-remote", "--profile", profile, site.URL+"/chat")
	cmd.Env = append(os.Environ(), "HOME="+profile, "MOZ_CRASHREPORTER_DISABLE=1")
	cmd.Stdout, cmd.Stderr, cmd.WaitDelay = &output, &output, 10*time.Second
	cmd.SysProcAttr = proc.Child(syscall.SIGKILL)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	got := "no result in time"
	select {
	case got = <-result:
	case <-time.After(scriptTime):
	}
	_ = cmd.Process.Kill()
	_ = cmd.Wait()
	if got != "passed" {
		t.Fatalf("%s\n%s", got, output.String())
	}
}
