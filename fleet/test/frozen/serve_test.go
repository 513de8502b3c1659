package frozen

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The core machine and the edge machine of a release start again, with their keys and their data.
func TestFrozenMachines(t *testing.T) {
	need.Tier(t, need.Slow)
	for _, release := range releasesWith(t, "serve.zip") {
		t.Run(filepath.Base(release), func(t *testing.T) {
			dir := unzip(t, filepath.Join(release, "serve.zip"))
			coreAddress := rig.FreeAddress(t)
			extendCA(t, dir)
			setPeer(t, filepath.Join(dir, "edge", "machine.json"), coreAddress)

			// The edge's certificate has expired or soon will. Without it, the machine always has
			// to prove itself with its key.
			check(t, os.RemoveAll(filepath.Join(dir, "edge", "certs")))

			// These tokens are signed first, so they fail if a start replaces the keys.
			c := machineClient(t, inProcess(t), dir)
			troll := c.member("troll")

			startMachine(t, inProcess(t), dir, "core", "--core-listen", coreAddress)
			await.True(t, "the cluster has the machine's new address", func() bool {
				return strings.Contains(string(c.run("core join-info -o json")), coreAddress)
			})
			c.edge, _ = startMachine(t, inProcess(t), dir, "edge")
			troll.edge = c.edge

			continueTrack(c, "video:1")
			troll.publishFails("lobby", "hello", "banned")
			awaitWordList(c)
			c.run("serve invite --role edge")
			await.True(t, "the console shows the recorded drill", func() bool {
				_, drills := admin(c).try("GET /v1/drills", "")
				return strings.Contains(string(drills), "practice")
			})
		})
	}
}

// freezeMachines saves the directories of "barrage serve". They get only data that is kept
// forever, because a test cannot set that command's clock.
func freezeMachines(t *testing.T, release program, out string) {
	dir := t.TempDir()
	_, stopCore := startMachine(t, release, dir, "core", "--core-listen", rig.FreeAddress(t))
	c := machineClient(t, release, dir)
	c.run("room policy set testdata/input/policies-before-move.yaml")
	c.run("room ban * troll")

	invitation := strings.TrimSpace(string(c.run("serve invite --role edge")))
	var stopEdge func()
	c.edge, stopEdge = startMachine(t, release, dir, "edge", "--join", invitation)
	c.run("filter push testdata/input/words.list --key", filepath.Join(dir, "core", "keys", "filter.key"))
	populateTrack(c, "video:1")
	admin(c).send("POST /v1/drill", `{"part": "edge", "name": "edge", "for_ms": 1000, "reason": "practice"}`)
	await.True(t, "the drill has a verdict", func() bool {
		drills := string(admin(c).send("GET /v1/drills", ""))
		return strings.Contains(drills, "practice") && !strings.Contains(drills, `"pending"`)
	})
	c.run("serve rotate-key") // it is not finished, so the machines keep two keys
	stopEdge()
	stopCore()

	// Leave an address in the data that cannot belong to another program when the test runs.
	_, stopCore = startMachine(t, release, dir, "core", "--core-listen", rig.FreeAddress(t), "--core-advertise", anyPort)
	await.True(t, "the cluster has the last address", func() bool {
		return strings.Contains(string(c.run("core join-info -o json")), anyPort)
	})
	stopCore()

	removeClock(t, filepath.Join(dir, "core", "core"))
	writeZip(t, dir, filepath.Join(out, "serve.zip"))
}

// machineClient returns a back end's client whose commands run on the core machine.
func machineClient(t *testing.T, barrage program, dir string) client {
	t.Setenv("BARRAGE_DATA", filepath.Join(dir, "core"))
	t.Setenv("BARRAGE_CONTEXTS_FILE", filepath.Join(t.TempDir(), "contexts.json"))
	c := barrage.client(t)
	c.tokenKey = filepath.Join(dir, "core", "keys", "tokens.key")
	return c.backEnd()
}

// admin returns a client whose requests go to the admin API of the core machine.
func admin(c client) client {
	link := strings.TrimSpace(string(c.run("serve console")))
	c.edge, c.token, _ = strings.Cut(link, "/#token=")
	return c
}

// startMachine serves the folder name in dir, and waits until the machine is ready.
func startMachine(t *testing.T, barrage program, dir, name string, flags ...string) (baseURL string, stop func()) {
	clients := rig.FreeAddress(t)
	status := rig.FreeAddress(t)
	args := append([]string{
		"serve", "--data", filepath.Join(dir, name), "--name", name, "--domain", "localhost", "--tls", "proxy",
		"--listen-http", clients, "--ops-listen", status, "--console-listen", rig.FreeAddress(t),
		"--core-heartbeat", "200ms", "--storage-ballast", "0", "--drain", "1ms", "--log-level", "warn",
	}, flags...)

	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := barrage(ctx, args, io.Discard); ctx.Err() == nil {
			t.Errorf("the %s machine has exited: %v", name, err)
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)

	await.True(t, "the "+name+" machine is ready", func() bool {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+status+"/readyz", nil)
		check(t, err)
		res, err := http.DefaultClient.Do(req)
		if err != nil {
			return false
		}
		defer res.Body.Close()
		return res.StatusCode == http.StatusOK
	})
	return "http://" + clients, stop
}

// extendCA makes the frozen CA valid today. Its key and its other fields stay.
func extendCA(t *testing.T, dir string) {
	keys := filepath.Join(dir, "core", "keys")
	pair, err := tls.LoadX509KeyPair(filepath.Join(keys, "ca.crt"), filepath.Join(keys, "ca.key"))
	check(t, err)

	ca := pair.Leaf
	lifetime := ca.NotAfter.Sub(ca.NotBefore)
	ca.NotBefore = time.Now().Add(-time.Hour)
	ca.NotAfter = ca.NotBefore.Add(lifetime)
	der, err := x509.CreateCertificate(rand.Reader, ca, ca, ca.PublicKey, pair.PrivateKey)
	check(t, err)

	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	for _, name := range []string{"core", "edge"} {
		check(t, os.WriteFile(filepath.Join(dir, name, "keys", "ca.crt"), text, 0o600))
	}
}

func setPeer(t *testing.T, machineFile, address string) {
	text, err := os.ReadFile(machineFile)
	check(t, err)
	fields := decode[map[string]any](t, text)
	fields["peers"] = []string{address}

	text, err = json.Marshal(fields)
	check(t, err)
	check(t, os.WriteFile(machineFile, text, 0o600))
}
