package e2e

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/testkit/await"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

const composeDir = "../../compose"

// A composition is the part of compose.yaml that the test reads. Its services run as processes
// of this machine: each has a loopback address of its own instead of a container's.
type composition struct {
	Services map[string]composed `json:"services"`

	dir       string
	processes map[string]*rig.Process
}

type composed struct {
	Image   string   `json:"image"`
	Command []string `json:"command"`
	Volumes []string `json:"volumes"`
}

var (
	composeVariable = regexp.MustCompile(`\$\{\w+:-([^}]*)\}`)
	composeHost     = regexp.MustCompile(`\b([a-z]+(?:-\d)?):(\d{4})\b`)
	composeVoters   = regexp.MustCompile(`core-\d core-\d core-\d`)
	composeAddress  = regexp.MustCompile(`open +(http://[0-9.:]+)/#token=(\S+)`)
)

func readComposition(t *testing.T) *composition {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(composeDir, "compose.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	c := &composition{dir: t.TempDir(), processes: map[string]*rig.Process{}}
	text = bytes.ReplaceAll(text, []byte("${BARRAGE_BOOTSTRAP:-false}"), []byte("true")) // as at a first start
	if err := yaml.Unmarshal(composeVariable.ReplaceAll(text, []byte("$1")), c); err != nil {
		t.Fatal(err)
	}
	return c
}

func (c *composition) names() []string { return slices.Sorted(maps.Keys(c.Services)) }

// address is where a service listens; localhost is the machine of the browser, on which
// the balancer's port is published.
func (c *composition) address(service string) string {
	if service == "localhost" {
		service = "balancer"
	}
	return fmt.Sprintf("127.88.0.%d", slices.Index(c.names(), service)+1)
}

// here rewrites addresses and folders for this machine.
func (c *composition) here(text string, volumes []string) string {
	text = composeHost.ReplaceAllStringFunc(text, func(at string) string {
		name, port, _ := strings.Cut(at, ":")
		if _, known := c.Services[name]; !known && name != "localhost" {
			return at
		}
		return c.address(name) + ":" + port
	})
	for _, volume := range volumes {
		parts := strings.Split(volume, ":")
		text = strings.ReplaceAll(text, parts[1], filepath.Join(c.dir, parts[0]))
	}
	return text
}

func (c *composition) start(t *testing.T, name string) *rig.Process {
	t.Helper()
	service := c.Services[name]
	var args []string
	for _, arg := range service.Command {
		args = append(args, c.here(arg, service.Volumes))
	}
	p := rig.NewProcess(t, name, rig.Binary(t), "", args...)
	p.Env = []string{"BARRAGE_OPS_LISTEN=" + c.address(name) + ":8090"} // a container has its own loopback
	p.Start(t)
	c.processes[name] = p
	return p
}

// balance runs HAProxy with the configuration that its container gets.
func (c *composition) balance(t *testing.T) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(composeDir, "haproxy.cfg"))
	if err != nil {
		t.Fatal(err)
	}
	cfg := strings.Replace(c.here(string(text), nil), "bind :8080", "bind "+c.address("balancer")+":8080", 1)
	path := filepath.Join(c.dir, "haproxy.cfg")
	if err := os.WriteFile(path, []byte(cfg), 0o600); err != nil {
		t.Fatal(err)
	}
	p := rig.NewProcess(t, "balancer", need.Program(t, "haproxy"), "", "-db", "-f", path)
	p.Start(t)
}

