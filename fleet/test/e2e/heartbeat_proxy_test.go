package e2e

import (
	"fmt"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// startHAProxy starts a proxy that closes connections after a silence of limit, and returns its address.
func startHAProxy(t *testing.T, to string, limit time.Duration) string {
	t.Helper()
	address := rig.FreeAddress(t)
	conf := tempfile.Write(t, "haproxy.cfg", fmt.Sprintf(`global
  maxconn 100
listen edges
  mode http
  bind %s
  timeout connect 10s
  timeout client %[3]dms
  timeout server %[3]dms
  server edge %[2]s
`, address, to, limit.Milliseconds()))
	rig.NewProcess(t, "haproxy", need.Program(t, "haproxy"), "", "-db", "-f", conf).Start(t)
	return address
}

// Hidden pages learn the limit of a real proxy, and again when it has fallen to less than half. Pages
// with the SDK of 0.2.0, which does not report an early disconnect, learn it too.
func TestLongPagesLearnTheLimitOfAProxy(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	const floor, high, low = 2 * time.Second, 11 * time.Second, 4 * time.Second
	node := need.Program(t, "node")
	need.NPM(t, webDir)
	old := releases[slices.IndexFunc(releases, func(r release) bool { return r.name == "0.2.0" })]
	bundles := map[string]string{
		"current": "../" + sdkDir + "/barrage.js", // the script runs in webDir
		old.name:  tempfile.Write(t, "barrage.js", old.source(t, "protocol/js/barrage.js")),
	}
	var all sync.WaitGroup // the pages only wait, so they run at once whatever -parallel is
	defer all.Wait()
	for name, start := range map[string]func(*testing.T, string, time.Duration) string{
		"HAProxy": startHAProxy,
		"nginx": func(t *testing.T, to string, limit time.Duration) string {
			t.Helper()
			return startNginx(t, to, fmt.Sprintf("proxy_read_timeout %dms;", limit.Milliseconds()))
		},
	} {
		for sdk, bundle := range bundles {
			all.Go(func() {
				t.Run(name+"/"+sdk, func(t *testing.T) {
					c, _ := twoRegions(t, "--heartbeat-floor", floor.String(), "--heartbeat-cap", "1m")
					rig.Launch(t, c.Edges[0])
					edge := c.Edges[0].Args[slices.Index(c.Edges[0].Args, "--listen-http")+1]
					args := []string{"heartbeat-proxy.mjs", bundle}
					for _, user := range []string{"ann", "ben"} {
						token, err := c.Token(user)
						if err != nil {
							t.Fatal(err)
						}
						args = append(args, token)
					}
					for _, limit := range []time.Duration{high, low} {
						args = append(args, start(t, edge, limit), strconv.FormatInt(limit.Milliseconds(), 10))
					}
					scriptWithin(t, 10*time.Minute, node, args...) // each heartbeat that a busy machine delays costs a silence
				})
			})
		}
	}
}

func TestLongLockedPhoneIsNotTakenForAProxy(t *testing.T) {
	need.Tier(t, need.Long)
	t.Parallel()
	node := need.Program(t, "node")
	need.NPM(t, webDir)
	c, _ := twoRegions(t, "--heartbeat-floor", "2s")
	rig.Launch(t, c.Edges[0])
	edge := c.Edges[0].Args[slices.Index(c.Edges[0].Args, "--listen-http")+1]
	token, err := c.Token("ann")
	if err != nil {
		t.Fatal(err)
	}
	scriptWithin(t, 2*time.Minute, node, "heartbeat-locked.mjs", "../"+sdkDir+"/barrage.js", token, edge)
}
