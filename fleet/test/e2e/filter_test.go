package e2e

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// probeInterval is the time between two messages of one prober.
const probeInterval = 15 * time.Millisecond

// A prober keeps publishing several texts in turn, and records the outcome of each message.
type prober struct {
	region string
	viewer *viewer

	mu     sync.Mutex // guards the field below
	probes []*probe
	open   sync.WaitGroup
}

type probe struct {
	word           string
	text           string
	sent, answered time.Time
	seq            uint64
	err            error
}

// start publishes until stop is closed.
func (p *prober) start(words []string, stop <-chan struct{}) {
	p.open.Go(func() {
		tick := time.NewTicker(probeInterval)
		defer tick.Stop()
		for n := 0; ; n++ {
			select {
			case <-stop:
				return
			case <-tick.C:
			}
			word := words[n%len(words)]
			m := &probe{word: word, text: fmt.Sprintf("%s, says %s for the %dth time", word, p.region, n), sent: time.Now()}
			p.mu.Lock()
			p.probes = append(p.probes, m)
			p.mu.Unlock()
			p.open.Add(1)
			if err := p.viewer.room.PublishAsync(client.Message{Text: m.text}, func(ack client.Ack, err error) { p.answered(m, ack, err) }); err != nil {
				p.answered(m, client.Ack{}, err)
			}
		}
	})
}

func (p *prober) answered(m *probe, ack client.Ack, err error) {
	p.mu.Lock()
	m.answered, m.seq, m.err = time.Now(), ack.Seq, err
	p.mu.Unlock()
	p.open.Done()
}

// when returns the first time that a message with a word, sent after a given moment, had the
// wanted outcome.
func (p *prober) when(word string, after time.Time, want protocol.Code) (at time.Time, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.probes {
		if m.word == word && m.sent.After(after) && !m.answered.IsZero() && codeOf(m.err) == want && (want != protocol.OK || m.err == nil) {
			return m.answered, true
		}
	}
	return at, false
}

// outcomes returns the outcomes of a word in order, without consecutive duplicates.
func (p *prober) outcomes(word string) (list []string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, m := range p.probes {
		outcome := "accepted"
		if m.err != nil {
			outcome = m.err.Error()
			if codeOf(m.err) == protocol.Blocked {
				outcome = "blocked"
			}
		}
		if m.word == word && (len(list) == 0 || list[len(list)-1] != outcome) {
			list = append(list, outcome)
		}
	}
	return list
}

// A siege is a set of probers and listeners on the edges of all regions.
type siege struct {
	probers   []*prober
	listeners []*viewer
	stop      func() // ends the probers; may be called several times
}

func (d *dev) besiege(t *testing.T, room string, words ...string) *siege {
	t.Helper()
	stopped := make(chan struct{})
	s := &siege{stop: sync.OnceFunc(func() { close(stopped) })}
	for i := range d.pages {
		region := d.regionOf(t, i)
		s.probers = append(s.probers, &prober{region: region, viewer: d.enter(t, i, "prober-"+region, room)})
		s.listeners = append(s.listeners, d.enter(t, i, "listener-"+region, room))
	}
	for _, p := range s.probers {
		p.start(words, stopped)
	}
	t.Cleanup(s.stop)
	return s
}

func (d *dev) regionOf(t *testing.T, i int) string {
	t.Helper()
	v := connect(t, d.endpoint(i), "asks", anonymous)
	defer v.leave()
	return v.conn.Session().Region
}

// An expectation is the expected outcome for a word.
type expectation struct {
	word string
	code protocol.Code // OK: it is accepted
}

// follows runs a command, and waits until the words have the expected outcomes on each edge.
// Edges do not poll for rules, so this shows that core has notified them. The times are only logged.
func (s *siege) follows(t *testing.T, what string, command func(), wants ...expectation) {
	t.Helper()
	began := time.Now()
	command()
	took := time.Since(began)
	for _, want := range wants {
		var line []string
		for _, p := range s.probers {
			var at time.Time
			for ok := false; !ok; {
				if at, ok = p.when(want.word, began, want.code); !ok && time.Since(began) > rig.Timeout {
					t.Fatalf("%s: %q in %s has the outcomes %v, not %s", what, want.word, p.region, p.outcomes(want.word), want.code)
				}
				time.Sleep(5 * time.Millisecond) // real processes, real time
			}
			line = append(line, fmt.Sprintf("%s %d ms", p.region, at.Sub(began).Milliseconds()))
		}
		t.Logf("%s: %q is %s, from the start of the command, after %s (the command took %d ms)",
			what, want.word, want.code, strings.Join(line, ", "), took.Milliseconds())
	}
}