// TestCompose runs the commands of compose.yaml, and connects to the address that they print.
func TestCompose(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c := readComposition(t)
	if keys := c.start(t, "keys"); !keys.Wait(30*time.Second) || keys.Err() != nil {
		t.Fatalf("keys ended with %v:\n%s", keys.Err(), keys.Tail(10))
	}
	for _, name := range c.names() {
		if name != "keys" && strings.HasPrefix(c.Services[name].Image, "barrage") {
			c.start(t, name)
		}
	}
	c.balance(t)

	var base, access string
	await.Success(t, "the page prints its address", func() error {
		found := composeAddress.FindStringSubmatch(c.processes["page"].Output(t))
		if found == nil {
			return fmt.Errorf("no address in %q", c.processes["page"].Output(t))
		}
		base, access = found[1], found[2]
		return nil
	})
	token := func(user string) func(context.Context) (string, error) {
		return func(ctx context.Context) (string, error) {
			return rig.Fetch(ctx, base+"/dev/token?user="+user, "Authorization", "Bearer "+access)
		}
	}
	await.Success(t, "the balancer passes on the page, the SDK and tracks", func() error {
		for path, want := range map[string]string{"/": "main.js", "/sdk/barrage.js": "createClient", "/v1/tracks/video:1/comments": `"total":0`} {
			body, err := rig.Fetch(t.Context(), base+path)
			if err != nil {
				return err
			}
			if !strings.Contains(body, want) {
				return fmt.Errorf("%s has no %s", path, want)
			}
		}
		return nil
	})

	await.Success(t, "the balancer passes on Server-Sent Events", func() error {
		reader, err := token("reader")(t.Context())
		if err != nil {
			return err
		}
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, base+"/v1/rooms/lobby/events?token="+reader, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()

		if kind := response.Header.Get("Content-Type"); !strings.HasPrefix(kind, "text/event-stream") {
			return fmt.Errorf("got status %d with %s", response.StatusCode, kind)
		}
		return nil
	})

	const shards = 2 // with the control shard
	nodes := rig.CLI{Program: rig.Binary(t), Server: c.address("core-2") + ":7000", Dir: filepath.Join(c.dir, "keys", "operator")}
	await.Success(t, "every shard is on three nodes", func() error {
		out, err := nodes.Try(t, "core", "status")
		if n := len(composeVoters.FindAllString(out, -1)); err == nil && n != shards {
			err = fmt.Errorf("only %d shards are:\n%s", n, out)
		}
		return err
	})
	endpoint := strings.Replace(base, "http", "ws", 1) + "/v1/ws"
	edges := map[string]bool{}
	await.Success(t, "the balancer sends clients to both edges", func() error {
		conn, err := client.Dial(t.Context(), client.Config{Endpoints: []string{endpoint}, Token: token("early")})
		if err != nil {
			return err
		}
		t.Cleanup(func() { conn.Close() }) // until then the other edge has fewer
		edges[conn.Session().Edge] = true
		if len(edges) < 2 {
			return fmt.Errorf("only to %v", edges)
		}
		return nil
	})

	heard := make(chan string, 16)
	var rooms []*client.Room
	for i := range 4 {
		conn, err := client.Dial(t.Context(), client.Config{Endpoints: []string{endpoint}, Token: token(fmt.Sprintf("user-%d", i))})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		room, err := conn.Join(t.Context(), "lobby", client.JoinOptions{}, client.Events{OnMessages: func(list []client.Message) {
			for _, m := range list {
				heard <- m.Text
			}
		}})
		if err != nil {
			t.Fatal(err)
		}
		rooms = append(rooms, room)
	}
	c.processes["edge-1"].Kill()
	c.processes["core-1"].Kill() // the first leader of every room
	for i, room := range rooms {
		if _, err := room.Publish(t.Context(), client.Message{Text: fmt.Sprintf("after the loss %d", i)}); err != nil {
			t.Errorf("client %d: %v", i, err)
		}
	}
	for range len(rooms) * len(rooms) {
		select {
		case <-heard:
		case <-time.After(rig.Timeout):
			t.Fatal("messages are missing")
		}
	}
}

// TestPageLeavesChatRoomsAlone starts the page of compose.yaml in a cluster that uses a name of its tracks for a chat.
func TestPageLeavesChatRoomsAlone(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	g, keys := startTarget(t), t.TempDir()
	_, dir := g.Issue(t, pki.Operator, "page")
	succeed(t, os.CopyFS(filepath.Join(keys, "operator"), os.DirFS(dir)))
	granted := serviceToken(t, g.Cluster)
	post := func() bool {
		a, err := rig.Send(t.Context(), http.MethodPost, "http://"+g.api+"/v1/rooms/video:chat/messages", `{"text":"hello"}`, "Authorization", "Bearer "+granted)
		return err == nil && a.Status == http.StatusOK
	}
	await.True(t, "the room exists", post)
	page := rig.NewProcess(t, "page", rig.Binary(t), "", "dev", "page", "--http", rig.FreeAddress(t), "--keys", keys, "--core", g.Addresses[0])
	page.Start(t)
	await.True(t, "the page warns", func() bool { return strings.Contains(page.Output(t), "were not made tracks") })
	if !post() {
		t.Error("the room refuses a message without a position")
	}
}
