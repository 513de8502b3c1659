// Package admission asks an application's back end who may connect and who may use a
// room, after token and policy have allowed it. It never gives rights to a client.
package admission

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/time/rate"

	"github.com/barrage-im/barrage/edge-node/backend"
	"github.com/barrage-im/barrage/edge-node/limit"
	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/protocol"
)

const (
	maxReason = 256 // bytes; a longer reason is truncated
	// logInterval is the time between log lines about clients without a response.
	logInterval = time.Minute
)

// A Query is about one client. Room is empty when the client connects.
type Query struct {
	User string
	Name string // display name
	Room string
	Role string   // in the room: owner, moderator or member
	Tags []string // of the user's token
}

// queryJSON is a Query as JSON.
type queryJSON struct {
	Type       string   `json:"type"` // connect or join
	User       string   `json:"user"`
	Name       string   `json:"name"`
	Room       string   `json:"room"`
	Role       string   `json:"role"`
	Tags       []string `json:"tags"`
	Region     string   `json:"region"`
	DeadlineMS int64    `json:"deadline_ms"`
}

// A Check is the client of the back end. A nil Check has no back end to ask.
type Check struct {
	// Set by New, never changed.
	cfg    Config
	region string
	client *backend.Client
	calls  *backend.Calls
	log    *slog.Logger
	met    metrics
	users  *limit.Table // questions that Admit sends, by user

	decisions decisions
	complaint rate.Sometimes // limits the log lines about single clients
}

// New creates the client; nil without an address.
func New(cfg Config, region string, m *overload.Manager, log *slog.Logger, reg prometheus.Registerer) (*Check, error) {
	if cfg.Address == "" {
		return nil, nil
	}
	client, err := cfg.newClient()
	if err != nil {
		return nil, err
	}

	c := &Check{
		cfg: cfg, region: region, client: client, log: log.With("address", client.Name()),
		users:     limit.NewTable(questionRate, questionBurst, maxDecisions),
		complaint: rate.Sometimes{Interval: logInterval},
	}
	c.calls = backend.NewCalls(backend.Limits{Deadline: cfg.Deadline, InFlight: cfg.InFlight}, c, m)
	c.met = newMetrics(c.calls)
	if err := c.met.register(reg); err != nil {
		return nil, errors.Join(fmt.Errorf("register metrics of the admission check: %w", err), client.Close())
	}
	return c, nil
}

// Close cancels all questions and waits for them. Their callbacks are called.
func (c *Check) Close() {
	if c != nil {
		_ = c.client.Close() // has no error
		c.calls.Wait()
	}
}

// Connect asks whether a client may connect, and waits for the response. An error has a
// close code.
func (c *Check) Connect(ctx context.Context, q Query) *protocol.Error {
	if c == nil || c.cfg.Connect == Off {
		return nil
	}

	refusal := make(chan *protocol.Error, 1)
	c.request(ctx, c.cfg.Connect, q, func(err *protocol.Error) { refusal <- err })
	err := <-refusal
	switch {
	case err == nil:
		return nil
	case err.Code.Temporary():
		err.Code = protocol.CloseOverloaded
	default:
		err.Code = protocol.CloseUnauthenticated
	}
	return err
}

// Join asks whether a client may join a room with this admission policy. It calls then
// once, perhaps from another goroutine and perhaps before it returns, with nil or with
// the reason for the refusal.
func (c *Check) Join(ctx context.Context, policy string, q Query, then func(*protocol.Error)) {
	if refusal, known := c.decideWithoutBackend(policy); known {
		then(refusal)
		return
	}
	c.request(ctx, policy, q, then)
}

// defaultReason stands in if the back end gives no reason for a refusal.
const defaultReason = "the application has denied access"

// denial returns the error for a refusal by the back end. Its rule tells a client that the site wrote the message for
// its users. The messages of other errors are for developers.
func denial(reason string) *protocol.Error {
	err := &protocol.Error{Code: protocol.Forbidden, Message: reason}
	if reason != defaultReason {
		err.Rule = "admission"
	}
	return err
}

