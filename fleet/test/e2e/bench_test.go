package e2e

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/bench/loadgen"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestBenchUsesTheEncryptedTransports(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux counts the bytes of a connection")
	}
	ca, err := pki.NewCA("web", time.Now().Add(-time.Hour))
	if err != nil {
		t.Fatal(err)
	}
	web := t.TempDir()
	rig.Issue(t, ca, pki.Core, "web", web)
	c := rig.StartCluster(t, rig.ClusterOptions{EdgeFlags: []string{
		"--listen-https", "127.0.0.1:0", "--listen-quic", "127.0.0.1:0",
		"--listen-cert", filepath.Join(web, "tls.crt"), "--listen-key", filepath.Join(web, "tls.key"),
	}})
	// fanout fails the test unless every member gets every message.
	fanout := func(scheme, flags string) (report loadgen.Report) {
		t.Helper()
		server := regexp.MustCompile(scheme + `://[^ \]]+`).FindString(c.Edges[0].Output(t))
		cmd := exec.CommandContext(t.Context(), rig.Binary(t), append(strings.Fields(
			"bench fanout --members 40 --rate 50 --size 2000 --warmup 0s --duration 2s --drain 1m "+flags),
			"--server", server, "--token-key", c.KeyFile, "--ca", filepath.Join(web, "ca.crt"))...)
		var progress strings.Builder
		cmd.Stderr = &progress
		out, err := cmd.Output()
		if err == nil {
			err = json.Unmarshal(out, &report)
		}
		if err != nil || report.Delivered == 0 {
			t.Fatalf("%s: %v\n%s", cmd, err, &progress)
		}
		return report
	}
	fanout("quic", "")
	fanout("https", "")
	plain := fanout("wss", "--encoding json --resume-tls").BytesPerDelivery
	compressed := fanout("wss", "--encoding json --compress").BytesPerDelivery
	// Each of these texts shrinks by a sixth or more, so the result does not depend on how they are batched.
	if plain < 2000 || plain > 2600 || compressed < 500 || compressed > 0.9*plain {
		t.Errorf("a text of 2,000 B takes %.0f B on the wire, and %.0f B with compression", plain, compressed)
	}
}
