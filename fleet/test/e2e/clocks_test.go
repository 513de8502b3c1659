package e2e

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

const month = 30 * 24 * time.Hour

// A wrongClock describes an incorrect time of day in some processes.
type wrongClock struct {
	who       string // leader, follower, majority (of the core nodes), edge, federation or predictor
	ahead     time.Duration
	drift     float64 // seconds that it gains in a second
	permanent bool    // it stays wrong, even across restarts; otherwise only for a second
}

func (w wrongClock) String() string {
	switch {
	case w.drift != 0:
		return fmt.Sprintf("%s drifts by %+.0f %%", w.who, 100*w.drift)
	case w.permanent:
		return fmt.Sprintf("%s is %v ahead permanently", w.who, w.ahead)
	}
	return fmt.Sprintf("%s is %v ahead for a moment", w.who, w.ahead)
}

// Wrong clocks break no guarantee: nothing acknowledged is lost, no publish is refused because
// of its time, bans last as long as specified, and no link between two processes ends.
// TestFullClocks runs all cases.
func TestClocks(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	c, l := startClocks(t, 1)
	c.linksOutliveClocks(t, l)
	for i, w := range []wrongClock{
		{who: "leader", ahead: time.Hour},
		{who: "majority", ahead: 25 * time.Hour, permanent: true},
		{who: "edge", ahead: -10 * time.Second, permanent: true},
		{who: "follower", drift: 0.1},
	} {
		c.withClock(t, l, w, i)
	}
	c.officeWithClocks(t, []wrongClock{{ahead: 25 * time.Hour}, {ahead: -time.Hour, permanent: true}})
	l.keptPromises(t)
}

// Covers every process and every offset, in both directions, briefly and permanently.
func TestFullClocks(t *testing.T) {
	need.Tier(t, need.Full)
	c, l := startClocks(t, edgeCount)
	tried := 0
	for _, who := range []string{"leader", "follower", "majority", "edge"} {
		t.Run(who, func(t *testing.T) {
			for _, w := range allWrong() {
				w.who = who
				c.withClock(t, l, w, tried)
				tried++
			}
		})
	}
	t.Run("federation", func(t *testing.T) { c.officeWithClocks(t, allWrong()) })
	l.keptPromises(t)
}

// allWrong lists all cases of wrong clocks.
func allWrong() (all []wrongClock) {
	for _, off := range []time.Duration{10 * time.Second, time.Hour, 25 * time.Hour} {
		for _, ahead := range []time.Duration{off, -off} {
			all = append(all, wrongClock{ahead: ahead}, wrongClock{ahead: ahead, permanent: true})
		}
	}
	return append(all, wrongClock{drift: 0.1}, wrongClock{drift: -0.1})
}

// startClocks starts a cluster under load, whose clients use the given number of edges.
func startClocks(t *testing.T, edges int) (*cluster, *load) {
	t.Helper()
	needClocks(t)
	c := startCluster(t, clusterOptions{anyDay: true})
	c.endpoints = c.endpoints[:2*edges]
	l := startLoad(t, c, loadOptions{rooms: 10, perRoom: 3, pause: 100 * time.Millisecond, seed: seed(t)})
	l.progress(t, 100)
	return c, l
}

// keptPromises ends the load and checks what all clients saw.
func (l *load) keptPromises(t *testing.T) {
	t.Helper()
	l.finish(t)
	l.refused.Range(func(code, _ any) bool {
		t.Errorf("a publish was refused: %s", code.(protocol.Code).Name())
		return true
	})
}

// withClock gives processes a wrong clock while two users are banned for a while, one before
// the change and one after it. The clocks are correct again when it returns.
func (c *cluster) withClock(t *testing.T, l *load, w wrongClock, n int) {
	t.Helper()
	began := time.Now()
	const room = "clocks"
	leader := c.leaderOf(t, room)
	var whose []*process
	switch w.who {
	case "leader":
		whose = c.cores[leader : leader+1]
	case "follower":
		whose = []*process{c.cores[(leader+1)%coreCount]}
	case "majority":
		whose = []*process{c.cores[leader], c.cores[(leader+1)%coreCount]}
	case "edge":
		whose = c.edges[:1]
	}
	set := func(ahead time.Duration) {
		t.Helper()
		for _, p := range whose {
			p.mustSetClock(t, ahead)
		}
	}
	before := c.ban(t, room, fmt.Sprintf("troll-%d-before", n))
	set(w.ahead)
	after := c.ban(t, room, fmt.Sprintf("troll-%d-after", n))
	switch {
	case w.drift != 0:
		from := time.Now()
		for time.Since(from) < 2*banTime {
			set(time.Duration(w.drift * float64(time.Since(from))))
			time.Sleep(50 * time.Millisecond) // real processes, real time
		}
	case w.permanent:
		for _, p := range whose {
			l.progress(t, 20)
			p.kill()
			p.start(t)
			if err := p.setClock(w.ahead); err != nil {
				t.Fatal(err)
			}
			waitReady(t, p)
			p.mustSetClock(t, w.ahead)
		}
	default:
		time.Sleep(time.Second) // how long it is wrong
		set(0)
	}
	before.ends(t, w)
	after.ends(t, w)
	set(0)
	l.progress(t, 50)
	t.Logf("%s: %v", w, time.Since(began).Round(time.Millisecond))
}

