//go:build linux

package mesh

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
)

const (
	cores = 3
	// age is the lifetime of an edge's connection to core. In production it is minutes.
	// Here it is short, because each new connection is one sample of the control plane's
	// weights.
	age = 100 * time.Millisecond
	// timeout limits quick operations on a busy machine.
	timeout = time.Minute
	room    = "lobby"
)

// A world is a cluster of three core processes, one edge that gets their addresses from a
// control plane, and a client that publishes all the time.
type world struct {
	t     *testing.T
	dir   string
	ca    *pki.CA
	cores []*process // c1, c2, c3: one cluster, in regions that only the control plane knows
	edge  *process
	talk  *talk
}

// emptyWorld has no processes yet.
func emptyWorld(t *testing.T) *world {
	t.Helper()
	w := &world{t: t, dir: t.TempDir()}
	var err error
	if w.ca, err = pki.NewCA("mesh", time.Now()); err != nil {
		t.Fatal(err)
	}
	return w
}

func newWorld(t *testing.T) *world {
	t.Helper()
	w := emptyWorld(t)
	addresses := freeAddresses(t, 2*cores)
	for i := range cores {
		name := fmt.Sprint("c", i+1)
		args := []string{
			"core", "--node", name, "--listen", addresses[i], "--data", filepath.Join(w.dir, name), "--tls", w.issue(pki.Core, name),
			"--ops-listen", addresses[cores+i], "--join", strings.Join(addresses[:cores], ","), "--shards", "2",
		}
		if i == 0 {
			args = append(args, "--bootstrap")
		}
		w.cores = append(w.cores, &process{name: name, address: addresses[i], ops: addresses[cores+i], args: args})
	}
	w.run(w.cores...)
	return w
}

// issue makes a certificate and returns its directory.
func (w *world) issue(role pki.Role, name string) string {
	w.t.Helper()
	dir := filepath.Join(w.dir, name+"-tls")
	cert, err := w.ca.Issue(role, name, []string{"127.0.0.1"}, time.Hour)
	if err == nil {
		err = cert.Write(dir)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return dir
}

// serve starts the edge, with a bootstrap made for the directory of its
// certificate, and the client.
func (w *world) serve(target string, bootstrap func(tls string) string) {
	w.t.Helper()
	addresses := freeAddresses(w.t, 2)
	tls := w.issue(pki.Edge, "e1")
	w.edge = &process{
		name: "e1", address: addresses[0], ops: addresses[1], env: []string{"GRPC_XDS_BOOTSTRAP_CONFIG=" + bootstrap(tls)},
		args: []string{
			"edge-node", "--name", "e1", "--region", "eu", "--core", target, "--core-age", age.String(), "--tls", tls, "--anonymous",
			"--listen-http", "", "--listen-tcp", addresses[0], "--ops-listen", addresses[1],
		},
	}
	w.run(w.edge)
	w.talk = startTalk(w.t, "tcp://"+addresses[0])
}

func (w *world) run(list ...*process) {
	w.t.Helper()
	for _, p := range list {
		if err := p.start(w.dir); err != nil {
			w.t.Fatal(err)
		}
		if p.kept { // it was started before
			continue
		}
		p.kept = true
		w.t.Cleanup(func() {
			p.end(syscall.SIGTERM)
			if w.t.Failed() {
				w.t.Logf("the last lines of %s:\n%s", p.name, p.tail(15))
			}
		})
	}
	for _, p := range list {
		w.eventually(p.name+" is ready", p.ready)
	}
}

// attached counts how often the edge connected to each core node.
func (w *world) attached() (n [cores]int) {
	for i, c := range w.cores {
		n[i] = strings.Count(c.log(), "edge attached")
	}
	return n
}

// throws waits for the given number of new connections of the edge, and returns where
// they went.
func (w *world) throws(count int) (n [cores]int) {
	w.t.Helper()
	before := w.attached()
	w.eventually(fmt.Sprint(count, " replacements of the link"), func() bool {
		sum := 0
		for i, now := range w.attached() {
			n[i] = now - before[i]
			sum += n[i]
		}
		return sum >= count
	})
	return n
}

// settles waits until the given number of connections in a row go only to allowed nodes,
// and reports when the first of them was made.
func (w *world) settles(count int, may ...int) time.Duration {
	w.t.Helper()
	began := time.Now()
	for {
		n := w.throws(1)
		first := time.Since(began)
		strays := 0
		for i, more := range w.throws(count) {
			if !slices.Contains(may, i) {
				strays += n[i] + more
			}
		}
		if strays == 0 {
			return first.Round(time.Millisecond)
		}
		if time.Since(began) > timeout {
			w.t.Fatalf("connections still go elsewhere than to %v", may)
		}
	}
}

// refuses waits until the edge rejects the identity of every new peer and keeps its
// current connection.
func (w *world) refuses() {
	w.t.Helper()
	refusals := func() int {
		n := 0
		for line := range strings.Lines(w.edge.log()) {
			if strings.Contains(line, "could not open a new connection to core") && strings.Contains(line, "accepted SANs") {
				n++
			}
		}
		return n
	}
	first := refusals() + 1
	w.eventually("a peer is refused", func() bool { return refusals() >= first })
	before := w.attached()
	w.eventually("peers are refused", func() bool { return refusals() >= first+3 })
	if now := w.attached(); now != before {
		w.t.Errorf("the edge attached %v times, then %v, to nodes that are not who the control plane says", before, now)
	}
}

func (w *world) eventually(what string, ok func() bool) {
	w.t.Helper()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for late := time.After(timeout); !ok(); {
		select {
		case <-tick.C:
		case <-late:
			w.t.Fatalf("did not happen within %v: %s", timeout, what)
		}
	}
}

// A process runs barrage, unless program is set. Its log is kept across restarts.
type process struct {
	name, address, ops string
	program, probe     string // probe is a URL; empty: that of the ops listener
	args, env          []string
	logs               string
	cmd                *exec.Cmd
	kept               bool // its cleanup is registered
}

// binary is the production binary, which "make test-mesh" builds.
const binary = "../../../../bin/barrage"

func (p *process) start(dir string) error {
	p.logs = filepath.Join(dir, p.name+".log")
	out, err := os.OpenFile(p.logs, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer out.Close()
	p.cmd = exec.Command(cmp.Or(p.program, binary), p.args...) //nolint:noctx // the test ends it with a signal
	p.cmd.Stdout, p.cmd.Stderr = out, out
	p.cmd.Env = append(os.Environ(), p.env...)
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := p.cmd.Start(); err != nil {
		return fmt.Errorf("%w; build it with: make bin/barrage", err)
	}
	return nil
}

func (p *process) end(s syscall.Signal) {
	if p.cmd.ProcessState == nil {
		_ = p.cmd.Process.Signal(s) // it may have ended by itself
		_ = p.cmd.Wait()
	}
}

// prober checks on loopback whether a process is ready. It sends no secrets, so it need
// not verify certificates.
var prober = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}

func (p *process) ready() bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, cmp.Or(p.probe, "http://"+p.ops+"/readyz"), nil)
	if err != nil {
		return false
	}
	res, err := prober.Do(req)
	if err != nil {
		return false
	}
	return errors.Join(res.Body.Close()) == nil && res.StatusCode == http.StatusOK
}

