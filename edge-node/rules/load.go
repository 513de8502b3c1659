package rules

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/bundle"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A loading is the fetching and compiling of one set. At most one runs at a time.
type loading struct {
	name   string
	cancel context.CancelFunc
	result chan loadResult // always gets exactly one value
}

type loadResult struct {
	name  string
	stage *rpc.FilterStage
	set   *set
	data  []byte // the bundle
	err   error
}

// A refusal is a permanent error: another attempt to load the same rules would fail too.
type refusal struct {
	reason string // label of the metric
	err    error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

func refuse(reason, format string, args ...any) error {
	return &refusal{reason, fmt.Errorf(format, args...)}
}

// Reasons of refusals, as metric labels.
const (
	reasonKey       = "no_key"
	reasonSignature = "signature"
	reasonName      = "name"
	reasonVersion   = "version"
	reasonSize      = "size"
	reasonWords     = "words"
	reasonHits      = "hits"
	reasonMode      = "mode"
	reasonCopy      = "copy"
	reasonPanic     = "panic"
)

// load starts to fetch, verify and compile the wanted rules of a set. Only one load runs
// at a time, so that changing many sets needs the memory for only one.
func (s *Enforcer) load(ctx context.Context, ruleSet *setState) {
	ctx, cancel := context.WithCancel(ctx)
	l := &loading{name: ruleSet.name, cancel: cancel, result: make(chan loadResult, 1)}
	s.loading = l

	// Only run may use ruleSet, so the goroutine gets copies.
	name := ruleSet.name
	rooms := ruleSet.want.GetRooms()
	stage := ruleSet.stage
	previous := ruleSet.inForce

	s.done.Go(func() {
		defer cancel()
		r := loadResult{name: name, stage: stage}
		defer func() { l.result <- r }()
		defer func() {
			if p := recover(); p != nil {
				s.log.Error("panic while loading filter rules", "set", name, "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
				r.err = refuse(reasonPanic, "internal error while loading the rules: %v", p)
			}
		}()
		r.set, r.data, r.err = s.get(ctx, name, rooms, stage, previous)
	})
}

// get loads the wanted stage. A refusal is permanent; after any other error the load is
// retried.
func (s *Enforcer) get(ctx context.Context, name, rooms string, stage *rpc.FilterStage, previous *set) (*set, []byte, error) {
	switch {
	case len(s.keys) == 0:
		return nil, nil, refuse(reasonKey, "no key may sign filter rules on this edge: set filter.keys")
	case stage.GetMode() != modeEnforce && stage.GetMode() != modeReport:
		return nil, nil, refuse(reasonMode, "this version does not support mode %.40q", stage.GetMode())
	case stage.GetSize() > bundle.MaxBundle:
		return nil, nil, refuse(reasonSize, "the bundle has %d bytes, the limit is %d", stage.GetSize(), bundle.MaxBundle)
	}

	data, err := s.source.FetchFilter(ctx, stage.GetDigest(), int(stage.GetSize()))
	if err != nil {
		return nil, nil, err
	}
	loaded, err := s.build(name, rooms, stage, data)
	if err != nil {
		return nil, nil, err
	}
	if err := s.checkHitRate(loaded, previous); err != nil && !stage.GetAcceptHits() {
		return nil, nil, err
	}
	return loaded, data, nil
}

// build verifies and compiles a bundle.
func (s *Enforcer) build(name, rooms string, stage *rpc.FilterStage, data []byte) (*set, error) {
	if sum := sha256.Sum256(data); !bytes.Equal(sum[:], stage.GetDigest()) {
		return nil, errors.New("the received data is not the requested bundle: wrong checksum")
	}
	entries, err := open(data, name, stage, s.keys)
	if err != nil {
		return nil, err
	}

	began := time.Now()
	compiled, err := filter.Compile(entries, filter.Options{})
	if err != nil {
		return nil, refuse(reasonWords, "compile: %w", err)
	}
	took := time.Since(began)
	s.met.build.Observe(took.Seconds())

	loaded := &set{name: name, rooms: rooms, stage: stage, filter: compiled, built: took}
	// Test the rules against harmless messages. The first result is that of the baseline corpus, which checkHitRate uses.
	loaded.falsePositives = corpus.CheckFalsePositives(compiled, entries)
	loaded.hits = loaded.falsePositives.Languages[0].Percent() / 100
	return loaded, nil
}

// checkHitRate refuses rules that match far more baseline messages than the version
// before. Such a list would block ordinary users, even if it is signed.
func (s *Enforcer) checkHitRate(loaded, previous *set) error {
	maximum := maxBaselineHits
	if previous != nil {
		maximum = max(maximum, maxBaselineGrowth*previous.hits)
	}
	if loaded.hits <= maximum {
		return nil
	}
	return refuse(reasonHits, "the rules match %.2f%% of ordinary messages, the limit is %.2f%%; check the list, or push it with --accept-hits",
		100*loaded.hits, 100*maximum)
}

// logCorpusWarnings warns of entries that could not be tested, and of high hit rates in languages other than the baseline's.
// Neither leads to a refusal: rules that are in force must load on a newer edge too, and the samples of those
// languages are too small to apply the limit.
func (s *Enforcer) logCorpusWarnings(r *set) {
	if gaps := r.falsePositives.Gaps; len(gaps) > 0 {
		s.log.Warn("some filter entries were not tested, because there are no ordinary messages for them; use barrage filter check --against",
			"set", r.name, "version", r.version(), "untested", gaps.String())
	}
	for _, t := range r.falsePositives.Languages[1:] {
		if t.Percent() > corpus.MaxPercent {
			s.log.Warn("the filter rules match many ordinary messages of a language; use barrage filter check",
				"set", r.name, "version", r.version(), "language", t.Language, "hits", t.Hits, "messages", t.Messages)
		}
	}
}

// finish applies the result of a load.
func (s *Enforcer) finish(r loadResult) {
	s.loading = nil
	ruleSet := s.sets[r.name]
	if ruleSet == nil || ruleSet.stage == nil || !sameBundle(ruleSet.stage, r.stage) || ruleSet.stage.GetAcceptHits() != r.stage.GetAcceptHits() {
		return // the wanted stage has changed in the meantime
	}

	var refused *refusal
	switch {
	case r.err == nil:
		ruleSet.refused = nil
		ruleSet.problem = ""
		ruleSet.tries = 0
		ruleSet.inForce = r.set.with(ruleSet.want.GetRooms(), ruleSet.stage)
		s.saveCopy(ruleSet.inForce, r.data)
		s.enforce()
		s.met.describe(ruleSet.inForce)
		s.log.Info("filter rules are in force", "set", ruleSet.name, "version", ruleSet.inForce.version(), "mode", ruleSet.inForce.mode(), "words", ruleSet.inForce.filter.Len(),
			"engine", ruleSet.inForce.filter.Engine(), "built_in", ruleSet.inForce.built.Round(time.Millisecond), "canary_hits", ruleSet.inForce.hits)
		s.logCorpusWarnings(ruleSet.inForce)
	case errors.As(r.err, &refused):
		ruleSet.refused = ruleSet.stage
		ruleSet.problem = brief(r.err)
		s.met.refused.WithLabelValues(refused.reason).Inc()
		log := s.log.With("set", ruleSet.name, "version", ruleSet.stage.GetVersion(), "in_force", ruleSet.inForce.version(), "reason", refused.reason, "error", r.err)
		if ruleSet.inForce == nil {
			log.Error("refused new filter rules; this edge has no earlier version, so it does not filter these words")
		} else {
			log.Error("refused new filter rules; the previous ones stay in force")
		}
	default: // a temporary failure: retry with exponential backoff
		wait := min(minRetry<<min(ruleSet.tries, 10), maxRetry)
		ruleSet.tries++
		if ruleSet.tries == 1 || wait == maxRetry {
			s.log.Warn("could not fetch the filter rules; retrying", "set", ruleSet.name, "version", ruleSet.stage.GetVersion(), "error", r.err)
		}
		s.met.fetchErrors.Inc()
		ruleSet.problem = brief(r.err)
		ruleSet.retryAt = time.Now().Add(wait)
	}
}
