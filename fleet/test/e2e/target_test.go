package e2e

import (
	"bufio"
	"bytes"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/testkit/certs"
)

// A target is the cluster that hostile clients connect to: one core and two edges, as an
// operator would start them, with a short timeout for stuck writers.
type target struct {
	*rig.Cluster
	http, https, tcp, tls string // listeners of the first edge
	roots                 *x509.CertPool
	api                   string // of the second edge, for applications' servers
	publicKey             []byte // of the tokens, PEM
}

const (
	writeStall = 3 * time.Second
	// perOffender is the memory that an edge may use for one hostile connection. workingMemory is
	// what it may use in addition, including garbage. Together, the attacks announce or would be
	// sent many times as much.
	perOffender   = 64 << 10
	workingMemory = 128 << 20
)

func startTarget(t testing.TB) *target {
	t.Helper()
	g := &target{Cluster: rig.NewCluster(t, rig.Binary(t))}
	var err error
	if g.publicKey, err = os.ReadFile(g.PublicKeyFile); err != nil {
		t.Fatal(err)
	}
	g.AddCore(t, "c1", "--bootstrap", "--log-level", "debug")
	g.http, g.tcp, g.https, g.tls = rig.FreeAddress(t), rig.FreeAddress(t), rig.FreeAddress(t), rig.FreeAddress(t)
	cert, key, roots := certs.WriteSelfSigned(t, t.TempDir())
	g.roots = roots
	g.edge(t, "--listen-http", g.http, "--listen-tcp", g.tcp,
		"--listen-https", g.https, "--listen-tcps", g.tls, "--listen-cert", cert, "--listen-key", key)
	http2, tcp2 := rig.FreeAddress(t), rig.FreeAddress(t)
	g.api = rig.FreeAddress(t)
	g.edge(t, "--listen-http", http2, "--listen-tcp", tcp2, "--listen-api", g.api,
		"--limits-service-rate", "1000000", "--limits-service-burst", "1000000")
	g.Endpoints = []string{"ws://" + g.http + "/v1/ws", "tcp://" + g.tcp, "ws://" + http2 + "/v1/ws", "tcp://" + tcp2}
	rig.Launch(t, g.All()...)
	return g
}

func (g *target) edge(t testing.TB, flags ...string) {
	common := []string{"--log-level", "debug", "--limits-per-user", "100", "--drain", "500ms", "--write-stall", writeStall.String()}
	g.Edges = append(g.Edges, g.NewEdge(t, fmt.Sprint("e", len(g.Edges)+1), g.Addresses, append(common, flags...)...))
}

// metric sums the samples of a process whose line begins with prefix: a name, or a name with
// some labels.
func metric(t *testing.T, p *rig.Process, prefix string) (sum float64) {
	t.Helper()
	for line := range strings.Lines(page(t, p, "/metrics")) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || !strings.HasPrefix(name, prefix) {
			continue
		}
		v, err := strconv.ParseFloat(value, 64)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		sum += v
	}
	return sum
}

func page(t *testing.T, p *rig.Process, path string) string {
	t.Helper()
	var b bytes.Buffer
	if err := p.Get(t.Context(), path, &b); err != nil {
		t.Fatal(err)
	}
	return b.String()
}

// resident returns the memory of a process in bytes. It excludes the program's own pages, whose
// number varies.
func resident(t *testing.T, p *rig.Process) int64 {
	t.Helper()
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", p.PID()))
	if err != nil {
		t.Skipf("no /proc to read memory from: %v", err)
	}
	for s := bufio.NewScanner(bytes.NewReader(b)); s.Scan(); {
		if rest, ok := strings.CutPrefix(s.Text(), "RssAnon:"); ok {
			kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(rest), " kB"), 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			return kib << 10
		}
	}
	t.Fatal("no RssAnon")
	return 0
}