// lift ends the siege. It checks that clients received all accepted messages and no refused
// ones, and that no edge switched back to older rules.
func (s *siege) lift(t *testing.T, outcomes map[string][]string) {
	t.Helper()
	s.stop()
	refused, last, total := map[string]bool{}, uint64(0), 0
	for _, p := range s.probers {
		p.open.Wait()
		for word, want := range outcomes {
			if got := p.outcomes(word); !slices.Equal(got, want) {
				t.Errorf("%s: %q had the outcomes %q, want %q", p.region, word, got, want)
			}
		}
		for _, m := range p.probes {
			total++
			last = max(last, m.seq)
			if m.err != nil {
				refused[m.text] = true
			}
		}
	}
	viewers := slices.Clone(s.listeners)
	for _, p := range s.probers {
		viewers = append(viewers, p.viewer)
	}
	for _, v := range viewers {
		v.hears(t, last)
		v.undisturbed(t)
		if len(v.got) != total-len(refused) {
			t.Errorf("%s at %s received %d messages, %d of %d were accepted", v.name, v.endpoint, len(v.got), total-len(refused), total)
		}
		for _, m := range v.got {
			if refused[m.Text] {
				t.Errorf("%s at %s received %q, which was refused", v.name, v.endpoint, m.Text)
			}
		}
	}
	t.Logf("%d messages, %d of them refused, %d clients without a disturbance", total, len(refused), len(viewers))
}

// When a list is changed from the command line, every edge in three regions applies it,
// while clients keep publishing.
func TestRulesReachEveryRegion(t *testing.T) {
	need.Tier(t, need.Slow)
	t.Parallel()
	d := startDev(t, "--regions", "eu,us,ap", "--log-level", "info")
	d.moderator(t)
	const clean, first, second = "all is well", "zounds", "gadzooks"
	s := d.besiege(t, "arena", clean, first, second)
	for _, p := range s.probers {
		p.viewer.hears(t, 30)
	}
	push := func(args ...string) func() {
		return func() { d.operator.Run(t, append([]string{"filter", "push"}, args...)...) }
	}
	s.follows(t, "a list", push(wordList(t, "block", first)), expectation{first, protocol.Blocked})
	wantText(t, d.operator.Run(t, "filter", "status"), "in force  1 ", "edge-eu", "edge-us", "edge-ap")
	s.follows(t, "a changed list", push(wordList(t, "block", second)), expectation{second, protocol.Blocked}, expectation{first, protocol.OK})

	d.refusedRules(t, second)
	d.wildRules(t)

	both := wordList(t, "block", first, second)
	s.follows(t, "on trial", push(both, "--mode", "report"), expectation{second, protocol.OK})
	s.follows(t, "enforced", push(both), expectation{first, protocol.Blocked}, expectation{second, protocol.Blocked})
	s.follows(t, "removed", func() { d.operator.Run(t, "filter", "remove", "default") }, expectation{first, protocol.OK}, expectation{second, protocol.OK})
	s.lift(t, map[string][]string{
		clean:  {"accepted"},
		first:  {"accepted", "blocked", "accepted", "blocked", "accepted"},
		second: {"accepted", "blocked", "accepted", "blocked", "accepted"},
	})
}