// mustSetClock sets a process's clock, and makes sure that the process uses it.
func (p *process) mustSetClock(t *testing.T, ahead time.Duration) {
	t.Helper()
	if err := p.setClock(ahead); err != nil {
		t.Fatal(err)
	}
	a, err := send(t.Context(), http.MethodGet, "http://"+p.ops+"/healthz", "")
	if err != nil {
		t.Fatal(err)
	}
	day, err := http.ParseTime(a.header.Get("Date"))
	if off := time.Until(day) - ahead; err != nil || off.Abs() > 5*time.Second {
		t.Fatalf("%s says it is %v (%v), and should be %v ahead", p.name, day, err, ahead)
	}
}

const banTime = 2 * time.Second

// A ban is a temporary ban. Its user keeps trying to publish.
type ban struct {
	user     string
	from, to time.Time      // when it began, at the earliest and at the latest
	accepted chan time.Time // when something was published again
}

func (c *cluster) ban(t *testing.T, room, user string) *ban {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	t.Cleanup(cancel)
	v := connect(t, c.endpoints[0], user, c.token)
	b := &ban{user: user, from: time.Now(), accepted: make(chan time.Time, 1)}
	eventually(t, ctx, "ban "+user, func() error {
		b.from = time.Now()
		return c.ask(ctx, func(ctx context.Context, op rpc.OperatorClient) error {
			res, err := op.ModerateRoom(ctx, &rpc.Moderate{Room: room, Action: "ban", User: user, DurationMs: uint64(banTime.Milliseconds())})
			if code := protocol.Code(res.GetResult().GetCode()); err == nil && code != protocol.OK {
				err = errors.New(code.Name())
			}
			return err
		})
	})
	b.to = time.Now()
	go func() {
		defer v.leave()
		for ctx.Err() == nil {
			if _, err := v.conn.Publish(ctx, room, client.Message{Text: "let me in"}); err == nil {
				b.accepted <- time.Now()
				return
			}
			time.Sleep(20 * time.Millisecond) // real processes, real time
		}
	}()
	return b
}

// ends waits for a ban to end. It must not end early, or be delayed by a clock's offset.
func (b *ban) ends(t *testing.T, w wrongClock) {
	t.Helper()
	select {
	case at := <-b.accepted:
		if lasted := at.Sub(b.from); lasted < banTime {
			t.Errorf("%s: the ban of %s ended after %v, not after %v", w, b.user, lasted, banTime)
		}
	case <-time.After(time.Until(b.to.Add(banTime + settle/4))):
		t.Errorf("%s: the ban of %s for %v has not ended after %v", w, b.user, banTime, time.Since(b.to))
	}
}

// linksOutliveClocks sets the clocks of all core nodes back for longer than the timeout for
// silent peers. Only the link to an edge that hangs may end.
func (c *cluster) linksOutliveClocks(t *testing.T, l *load) {
	t.Helper()
	const patience = 15 * time.Second // core/call: Silence
	attached := func() (n float64) {
		for _, p := range c.cores {
			n += metric(t, p, "barrage_core_edges")
		}
		return n
	}
	broken := func() (n float64) {
		for _, p := range c.cores {
			n += metric(t, p, "barrage_core_relay_breaks_total")
		}
		return n + metric(t, c.edges[0], "barrage_edge_core_reconnects_total")
	}
	before, hangs := broken(), c.edges[edgeCount-1]
	if n := attached(); n != edgeCount {
		t.Fatalf("%v edges are attached, want %d", n, edgeCount)
	}
	began := time.Now()
	hangs.signal(syscall.SIGSTOP)
	defer hangs.signal(syscall.SIGCONT)
	for _, p := range c.cores {
		p.mustSetClock(t, -time.Hour)
	}
	for attached() == edgeCount {
		if time.Since(began) > patience+settle { // by the wrong clock it would take an hour
			t.Fatalf("an edge hangs, and is still attached after %v", time.Since(began))
		}
		time.Sleep(100 * time.Millisecond) // real processes, real time
	}
	t.Logf("an edge that hangs was given up after %v", time.Since(began).Round(time.Millisecond))
	time.Sleep(time.Until(began.Add(patience + 2*time.Second)))
	if n := broken() - before; n != 0 {
		t.Errorf("%v links ended because clocks were set back", n)
	}
	l.progress(t, 20)
	for _, p := range c.cores {
		p.mustSetClock(t, 0)
	}
}

// backdate signs the certificates under a directory again, valid from a month ago until a month
// from now.
func backdate(t *testing.T, ca *pki.CA, dir string) {
	t.Helper()
	authority := t.TempDir()
	if err := ca.Write(authority); err != nil {
		t.Fatal(err)
	}
	parse := func(path string) []byte {
		t.Helper()
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		block, _ := pem.Decode(text)
		return block.Bytes
	}
	key, err1 := x509.ParsePKCS8PrivateKey(parse(filepath.Join(authority, pki.FileCAKey)))
	parent, err2 := x509.ParseCertificate(parse(filepath.Join(authority, pki.FileCA)))
	files, err3 := filepath.Glob(filepath.Join(dir, "*", pki.FileCert))
	if err := errors.Join(err1, err2, err3); err != nil || len(files) == 0 {
		t.Fatalf("%d certificates in %s: %v", len(files), dir, err)
	}
	for _, path := range files {
		cert, err := x509.ParseCertificate(parse(path))
		if err != nil {
			t.Fatal(err)
		}
		cert.NotBefore, cert.NotAfter = time.Now().Add(-month), time.Now().Add(month)
		der, err := x509.CreateCertificate(rand.Reader, cert, parent, cert.PublicKey, key)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}
