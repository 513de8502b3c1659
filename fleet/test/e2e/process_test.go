package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// binaries is where the programs are kept, so that rebuilding them is quick.
const binaries = "../../../bin/e2e"

var builds sync.Map // tags → func() (string, error), each run once

// barrage builds the real binary, once for each set of build tags, and returns
// its path.
func barrage(t *testing.T, tags string) string {
	t.Helper()
	build, _ := builds.LoadOrStore(tags, sync.OnceValues(func() (string, error) {
		path, err := filepath.Abs(filepath.Join(binaries, "barrage-"+tags))
		if err != nil {
			return "", err
		}
		cmd := exec.Command("go", "build", "-ldflags=-w", "-tags", "grpcnotrace,"+tags, "-o", path, "../../..") //nolint:noctx // shared by all tests
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build barrage: %w\n%s", err, out)
		}
		return path, nil
	}))
	path, err := build.(func() (string, error))()
	if err != nil {
		t.Fatal(err)
	}
	return path
}

// A process is one running barrage process. Only the test that started it may end it.
type process struct {
	name string
	bin  string
	args []string
	env  []string
	logs string // file; grows over restarts
	ops  string // address of its ops listener

	mu   sync.Mutex // guards the fields below
	cmd  *exec.Cmd
	done chan struct{}
	err  error
}

func newProcess(t *testing.T, name, bin, ops string, args ...string) *process {
	t.Helper()
	p := &process{name: name, bin: bin, args: args, ops: ops, logs: filepath.Join(t.TempDir(), name+".log")}
	t.Cleanup(func() {
		p.stop(10 * time.Second)
		if t.Failed() {
			t.Logf("the log of %s is in %s; its last lines:\n%s", name, p.keep(), p.tail(8))
		}
	})
	return p
}

func (p *process) start(t *testing.T) {
	t.Helper()
	p.mu.Lock()
	defer p.mu.Unlock()
	out, err := os.OpenFile(p.logs, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	cmd := exec.Command(p.bin, p.args...) //nolint:noctx // it is ended by kill and stop
	cmd.Stdout, cmd.Stderr = out, out
	cmd.Env = append(os.Environ(), p.env...)
	cmd.SysProcAttr = proc.Child(syscall.SIGKILL)
	if err := cmd.Start(); err != nil {
		t.Fatalf("start %s: %v", p.name, err)
	}
	done := make(chan struct{})
	p.cmd, p.done = cmd, done
	go func() {
		err := cmd.Wait()
		p.mu.Lock()
		p.err = err
		p.mu.Unlock()
		close(done)
	}()
}

// launch starts processes, and waits until all of them are ready.
func launch(t *testing.T, all ...*process) {
	t.Helper()
	for _, p := range all {
		p.start(t)
	}
	waitReady(t, all...)
}

func waitReady(t *testing.T, all ...*process) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	for _, p := range all {
		if err := p.ready(ctx); err != nil {
			t.Fatal(err)
		}
	}
}

// kill is kill -9: the process gets no chance to clean up.
func (p *process) kill() { p.signal(syscall.SIGKILL); p.wait(10 * time.Second) }

func (p *process) signal(s os.Signal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cmd != nil {
		_ = p.cmd.Process.Signal(s) // it may have ended already
	}
}

func (p *process) wait(d time.Duration) bool {
	p.mu.Lock()
	done := p.done
	p.mu.Unlock()
	if done == nil {
		return true
	}
	select {
	case <-done:
		return true
	case <-time.After(d):
		return false
	}
}

func (p *process) running() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done == nil {
		return false
	}
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

// stop shuts the process down cleanly, and kills it after d.
func (p *process) stop(d time.Duration) {
	p.signal(syscall.SIGTERM)
	if !p.wait(d) {
		p.kill()
	}
}

func (p *process) pid() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.cmd.Process.Pid
}

func (p *process) tail(lines int) string {
	b, err := os.ReadFile(p.logs)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(string(bytes.TrimSpace(b)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// keep saves the log of a failed run for inspection.
func (p *process) keep() string {
	path := filepath.Join(os.TempDir(), fmt.Sprintf("barrage-%s-%d.log", p.name, time.Now().UnixNano()))
	b, err := os.ReadFile(p.logs)
	if err == nil {
		err = os.WriteFile(path, b, 0o600)
	}
	if err != nil {
		return err.Error()
	}
	return path
}

// examine saves the metrics and goroutine stacks of the process, and returns the file.
func (p *process) examine(ctx context.Context) string {
	path := filepath.Join(os.TempDir(), fmt.Sprintf("barrage-%s-%d.txt", p.name, time.Now().UnixNano()))
	f, err := os.Create(path)
	if err != nil {
		return err.Error()
	}
	defer f.Close()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second) // the process may hang
	defer cancel()
	for _, page := range []string{"/metrics", "/debug/pprof/goroutine?debug=2"} {
		if err := p.get(ctx, page, f); err != nil {
			fmt.Fprintln(f, page, err)
		}
	}
	return path
}

func (p *process) get(ctx context.Context, page string, to io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, settle)
	defer cancel()
	a, err := send(ctx, http.MethodGet, "http://"+p.ops+page, "")
	if err != nil {
		return err
	}
	_, err = io.WriteString(to, a.body)
	return err
}

// ready waits until the process says on its ops port that it is ready.
func (p *process) ready(ctx context.Context) error {
	var last error
	for {
		if last = p.askReady(ctx); last == nil {
			return nil
		}
		if !p.running() {
			return fmt.Errorf("%s ended: %w; its last lines:\n%s", p.name, p.err, p.tail(20))
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w; its last lines:\n%s", p.name, last, p.tail(20))
		case <-time.After(50 * time.Millisecond):
		}
	}
}

func (p *process) askReady(ctx context.Context) error {
	_, err := fetch(ctx, "http://"+p.ops+"/readyz")
	return err
}

// An answer is a response that has been read to its end.
type answer struct {
	status int
	header http.Header
	body   string
}

// send makes an HTTP request. header has names and values in turn.
func send(ctx context.Context, method, url, body string, header ...string) (answer, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, strings.NewReader(body))
	if err != nil {
		return answer{}, err
	}
	for i := 0; i < len(header); i += 2 {
		req.Header.Set(header[i], header[i+1])
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return answer{}, err
	}
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	return answer{res.StatusCode, res.Header, string(text)}, err
}

// fetch gets a page. Any status but 200 is an error.
func fetch(ctx context.Context, url string, header ...string) (string, error) {
	a, err := send(ctx, http.MethodGet, url, "", header...)
	if err == nil && a.status != http.StatusOK {
		err = fmt.Errorf("status %d: %s", a.status, strings.TrimSpace(a.body))
	}
	return a.body, err
}

// freeAddress reserves a loopback address for a server that will be restarted on it. Its
// port is below the range from which the kernel takes the ports of outgoing connections, so
// that nobody else gets it meanwhile.
func freeAddress(t *testing.T) string {
	t.Helper()
	portMu.Lock()
	defer portMu.Unlock()
	for nextPort < 32000 {
		address := fmt.Sprint("127.0.0.1:", nextPort)
		nextPort++
		l, err := net.Listen("tcp", address)
		if errors.Is(err, syscall.EADDRINUSE) {
			continue
		}
		if err != nil {
			t.Fatal(err)
		}
		l.Close()
		return address
	}
	t.Fatal("no free ports between 20000 and 32000")
	return ""
}

func portOf(address string) string { return strings.TrimPrefix(address, "127.0.0.1:") }

var (
	portMu   sync.Mutex
	nextPort = 20000 + os.Getpid()%8000
)