// decideWithoutBackend returns the decision if the policy requires no check, or if no back end is configured.
func (c *Check) decideWithoutBackend(policy string) (refusal *protocol.Error, known bool) {
	switch {
	case policy == "", policy == Off, c == nil && policy == Open:
		return nil, true
	case c == nil:
		return &protocol.Error{Code: protocol.Unavailable, Message: "this room needs an admission check, and this edge has none; an operator has to set admission.address", RetryAfter: 1000}, true
	}
	return nil, false
}

// request calls the back end, and remembers its decision.
func (c *Check) request(ctx context.Context, policy string, about Query, then func(*protocol.Error)) {
	q := queryJSON{
		Type: "join", User: about.User, Name: about.Name, Room: about.Room, Role: about.Role,
		Tags:   append([]string{}, about.Tags...), // nil would become null
		Region: c.region, DeadlineMS: c.cfg.Deadline.Milliseconds(),
	}
	if about.Room == "" {
		q.Type = "connect"
	}

	var response struct {
		Allow  *bool  `json:"allow"`
		Reason string `json:"reason"`
	}
	onResponse := func(outcome backend.Outcome) {
		switch responded := outcome == backend.Responded; {
		case outcome == backend.Overloaded:
			then(&protocol.Error{Code: protocol.Overloaded, Message: "the admission service is overloaded; try again", RetryAfter: 1000})
		case responded && *response.Allow:
			c.decisions.remember(about, "", time.Now().Add(admittedFor))
			then(nil)
		case !responded && policy == Open:
			// The policy admits users while the back end is down. Remember that only briefly, as for a refusal.
			c.decisions.remember(about, "", time.Now().Add(refusedFor))
			then(nil)
		case responded:
			reason := rules.TruncateText(cmp.Or(response.Reason, defaultReason), maxReason)
			c.decisions.remember(about, reason, time.Now().Add(refusedFor))
			then(denial(reason))
		default:
			then(&protocol.Error{
				Code: protocol.Unavailable, Message: "the admission service gave no valid answer in time; try again",
				RetryAfter: c.calls.RetryAfter().Milliseconds(),
			})
		}
	}

	call := func(ctx context.Context) error {
		began := time.Now()
		if err := c.client.Post(ctx, q, &response); err != nil {
			return err
		}
		if response.Allow == nil {
			return fmt.Errorf(`%w: it has no field "allow"; the service has to answer with JSON such as {"allow":true}`, backend.ErrInvalid)
		}
		c.met.seconds.Observe(time.Since(began).Seconds())
		c.met.responses[*response.Allow].Inc()
		return nil
	}

	queued := c.calls.Go(ctx, overload.Source{Class: overload.Arrival, Room: about.Room}, call, onResponse)
	if !queued {
		onResponse(backend.Overloaded)
	}
}

// Failed implements backend.Observer.
func (c *Check) Failed(reason string, err error) {
	c.met.failures.WithLabelValues(reason).Inc()
	if err != nil {
		c.complaint.Do(func() {
			c.log.Warn("no valid answer from the admission check; admission.connect or the room's policy decides, unless the reason is busy", "reason", reason, "error", err)
		})
	}
}

// Paused implements backend.Observer.
func (c *Check) Paused(err error) {
	c.log.Error("the admission check is not responding; pausing requests to it. Until then admission.connect and the rooms' policies decide", "error", err)
}

// Resumed implements backend.Observer.
func (c *Check) Resumed() {
	c.log.Info("the admission check is responding again")
}

// Check reports whether New could use the address and the secret file. It does not call the service.
func (c Config) Check() error {
	if c.Address == "" {
		return nil
	}
	client, err := c.newClient()
	if err != nil {
		return err
	}
	return client.Close()
}

func (c Config) newClient() (*backend.Client, error) {
	u, err := backend.ParseURL("admission.", c.Address)
	if err != nil {
		return nil, err
	}
	return backend.NewClient("admission", u, c.Secret, c.InFlight, `{"allow":true}`, c.Network)
}
