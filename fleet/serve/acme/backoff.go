package acme

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/crypto/acme"
)

const (
	// Failures before an order count against no limit, so they are retried soon.
	minContactDelay = 2 * time.Second
	maxContactDelay = 5 * time.Minute
	// Let's Encrypt allows five failed validations an hour.
	minOrderDelay = 2 * time.Minute
	maxOrderDelay = 6 * time.Hour
	// It also allows five certificates a week for the same name.
	duplicateDelay = 36 * time.Hour
	maxRetryAfter  = 7 * 24 * time.Hour

	nonceRetries  = 10 // of one request; CAs reject some nonces routinely
	serverRetries = 3  // of one request, after a server error
)

// A backoff counts the attempts since the last success. It is stored, so that restarts do
// not use up the CA's rate limits.
type backoff struct {
	Domain    string    `json:"domain"`
	Directory string    `json:"directory"`
	Orders    int       `json:"orders"` // orders placed since the last success
	Next      time.Time `json:"next"`   // the earliest time of the next attempt
	Cause     string    `json:"cause"`  // why the last attempt failed

	ordered  bool // the current attempt has placed an order
	failures int  // of attempts without an order
}

// fail schedules the next attempt, and reports whether a restart must wait for it too.
func (b *backoff) fail(err error, now time.Time) (mustStore bool) {
	var delay time.Duration
	if b.ordered {
		delay = orderDelay(b.Orders)
	}
	b.ordered = false

	if refusal, ok := errors.AsType[*acme.Error](err); ok {
		if after, limited := acme.RateLimit(refusal); limited {
			delay = max(delay, minOrderDelay, min(after, maxRetryAfter))
		}
	}
	if errors.Is(err, errClockAhead) {
		// The CA did issue a certificate, but by our clock it is already due. Each retry would order a duplicate.
		delay = duplicateDelay
	}

	// Without a delay so far, the failure counted against no limit of the CA, and a restart may retry at once.
	mustStore = delay > 0
	if !mustStore {
		b.failures++
		delay = exponential(b.failures, minContactDelay, maxContactDelay)
	}
	b.Next = now.Add(delay)
	return mustStore
}

func orderDelay(orders int) time.Duration { return exponential(orders, minOrderDelay, maxOrderDelay) }

func exponential(attempt int, delay, limit time.Duration) time.Duration {
	for ; attempt > 1 && delay < limit; attempt-- {
		delay *= 2
	}
	return min(delay, limit)
}

// requestBackoff returns the delay before the ACME library's retry number n of a request; zero means no retry.
// Unlimited retries would hide a rate limit until the attempt times out. A rejected nonce has status 400.
func requestBackoff(n int, _ *http.Request, res *http.Response) time.Duration {
	switch {
	case res.StatusCode == http.StatusBadRequest && n <= nonceRetries:
		return 10 * time.Millisecond
	case res.StatusCode >= http.StatusInternalServerError && n <= serverRetries && res.Header.Get("Retry-After") == "":
		return time.Duration(n) * time.Second
	}
	return 0
}

// recordOrder counts an order before it is placed, in case the process dies during it.
// Only the first interrupted order is repeated at once.
func (m *Manager) recordOrder() error {
	b := m.backoff
	b.Orders++
	b.ordered = true
	b.Cause = "the process stopped during the last order"
	if b.Orders > 1 {
		b.Next = time.Now().Add(orderDelay(b.Orders))
	}

	if err := m.saveBackoff(b); err != nil {
		return err
	}
	m.backoff = b
	return nil
}

func (m *Manager) recordFailure(err error) {
	m.backoff.Cause = fmt.Sprintf("%s (%v)", m.explain(err), err)
	mustStore := m.backoff.fail(err, time.Now())
	if mustStore {
		if err := m.saveBackoff(m.backoff); err != nil {
			m.log.Warn("cannot store the time of the next ACME attempt", "error", err)
		}
	}
	m.reportBackoff()
	m.log.Error("cannot get a public certificate", "error", m.Problem())
}

func (m *Manager) reportBackoff() {
	m.setProblem(fmt.Errorf("get a certificate for %s: %s; the next attempt is at %s",
		m.domain, m.backoff.Cause, m.backoff.Next.UTC().Format(time.RFC3339)))
}

func (m *Manager) backoffPath() string { return filepath.Join(m.dir, backoffFile) }

func (m *Manager) saveBackoff(b backoff) error {
	b.Domain, b.Directory = m.domain, m.cfg.Directory
	data, err := json.Marshal(b)
	if err != nil {
		return err
	}
	return writeFile(m.backoffPath(), data)
}

func (m *Manager) clearBackoff() {
	m.backoff = backoff{}
	if err := os.Remove(m.backoffPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.log.Warn("cannot remove the record of ACME attempts", "error", err)
	}
}

func (m *Manager) loadBackoff() error {
	data, err := os.ReadFile(m.backoffPath())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}

	var b backoff
	if err := json.Unmarshal(data, &b); err != nil {
		m.log.Warn("discarding a damaged record of ACME attempts", "file", m.backoffPath(), "error", err)
	}

	// Discard a record that does not apply any more. That includes one left over although no renewal is due.
	otherTarget := b.Domain != m.domain || b.Directory != m.cfg.Directory
	wrongClock := time.Until(b.Next) > maxRetryAfter
	if otherTarget || wrongClock || time.Now().Before(m.renewAt) {
		m.clearBackoff()
		return nil
	}

	m.backoff = b
	if time.Now().Before(b.Next) {
		m.reportBackoff()
	}
	return nil
}
