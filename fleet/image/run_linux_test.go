package main

import (
	"archive/tar"
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"golang.org/x/sys/unix"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A container runs an image's entry point with the image's files and a network
// namespace of its own, as a container engine would.
type container struct {
	network string
	command []string
	env     []string

	mu  sync.Mutex // guards out
	out bytes.Buffer
}

func (c *container) Write(p []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.Write(p)
}

func (c *container) output() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.out.String()
}

func newContainer(t *testing.T, image v1.Image) *container {
	t.Helper()
	config, err := image.ConfigFile()
	if err != nil {
		t.Fatal(err)
	}
	c := &container{network: fmt.Sprintf("barrage-image-%d", os.Getpid()), env: config.Config.Env}
	if out, err := exec.CommandContext(t.Context(), "ip", "netns", "add", c.network).CombinedOutput(); err != nil {
		t.Fatalf("create a network namespace: %v: %s", err, out)
	}
	t.Cleanup(func() {
		if out, err := exec.Command("ip", "netns", "del", c.network).CombinedOutput(); err != nil { //nolint:noctx // the test's context has ended
			t.Errorf("%v: %s", err, out)
		}
	})
	if out, err := exec.CommandContext(t.Context(), "ip", "-n", c.network, "link", "set", "lo", "up").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	root := t.TempDir()
	unpack(t, image, root)
	checkNoTemplates(t, filepath.Join(root, "barrage"))
	c.command = append([]string{"netns", "exec", c.network, "chroot", "--userspec=" + config.Config.User, root}, config.Config.Entrypoint...)
	return c
}

// unpack writes the files of an image, with their owners if the test's user may set
// them.
func unpack(t *testing.T, image v1.Image, root string) {
	t.Helper()
	if err := os.Chmod(root, 0o755); err != nil {
		t.Fatal(err)
	}
	content := mutate.Extract(image)
	defer content.Close()
	for archive := tar.NewReader(content); ; {
		header, err := archive.Next()
		if errors.Is(err, io.EOF) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		path, mode := filepath.Join(root, header.Name), header.FileInfo().Mode()
		if mode.IsDir() {
			err = os.MkdirAll(path, 0o755)
		} else if file, createErr := os.Create(path); createErr != nil {
			err = createErr
		} else {
			_, copyErr := io.Copy(file, archive)
			err = errors.Join(copyErr, file.Close())
		}
		if err = errors.Join(err, os.Chown(path, header.Uid, header.Gid), os.Chmod(path, mode&(fs.ModePerm|fs.ModeSticky))); err != nil {
			t.Fatal(err)
		}
	}
}

// run runs the entry point with arguments, as "docker run" and "docker exec" do.
func (c *container) run(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "ip", append(c.command[:len(c.command):len(c.command)], args...)...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append([]string{"PATH=" + os.Getenv("PATH")}, c.env...), c, c
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// get sends a request to a port of the container, as the host does through a
// published port.
func (c *container) get(t *testing.T, port, host, path string, header ...string) (status int, body string) {
	t.Helper()
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // and never unlocked: the thread ends with its network
		space, err := os.Open("/run/netns/" + c.network)
		if err != nil {
			t.Error(err)
			return
		}
		defer space.Close()
		if err := unix.Setns(int(space.Fd()), unix.CLONE_NEWNET); err != nil {
			t.Error(err)
			return
		}
		conn, err := (&net.Dialer{Timeout: 5 * time.Second}).DialContext(t.Context(), "tcp", "127.0.0.1:"+port)
		if err != nil {
			t.Error(err)
			return
		}
		defer conn.Close()
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+host+path, nil)
		if err != nil {
			t.Error(err)
			return
		}
		for i := 0; i < len(header); i += 2 {
			request.Header.Set(header[i], header[i+1])
		}
		if err := request.Write(conn); err != nil {
			t.Error(err)
			return
		}
		response, err := http.ReadResponse(bufio.NewReader(conn), request)
		if err != nil {
			t.Error(err)
			return
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		if err != nil {
			t.Error(err)
		}
		status, body = response.StatusCode, string(text)
	}()
	<-done
	return status, body
}

