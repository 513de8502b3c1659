// Package rules has the filter rules in force on an edge. It watches the cluster's state
// for rule sets, fetches their bundles, verifies and compiles them in the background, and
// then uses them to evaluate messages. It also has the client of the moderation
// hook. Package rooms decides what a verdict means for a message.
package rules

import (
	"context"
	"crypto/ed25519"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Limits of the rules in force.
const (
	// New rules are tested against the baseline, a built-in corpus of harmless messages. maxBaselineHits is the share of
	// them that a list may match. A good list matches a fifth of that.
	maxBaselineHits = 0.005
	// maxBaselineGrowth is how many times more baseline messages a new version may match
	// than the version in force. A few hundred new words do not triple the number; a
	// short common word or a misplaced wildcard does.
	maxBaselineGrowth = 3
	// maxProblem bounds the reason in a report of refused rules, in bytes, because every
	// core node stores it.
	maxProblem = 200
	// minRetry and maxRetry bound the backoff between two attempts to fetch a bundle.
	minRetry = 200 * time.Millisecond
	maxRetry = 30 * time.Second
	// reportInterval is the shortest time between two reports while rules are being loaded,
	// because each report is an entry in the control log.
	reportInterval = time.Second
	// maxCovers bounds the rooms for which the matching sets are cached.
	maxCovers = 16 << 10
	// timeEveryNth: one of this many scans is timed, because reading the clock costs as much
	// as scanning a short message.
	timeEveryNth = 16
)

// A Source provides the rules, and receives reports on them.
type Source interface {
	// State returns the newest control state; nil until there is one.
	State() *rpc.ControlState
	// Watch returns a channel that has a value when State may have changed.
	Watch() <-chan struct{}
	// FetchFilter fetches a bundle by its SHA-256.
	FetchFilter(ctx context.Context, digest []byte, size int) ([]byte, error)
	Report(filters []*rpc.FilterReport)
}

// An Enforcer has the rules in force. Any goroutine may call Evaluate at any time.
type Enforcer struct {
	// Set by Start, never changed.
	region string
	keys   []ed25519.PublicKey
	copies *copies // nil: no copies are kept
	source Source
	log    *slog.Logger
	met    *metrics

	inForce   atomic.Pointer[activeSets]
	evaluated atomic.Uint64 // number of messages, to choose those that are timed

	// Owned by run; by Start before run has started.
	sets        map[string]*setState
	loading     *loading
	lastReports []*rpc.FilterReport
	reportedAt  time.Time

	cancel context.CancelFunc
	done   sync.WaitGroup
}

// Start puts the copies from the last run in force. Then it follows the rules of source
// until Close.
func Start(cfg Config, region string, source Source, log *slog.Logger, reg prometheus.Registerer) (*Enforcer, error) {
	s := &Enforcer{region: region, source: source, log: log, sets: make(map[string]*setState)}
	var err error
	if s.keys, err = readKeys(cfg.Keys); err != nil {
		return nil, err
	}
	if s.met, err = newMetrics(reg); err != nil {
		return nil, fmt.Errorf("register metrics of rules: %w", err)
	}

	s.inForce.Store(newActiveSets(nil))
	switch {
	case cfg.Dir == "" && len(s.keys) > 0:
		log.Warn("no copies of filter rules are kept, so after a restart without core this edge lets every message pass; set filter.dir")
	case cfg.Dir != "":
		if s.copies, err = openCopies(cfg.Dir); err != nil {
			return nil, fmt.Errorf("filter.dir: %w", err)
		}
		s.restore()
	}

	ctx, cancel := context.WithCancel(context.Background())
	s.cancel = cancel
	s.done.Go(func() { s.run(ctx) })
	return s, nil
}

// Close stops following the source. The rules stay in force.
func (s *Enforcer) Close() {
	s.cancel()
	s.done.Wait()
}

// run owns sets. It compares them with the state whenever the state changes, a load ends,
// or a retry is due.
func (s *Enforcer) run(ctx context.Context) {
	changed := s.source.Watch()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		// Without a running load the channel is nil, so its case never fires.
		var loaded chan loadResult
		if s.loading != nil {
			loaded = s.loading.result
		}

		select {
		case <-ctx.Done():
			if s.loading != nil {
				s.loading.cancel()
				<-s.loading.result
			}
			return
		case <-changed:
		case <-timer.C:
		case r := <-loaded:
			s.finish(r)
		}

		timer.Reset(s.reconcile(ctx, time.Now()))
	}
}

// reconcile compares the rules in force with the wanted ones, and starts the next load.
// It returns when it must be called again at the latest.
func (s *Enforcer) reconcile(ctx context.Context, now time.Time) time.Duration {
	state := s.source.State()
	if state == nil {
		return maxRetry // the restored copies stay in force
	}
	s.follow(state)

	wait := maxRetry
	if s.loading == nil {
		for _, ruleSet := range s.sorted() {
			if !ruleSet.missing() {
				continue
			}
			if d := ruleSet.retryAt.Sub(now); d > 0 {
				wait = min(wait, d)
				continue
			}
			s.load(ctx, ruleSet)
			break
		}
	}

	s.report(now)
	return wait
}