func (p *process) log() string {
	b, err := os.ReadFile(p.logs)
	if err != nil {
		return err.Error()
	}
	return string(b)
}

func (p *process) tail(n int) string {
	lines := strings.Split(strings.TrimSpace(p.log()), "\n")
	return strings.Join(lines[max(0, len(lines)-n):], "\n")
}

func freeAddresses(t *testing.T, n int) (list []string) {
	t.Helper()
	for range n {
		ln, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer ln.Close()
		list = append(list, ln.Addr().String())
	}
	return list
}

// A talk is a client that publishes and reads the same room all the time. Every
// acknowledged message must come back once and in order, whatever the control plane does
// meanwhile.
type talk struct {
	t      *testing.T
	client *client.Client
	stop   context.CancelFunc
	done   chan struct{}
	acked  atomic.Int64

	mu   sync.Mutex // guards the fields below
	came []client.Message
	took []time.Duration
}

func startTalk(t *testing.T, endpoint string) *talk {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	c, err := client.Dial(ctx, client.Config{Endpoints: []string{endpoint}, Token: func(context.Context) (string, error) { return "anonymous:ann", nil }})
	if err != nil {
		t.Fatal(err)
	}
	k := &talk{t: t, client: c, done: make(chan struct{})}
	_, err = c.Join(ctx, room, client.JoinOptions{}, client.Events{
		OnMessages: func(ms []client.Message) {
			k.mu.Lock()
			defer k.mu.Unlock()
			k.came = append(k.came, ms...)
		},
		OnGap: func(g client.Gap) { t.Errorf("a gap: %+v", g) },
	})
	if err != nil {
		t.Fatal(err)
	}
	life, stop := context.WithCancel(t.Context())
	k.stop = stop
	go k.publish(life)
	t.Cleanup(k.end)
	return k
}

// publishInterval keeps one user below the default policy's 10 messages a second.
const publishInterval = 110 * time.Millisecond

func (k *talk) publish(ctx context.Context) {
	defer close(k.done)
	tick := time.NewTicker(publishInterval)
	defer tick.Stop()
	for n := 1; ; n++ {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		began := time.Now()
		if _, err := k.client.Publish(context.WithoutCancel(ctx), room, client.Message{Text: fmt.Sprint(n)}); err != nil {
			k.t.Errorf("message %d: %v", n, err)
		}
		k.mu.Lock()
		k.took = append(k.took, time.Since(began))
		k.mu.Unlock()
		k.acked.Add(1)
	}
}

// end stops the client and checks its messages.
func (k *talk) end() {
	k.stop()
	<-k.done
	want := int(k.acked.Load())
	for late := time.Now().Add(timeout); time.Now().Before(late) && k.count() < want; {
		time.Sleep(10 * time.Millisecond)
	}
	_ = k.client.Close()
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.came) != want {
		k.t.Errorf("%d messages came back, %d were acknowledged", len(k.came), want)
	}
	for i, m := range k.came {
		if m.Text != fmt.Sprint(i+1) || m.Seq != uint64(i+1) {
			k.t.Errorf("message %d of the room is %q, seq %d", i+1, m.Text, m.Seq)
			break
		}
	}
	slices.Sort(k.took)
	if n := len(k.took); n > 0 {
		k.t.Logf("%d messages, each once and in order; acknowledged after %v (median), %v (99 %%), %v (longest)",
			n, k.took[n/2].Round(time.Millisecond/10), k.took[n*99/100].Round(time.Millisecond/10), k.took[n-1].Round(time.Millisecond/10))
	}
}

func (k *talk) count() int {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.came)
}