// refusedRules pushes rules that every edge must refuse. blockedWord is a word that stays blocked.
func (d *dev) refusedRules(t *testing.T, blockedWord string) {
	t.Helper()
	o, words := d.operator, wordList(t, "block", "innocent")

	keys := t.TempDir()
	o.RunLocal(t, "filter", "key", "--out", keys)
	o.Refused(t, []string{"3 of 3 edges refuse", "The previous rules stay in force"}, "filter", "push", words, "--key", filepath.Join(keys, "filter.key"))

	rules := filepath.Join(t.TempDir(), "rules.bundle")
	o.RunLocal(t, "filter", "compile", words, "--key", filepath.Join(o.Dir, "filter.key"), "--version", "90", "-o", rules)
	good, err := os.ReadFile(rules)
	if err != nil {
		t.Fatal(err)
	}
	damaged := bytes.Clone(good)
	damaged[len(damaged)/2] ^= 1
	o.Refused(t, []string{"damaged"}, "filter", "push", tempfile.Write(t, "damaged.bundle", string(damaged)))
	unsigned, err := bundle.Make(bundle.Manifest{Name: "default", Version: 91}, []*filter.List{{Name: "w", Entries: []filter.Entry{{Word: "innocent", Severity: 4, Action: filter.Block}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	o.Refused(t, []string{"not signed"}, "filter", "push", tempfile.Write(t, "unsigned.bundle", string(unsigned)))

	// Bypass the command's own check, to show that edges check rules too.
	for i, data := range [][]byte{damaged, unsigned} {
		version := uint64(92 + i)
		d.pushRaw(t, version, data)
		d.edgesRefuse(t, version)
	}
	for i := range d.pages {
		v := d.enter(t, i, "tester", "quiet-arena")
		v.refused(t, blockedWord+"!", protocol.Blocked)
		v.post(t, "an innocent remark")
		v.leave()
	}
}

// pushRaw stores a bundle as it is.
func (d *dev) pushRaw(t *testing.T, version uint64, data []byte) {
	t.Helper()
	creds, err := pki.Load(d.operator.Dir, nil)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := rig.DialCore(d.operator.Server, creds.ClientConfig(pki.Core, "h2"))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), rig.CommandTimeout)
	defer cancel()
	stream, err := rpc.NewOperatorClient(conn).PushFilter(ctx)
	if err != nil {
		t.Fatal(err)
	}
	digest := sha256.Sum256(data)
	put := &rpc.PutFilter{Name: "default", Stage: &rpc.FilterStage{Version: version, Digest: digest[:], Size: uint32(len(data)), Mode: "enforce"}}
	err = errors.Join(stream.Send(&rpc.PushFilterRequest{Frame: &rpc.PushFilterRequest_Put{Put: put}}),
		stream.Send(&rpc.PushFilterRequest{Frame: &rpc.PushFilterRequest_Data{Data: data}}))
	res, closed := stream.CloseAndRecv()
	if err := errors.Join(err, closed); err != nil || res.GetCode() != 0 {
		t.Fatalf("push %d: %v %v", version, err, res)
	}
}

// edgesRefuse waits until all edges report that they refuse a version, and why.
func (d *dev) edgesRefuse(t *testing.T, version uint64) {
	t.Helper()
	for deadline := time.Now().Add(rig.Timeout); ; {
		var status struct {
			Edges []struct {
				Edge, Set, State, Problem string
				Refused                   uint64
			}
		}
		out := d.operator.Run(t, "filter", "status", "--json")
		if err := json.Unmarshal([]byte(out), &status); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		refusing := 0
		for _, e := range status.Edges {
			if e.Set == "default" && e.State == "refused" && e.Refused == version && e.Problem != "" {
				refusing++
			}
		}
		if refusing == len(d.pages) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("version %d is not refused everywhere:\n%s", version, out)
		}
	}
}

// wildRules pushes a list that matches ordinary messages, for some rooms only.
func (d *dev) wildRules(t *testing.T) {
	t.Helper()
	wild := wordList(t, "block", "*e*", "的")
	d.operator.Refused(t, []string{"3 of 3 edges refuse", "ordinary messages", "--accept-hits"}, "filter", "push", wild, "--set", "wild", "--rooms", "wild-*")
	if n := strings.Count(d.Output(t), "reason=hits"); n != len(d.pages) {
		t.Errorf("%d edges log that they refuse a list that hits too much, want %d", n, len(d.pages))
	}
	v := d.enter(t, 1, "tester", "wild-room")
	v.post(t, "hello everybody")
	wantText(t, d.operator.Run(t, "filter", "push", wild, "--set", "wild", "--accept-hits"), "in force")
	v.refused(t, "hello everybody", protocol.Blocked)
	wantText(t, d.operator.Run(t, "filter", "remove", "wild"), "removed")
	for deadline := time.Now().Add(rig.Timeout); ; {
		if _, err := v.publish(t, "hello everybody"); err == nil {
			break
		} else if codeOf(err) != protocol.Blocked || time.Now().After(deadline) {
			t.Fatalf("after the set was removed: %v", err)
		}
	}
	v.leave()
}