// checkNoTemplates fails if a program can execute templates. Even a stripped program has
// the names of its functions.
func checkNoTemplates(t *testing.T, path string) {
	t.Helper()
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if bytes.Contains(program, []byte("text/template.(*state).evalField")) {
		t.Error("the program executes templates, so the linker has kept every exported method; see ADR 33")
	}
}

var printed = regexp.MustCompile(`open +http://localhost:8080/#token=(\S+)`)

// docker run -p 8080:8080 IMAGE dev
func TestImageRunsDevServer(t *testing.T) {
	need.Tier(t, need.Slow)
	need.Root(t, "to create a network namespace")
	need.Program(t, "ip")
	need.Program(t, "chroot")
	dir := filepath.Join(t.TempDir(), "image")
	if _, err := build(t, "--program", "../..", "--platforms", "linux/"+runtime.GOARCH, "--out", dir); err != nil {
		t.Fatal(err)
	}
	image, err := imageFor(dir, runtime.GOARCH)
	if err != nil {
		t.Fatal(err)
	}
	c := newContainer(t, image)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	server := c.run(ctx, "dev")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Wait() }()
	for deadline := time.Now().Add(90 * time.Second); !strings.Contains(c.output(), "Ctrl-C"); time.Sleep(50 * time.Millisecond) {
		select {
		case err := <-ended:
			t.Fatalf("%v\n%s", err, c.output())
		default:
		}
		if time.Now().After(deadline) {
			t.Fatalf("no greeting in the output:\n%s", c.output())
		}
	}
	access := printed.FindStringSubmatch(c.output())
	if access == nil {
		t.Fatalf("no address to open:\n%s", c.output())
	}
	// The engine may publish another port, and clients may use another host name.
	const host = "box.example:9000"
	if status, body := c.get(t, "8080", host, "/"); status != http.StatusOK || !strings.Contains(body, "main.js") {
		t.Errorf("the page: %d %s", status, body)
	}
	if status, body := c.get(t, "8080", host, "/sdk/barrage.js"); status != http.StatusOK || !strings.Contains(body, "createClient") {
		t.Errorf("the SDK: %d, %d bytes", status, len(body))
	}
	if status, _ := c.get(t, "8080", host, "/dev/token?user=ada"); status != http.StatusUnauthorized {
		t.Errorf("without the token of the address: %d", status)
	}
	if status, token := c.get(t, "8080", host, "/dev/token?user=ada", "Authorization", "Bearer "+access[1]); status != http.StatusOK || strings.Count(token, ".") != 2 {
		t.Errorf("with it: %d %s", status, token)
	}
	status, _ := c.get(t, "8080", host, "/v1/ws", "Origin", "http://"+host, "Connection", "Upgrade", "Upgrade", "websocket",
		"Sec-WebSocket-Version", "13", "Sec-WebSocket-Key", "AAAAAAAAAAAAAAAAAAAAAA==", "Sec-WebSocket-Protocol", "barrage.v1.json")
	if status != http.StatusSwitchingProtocols {
		t.Errorf("WebSocket: %d", status)
	}
	// Run the command that the output suggests, as with "docker exec".
	talk := regexp.MustCompile(`chat +\S+ (chat .*)\n`).FindStringSubmatch(c.output())
	if talk == nil {
		t.Fatalf("the output does not say how to chat:\n%s", c.output())
	}
	chat := c.run(t.Context(), strings.Fields(talk[1])...)
	chat.Stdin = strings.NewReader("hello from inside\n")
	if err := chat.Run(); err != nil {
		t.Errorf("%v\n%s", err, c.output())
	}
	stop()
	if err := <-ended; err != nil && !errors.Is(err, context.Canceled) {
		t.Errorf("it ended with %v", err)
	}
}