// checkMemoryLimit checks that the process stays within the memory allowed for this number of
// offenders, until the returned function is called.
func checkMemoryLimit(t *testing.T, p *rig.Process) (release func(offenders int)) {
	t.Helper()
	before := resident(t, p)
	peak, done := before, make(chan struct{})
	var watching sync.WaitGroup
	watching.Go(func() {
		tick := time.NewTicker(50 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case <-tick.C:
				if p.Running() {
					peak = max(peak, resident(t, p))
				}
			}
		}
	})
	return func(offenders int) {
		t.Helper()
		close(done)
		watching.Wait()
		bound := before + int64(offenders)*perOffender + workingMemory
		t.Logf("%s: %d MiB resident before, at most %d MiB with %d offenders", p.Name, before>>20, peak>>20, offenders)
		if peak > bound {
			t.Errorf("%s grew to %d MiB, allowed are %d", p.Name, peak>>20, bound>>20)
		}
	}
}

// A bystander is a pair of well-behaved clients of the attacked edge, in a room of their own,
// that keep exchanging messages.
type bystander struct {
	stop chan struct{}
	done chan struct{}

	mu     sync.Mutex // guards the fields below
	losses int        // how often the listener's room was unavailable
	heard  []uint64
	gaps   []client.Gap
	waits  []time.Duration // from publish to delivery
	broken error
}

func (g *target) startBystander(t *testing.T) *bystander {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	b := &bystander{stop: make(chan struct{}), done: make(chan struct{})}
	join := func(name string, endpoint int, events client.Events) *client.Room {
		c, err := g.Dial(ctx, name, g.Endpoints[endpoint])
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		room, err := c.Join(ctx, "calm", client.JoinOptions{}, events)
		if err != nil {
			t.Fatal(err)
		}
		return room
	}
	arrived := make(chan uint64, 1000)
	join("listener", 0, client.Events{
		OnMessages: func(list []client.Message) {
			b.mu.Lock()
			defer b.mu.Unlock()
			for _, m := range list {
				b.heard = append(b.heard, m.Seq)
				arrived <- m.Seq
			}
		},
		OnGap: func(gap client.Gap) {
			b.mu.Lock()
			defer b.mu.Unlock()
			b.gaps = append(b.gaps, gap)
		},
		OnState: func(s client.RoomState) {
			b.mu.Lock()
			defer b.mu.Unlock()
			if !s.Joined {
				b.losses++
			}
		},
	})
	speaker := join("speaker", 1, client.Events{})
	go b.talk(speaker, arrived)
	return b
}

func (b *bystander) talk(speaker *client.Room, arrived <-chan uint64) {
	defer close(b.done)
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-b.stop:
			return
		case <-tick.C:
		}
		began := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), rig.Timeout)
		ack, err := speaker.Publish(ctx, client.Message{Text: "all is well"})
		for seq := uint64(0); err == nil && seq < ack.Seq; {
			select {
			case seq = <-arrived:
			case <-ctx.Done():
				err = fmt.Errorf("message %d was acknowledged and did not arrive", ack.Seq)
			}
		}
		cancel()
		b.mu.Lock()
		b.waits = append(b.waits, time.Since(began))
		b.broken = errors.Join(b.broken, err)
		b.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// end checks that the bystanders were not disturbed.
func (b *bystander) end(t *testing.T) {
	t.Helper()
	close(b.stop)
	<-b.done
	b.mu.Lock()
	defer b.mu.Unlock()
	slices.Sort(b.waits)
	n := len(b.waits)
	if n == 0 || b.broken != nil {
		t.Fatalf("the bystanders could not talk: %d messages, %v", n, b.broken)
	}
	t.Logf("bystanders: %d messages, half within %v, 99 %% within %v, all within %v", n, b.waits[n/2], b.waits[n*99/100], b.waits[n-1])
	if b.losses > 0 || len(b.gaps) > 0 {
		t.Errorf("the listener lost its room %d times, gaps %v", b.losses, b.gaps)
	}
	for i := 1; i < len(b.heard); i++ {
		if b.heard[i] != b.heard[i-1]+1 {
			t.Fatalf("message %d came after %d", b.heard[i], b.heard[i-1])
		}
	}
}
