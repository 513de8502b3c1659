package rules

import (
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/tempfile"
)

// signer is a private key, and the file with its public key.
type signer struct {
	t       testing.TB
	private ed25519.PrivateKey
	public  string
}

func newSigner(t testing.TB, seed byte) signer {
	t.Helper()
	key := ed25519.NewKeyFromSeed([]byte(strings.Repeat(string(rune(seed)), ed25519.SeedSize)))
	text, err := bundle.MarshalPublicKey(key.Public().(ed25519.PublicKey))
	if err != nil {
		t.Fatal(err)
	}
	return signer{t, key, tempfile.Write(t, "file", string(text))}
}

// world is a Source whose content tests can change.
type world struct {
	mu      sync.Mutex // guards the fields below
	state   *rpc.ControlState
	bundles map[string][]byte
	broken  bool
	fetches int
	reports []*rpc.FilterReport
	poison  string        // digest of the bundle whose fetch panics
	slow    time.Duration // delay of each fetch

	changed chan struct{}
}

func newWorld() *world {
	return &world{state: &rpc.ControlState{}, bundles: map[string][]byte{}, changed: make(chan struct{}, 1)}
}

// worldWithoutCore has no state, as before the first connection to core.
func worldWithoutCore() *world {
	w := newWorld()
	w.state = nil
	return w
}

func (w *world) State() *rpc.ControlState {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.state
}

func (w *world) Watch() <-chan struct{} { return w.changed }

func (w *world) FetchFilter(ctx context.Context, digest []byte, _ int) ([]byte, error) {
	select {
	case <-time.After(w.slow):
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if string(digest) == w.poison {
		panic("poison")
	}
	w.fetches++
	b, ok := w.bundles[string(digest)]
	if w.broken || !ok {
		return nil, errors.New("no core node has the bundle")
	}
	return b, nil
}

func (w *world) Report(reports []*rpc.FilterReport) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reports = reports
}

// put replaces the filter sets of the control state.
func (w *world) put(sets ...*rpc.FilterSet) {
	w.mu.Lock()
	w.state = &rpc.ControlState{Version: w.state.GetVersion() + 1, Filters: sets}
	w.mu.Unlock()
	w.changed <- struct{}{}
}

func (w *world) breaks(broken bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.broken = broken
}

func (w *world) fetched() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fetches
}

func (w *world) report(name string) *rpc.FilterReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.reports {
		if r.GetName() == name {
			return r
		}
	}
	return nil
}

// stage creates and stores a signed bundle, and returns a stage that refers to it.
func (w *world) stage(s signer, name string, version uint64, mode string, entries ...filter.Entry) *rpc.FilterStage {
	bundle := seal(s.t, name, version, entries, s.private)
	sum := sha256.Sum256(bundle)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.bundles[string(sum[:])] = bundle
	return &rpc.FilterStage{Version: version, Digest: sum[:], Size: uint32(len(bundle)), Mode: mode}
}

func aSet(name, rooms string, stages ...*rpc.FilterStage) *rpc.FilterSet {
	return &rpc.FilterSet{Name: name, Rooms: rooms, Stages: stages}
}

func word(word string, action filter.Action) filter.Entry {
	return filter.Entry{Word: word, Severity: 2, Action: action, Categories: []string{"test"}}
}

// started is a running enforcer with its metrics and log.
type started struct {
	*Enforcer
	t   testing.TB
	reg *prometheus.Registry
	log *strings.Builder
}

func startEnforcer(t testing.TB, cfg Config, w *world) *started {
	t.Helper()
	s := &started{t: t, reg: prometheus.NewRegistry(), log: &strings.Builder{}}
	var err error
	if s.Enforcer, err = Start(cfg, "eu", w, slog.New(slog.NewTextHandler(s.log, nil)), s.reg); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

// settle waits until the enforcer has nothing left to do.
func settle() {
	synctest.Sleep(time.Millisecond)
}

func (s *started) expect(room, text string, want filter.Action) {
	s.t.Helper()
	if got := s.Evaluate(room, nil, []byte(text)).Action; got != want {
		s.t.Errorf("%q in %s: %v, want %v\n%s", text, room, got, want, s.log)
	}
}

// metric returns the sum of a metric's values. If label is not empty, only values with a
// label of this value count.
func (s *started) metric(name, label string) (sum float64) {
	s.t.Helper()
	families, err := s.reg.Gather()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if label == "" || slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return l.GetValue() == label }) {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue() + float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	return sum
}
