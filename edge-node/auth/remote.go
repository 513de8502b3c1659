package auth

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/token/keys"
)

const (
	// minFetchGap is the shortest time between two fetches of one key set, however many
	// unknown keys tokens refer to.
	minFetchGap = keys.MinFetchGap
	// unknownFor is how long an unknown key id is refused without another fetch.
	unknownFor = time.Minute
	// maxUnknown bounds the number of remembered unknown key ids. Further ones are not
	// remembered; then only minFetchGap limits the fetches.
	maxUnknown = 1024
)

// remoteSet has the keys of one issuer from one URL. Each issuer has its own set, even if
// two use the same URL. So a key id in a token of one issuer never selects a key of
// another.
type remoteSet struct {
	// Set by startRemote, never changed.
	fetch   *keys.Guarded
	refresh time.Duration
	maxAge  time.Duration
	now     func() time.Time
	log     *slog.Logger
	cancel  context.CancelFunc
	done    chan struct{} // closed when run has returned
	wanted  chan struct{} // capacity 1: has a value when a fetch was requested

	mu       sync.Mutex           // guards the fields below
	keys     []keys.Key           // from the last successful fetch
	fetched  time.Time            // time of that fetch; zero: none yet
	tried    time.Time            // when the last fetch was requested
	failed   bool                 // whether it failed
	fetching bool                 // a fetch was requested or is running
	outdated bool                 // again was called after the running fetch began
	round    chan struct{}        // closed when that fetch has ended, and is not outdated
	unknown  map[string]time.Time // key ids that the last fetch did not return, and until when each is refused
}

func startRemote(f *keys.Guarded, refresh, maxAge time.Duration, now func() time.Time, log *slog.Logger) *remoteSet {
	ctx, cancel := context.WithCancel(context.Background())
	r := &remoteSet{
		fetch: f, refresh: refresh, maxAge: maxAge, now: now, log: log.With("jwks", f.URL),
		cancel: cancel, done: make(chan struct{}), wanted: make(chan struct{}, 1),
		round: make(chan struct{}), unknown: map[string]time.Time{},
	}
	r.begin() // tokens that arrive now wait for the first fetch
	go r.run(ctx)
	return r
}

func (r *remoteSet) close() {
	r.cancel()
	<-r.done
}

// begin records that a fetch was requested.
func (r *remoteSet) begin() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.beginLocked()
}

func (r *remoteSet) beginLocked() {
	if !r.fetching {
		r.fetching, r.tried = true, r.now()
	}
}

// again requests a fetch that begins after this call. A fetch that is already running
// does not count: it may have read the key set before the change that the caller knows of.
func (r *remoteSet) again() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.outdated = true
	if !r.fetching {
		r.request()
	}
}

// request makes run fetch the key set. Caller holds mu.
func (r *remoteSet) request() {
	r.beginLocked()
	select {
	case r.wanted <- struct{}{}:
	default: // a request is already waiting
	}
}

// run fetches the key set at the start, after every refresh interval, sooner after a
// failure, and when find requests it.
func (r *remoteSet) run(ctx context.Context) {
	defer close(r.done)
	for {
		wait := r.refresh
		if err := r.fetchOnce(ctx); err != nil {
			if ctx.Err() != nil {
				return
			}
			r.log.Warn("could not fetch the key set; still using the previous keys", "error", err)
			wait = min(minFetchGap, r.refresh)
		}
		select {
		case <-ctx.Done():
			return
		case <-r.wanted:
		case <-time.After(wait):
			r.begin()
			select { // the next fetch also serves a request that arrived in the meantime
			case <-r.wanted:
			default:
			}
		}
	}
}

func (r *remoteSet) fetchOnce(ctx context.Context) error {
	r.mu.Lock()
	r.outdated = false
	r.mu.Unlock()
	keys, skipped, err := r.fetch.Fetch(ctx)
	for _, why := range skipped {
		r.log.Info("key not used", "reason", why)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.failed = err != nil
	if err == nil {
		r.keys, r.fetched = keys, r.now()
		for _, k := range keys {
			delete(r.unknown, k.ID)
		}
	}
	r.fetching = false
	if r.outdated { // tokens with unknown keys go on waiting
		r.request()
		return err
	}
	close(r.round)
	r.round = make(chan struct{})
	return err
}

// find returns the keys that may have signed a token. If the id is unknown, it waits for
// one fetch, unless there has just been one. If the issuer has no such key, the result is
// empty. If that cannot be determined now, find returns an error.
func (r *remoteSet) find(ctx context.Context, algorithm, id string) ([]jwt.VerificationKey, error) {
	found, round, err := r.lookup(algorithm, id)
	if round == nil {
		return found, err
	}
	select {
	case <-round:
	case <-time.After(keys.FetchTimeout):
		return nil, unavailable(minFetchGap)
	case <-r.done:
		return nil, unavailable(minFetchGap)
	case <-ctx.Done():
		return nil, unavailable(minFetchGap)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.usable() {
		found = keys.Match(r.keys, algorithm, id)
	}
	if len(found) == 0 && r.failed {
		return nil, unavailable(minFetchGap)
	}
	if len(found) == 0 {
		r.remember(id)
	}
	return found, nil
}

// lookup returns the result if it can be given immediately. Otherwise it returns a
// channel that is closed when the fetch has ended.
func (r *remoteSet) lookup(algorithm, id string) (found []jwt.VerificationKey, round <-chan struct{}, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.now()
	if r.usable() {
		found = keys.Match(r.keys, algorithm, id)
		// Without an id, a fetch could not find a specific key.
		if len(found) > 0 || id == "" || now.Before(r.unknown[id]) {
			return found, nil, nil
		}
	}
	if r.fetching {
		return nil, r.round, nil
	}
	if gap := r.tried.Add(minFetchGap).Sub(now); gap > 0 {
		return nil, nil, unavailable(gap)
	}
	r.request()
	return nil, r.round, nil
}

// usable reports whether there are keys that are not too old. Caller holds mu.
func (r *remoteSet) usable() bool {
	return !r.fetched.IsZero() && r.now().Before(r.fetched.Add(r.maxAge))
}

// remember refuses a key id for unknownFor without another fetch. Caller holds mu.
func (r *remoteSet) remember(id string) {
	now := r.now()
	if len(r.unknown) >= maxUnknown {
		for old, until := range r.unknown {
			if !now.Before(until) {
				delete(r.unknown, old)
			}
		}
	}
	if id != "" && len(r.unknown) < maxUnknown {
		r.unknown[id] = now.Add(unknownFor)
	}
}

func unavailable(after time.Duration) *refusal {
	r := refuse("keys_unavailable", "the token issuer's keys are not available; connect again later")
	r.code, r.retryAfter = protocol.CloseOverloaded, after
	return r
}
