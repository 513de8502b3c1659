package serve

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/guide"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
	"github.com/barrage-im/barrage/protocol/token"
)

const (
	guidePage     = "../../../docs/guide/production.md"
	maxIdleMemory = 100e6 // private bytes of a single server
)

func TestProductionGuideNeedsFewCommands(t *testing.T) {
	blocks := guide.Read(t, guidePage)
	for section, limit := range map[string]int{"One machine": 3, "Three machines": 4} {
		if n := len(guideCommands(blocks, section)); n == 0 || n > limit {
			t.Errorf("%q has %d commands, want 1 to %d", section, n, limit)
		}
	}
}

// TestProductionGuide runs the guide's commands as printed, and then kills the first machine.
func TestProductionGuide(t *testing.T) {
	need.Tier(t, need.Long)
	need.Root(t, "to create network and mount namespaces")
	for _, program := range []string{"ip", "unshare", "nsenter", "curl", "pebble", "pebble-challtestsrv"} {
		need.Program(t, program)
	}
	needBrowser(t)
	blocks := guide.Read(t, guidePage)
	if os.Getenv(isolatedProgram) == "" {
		runIsolated(t)
		return
	}
	machines, pebble := startNetwork(t, "chat", "chat2", "chat3")
	first, trust := machines["chat"], &tls.Config{RootCAs: pebble.Roots}

	userToken := follow(t, guideCommands(blocks, "One machine"), machines, trust)
	chatInBrowser(t, blocks.Named(t, "index.html"), userToken, pebble.RootsFile)
	wantLittleMemory(t, first.server)
	first.run(t, "barrage config check --for serve -f "+tempfile.Write(t, "serve.yaml", blocks.Named(t, "serve.yaml")))

	follow(t, guideCommands(blocks, "Three machines"), machines, trust)
	for _, m := range machines {
		wantPrivatePorts(t, m)
	}
	killUnderLoad(t, trust, first, machines["chat2"], machines["chat3"])
}

type guideCommand struct{ machine, text string }

// guideCommands returns the commands of a section. The word after "sh" names a block's machine.
func guideCommands(blocks guide.Blocks, section string) (commands []guideCommand) {
	for _, block := range blocks.Under(section).In("sh") {
		for _, command := range regexp.MustCompile(`\n|&&|;`).Split(strings.TrimSpace(block.Code), -1) {
			commands = append(commands, guideCommand{block.Name, command})
		}
	}
	return commands
}

// follow runs commands, with the latest output in place of TOKEN, and returns that output.
func follow(t *testing.T, commands []guideCommand, machines map[string]*vm, trust *tls.Config) (output string) {
	for _, c := range commands {
		t.Logf("%s# %s", c.machine, c.text)
		m, text := machines[c.machine], strings.ReplaceAll(c.text, "TOKEN", output)
		switch {
		case m == nil:
			t.Fatalf("the block names the unknown machine %q", c.machine)
		case strings.HasPrefix(text, "barrage serve --"):
			m.server = rig.NewProcess(t, c.machine, "nsenter", "", m.shell("exec "+text)...)
			m.server.Start(t)
			awaitServer(t, m, trust)
		default:
			output = m.run(t, text)
		}
	}
	return output
}

// awaitServer waits for what a reader can see: the next steps, and a valid certificate.
func awaitServer(t *testing.T, m *vm, trust *tls.Config) {
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(t, ctx, m.domain+" serves", func() error {
		if !m.server.Running() {
			t.Fatalf("%s has exited: %v", m.domain, m.server.Err())
		}
		if !strings.Contains(m.server.Output(t), "Barrage serves https://"+m.domain) {
			return errors.New("it has not printed the next steps")
		}
		conn, err := (&tls.Dialer{Config: trust}).DialContext(ctx, "tcp", m.domain+":443")
		if err != nil {
			return err
		}
		return conn.Close()
	})
}

// wantLittleMemory also counts the pages of the binary that no other process has mapped.
func wantLittleMemory(t *testing.T, server *rig.Process) {
	dir := fmt.Sprint("/proc/", server.PID())
	if name := read(t, dir, "comm"); name != "barrage\n" {
		t.Fatalf("the measured process is %q, want barrage", name)
	}
	size := map[string]float64{}
	for _, line := range regexp.MustCompile(`(\w+): +(\d+) kB`).FindAllStringSubmatch(read(t, dir, "smaps_rollup"), -1) {
		kB, err := strconv.ParseFloat(line[2], 64)
		succeed(t, err)
		size[line[1]] = kB * 1024
	}
	private := size["Private_Clean"] + size["Private_Dirty"]
	t.Logf("the idle server has %.1f MB of private memory, of which %.1f MB are anonymous", private/1e6, size["Anonymous"]/1e6)
	if private == 0 || private >= maxIdleMemory {
		t.Errorf("want more than 0 and under %.0f MB", maxIdleMemory/1e6)
	}
}

// wantPrivatePorts checks that the console and the ops port respond only on the machine itself.
func wantPrivatePorts(t *testing.T, m *vm) {
	for port, path := range map[string]string{"8070": "/", "8090": "/metrics"} {
		m.run(t, "curl --fail -sS http://127.0.0.1:"+port+path)
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", net.JoinHostPort(m.domain, port))
		if err == nil {
			succeed(t, conn.Close())
		}
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("connect to %s:%s from outside: got %v, want a refusal", m.domain, port, err)
		}
	}
}

// killUnderLoad kills the first machine while clients publish through all of them.
func killUnderLoad(t *testing.T, trust *tls.Config, machines ...*vm) {
	first := machines[0]
	key, _, err := token.ParsePrivate([]byte(read(t, first.varLib, "barrage/keys/tokens.key")))
	succeed(t, err)
	cluster := &rig.Cluster{Key: key, TokenTTL: time.Hour}
	for _, m := range machines {
		cluster.Endpoints = append(cluster.Endpoints, "wss://"+m.domain)
	}
	load := rig.StartLoad(t, cluster, rig.LoadOptions{
		Rooms: 8, PerRoom: 6, Interval: time.Second,
		Configure: func(c *client.Config) { c.TLS = trust },
	})
	load.Progress(t, 100)
	first.server.Kill()
	first.run(t, "ip link set eth0 down") // a dead machine does not refuse connections
	t.Logf("300 more messages were acknowledged %s after the kill", load.Progress(t, 300))
	load.Finish(t)
	if refusals := load.Refusals(); len(refusals) > 0 {
		t.Errorf("messages were refused: %q", refusals)
	}
}
