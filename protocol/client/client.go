// Package client is the Go SDK. It keeps one connection to an edge, and replaces it when
// the connection breaks or the server asks it to. Two guarantees hold across
// connections. An application receives every message of a joined room once and in order,
// or is notified of the gap. A publish is retried with the same key, in order, until it
// is acknowledged, refused permanently or timed out.
package client

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
	"unicode/utf8"

	"github.com/barrage-im/barrage/protocol"
)

// Config configures a Client. Only Endpoints is required.
type Config struct {
	// Endpoints are URLs of edges: ws, wss, tcp, tcps, quic, or https for WebTransport.
	// The client uses the first one that responds. It learns more endpoints from the
	// server, but uses UDP only if one of these does. A client that had to leave the
	// region of the first endpoint returns there automatically.
	Endpoints []string
	// Token returns the token to connect with. It is called before every connection and
	// every refresh, but never concurrently. It must return when its context ends. nil means no token.
	Token   func(context.Context) (string, error)
	Client  string // software and version, such as "myapp/1.2"
	Network string // hint: "wifi", "cellular", "ethernet"
	// IdleLimits is an earlier result of Client.IdleLimits on this network.
	IdleLimits IdleLimits
	Background bool // see Client.SetBackground
	// SingleConnection stops the client from opening a second connection to measure how
	// long the network keeps an idle one open. The server then probes on the only
	// connection, which occasionally breaks as a result.
	SingleConnection bool
	JSON             bool // JSON instead of protobuf; WebSocket only
	TLS              *tls.Config
	Logger           *slog.Logger
	// PublishTimeout bounds a publish, including its retries. Default 30 s, at most
	// protocol.MaxPublishTimeout.
	PublishTimeout time.Duration
	// MaxPending bounds the number of publishes awaiting a reply. Default 4096.
	MaxPending int
	// OnState is called for every connection state change, on the goroutine that runs all
	// callbacks (see Events).
	OnState func(State)
	// Rand returns a number in [0, 1) for jitter. nil means math/rand/v2.
	Rand func() float64
	// Dialer opens connections. nil means package transport.
	Dialer Dialer
}

const (
	defaultPublishTimeout = 30 * time.Second
	defaultMaxPending     = 4 * protocol.MaxOutstanding
	defaultOutstanding    = 64 // if the server sends no limit
	defaultClient         = "barrage-go/1.0"
)

// A Client is one session with the service, which may use several connections in
// succession. It is safe for concurrent use.
type Client struct {
	// Set by Dial, never changed.
	cfg    Config
	log    *slog.Logger
	ctx    context.Context //nolint:containedctx // the lifetime of the client's goroutines
	cancel context.CancelFunc
	queue  *eventQueue
	kick   chan struct{} // wakes manage
	closed chan struct{} // closed once err is set

	tokenMu sync.Mutex // held while Config.Token runs

	wg sync.WaitGroup // all goroutines: manage, callbacks, connections and dials

	mu sync.Mutex // guards everything below, and the fields of connections, rooms and room queues

	err       error // terminal error, which is ErrClosed; set once, directly before closed is closed
	cause     error // why the client was closed; err wraps it
	state     State
	ready     chan struct{} // closed at the first connection
	everReady bool          // ready has been closed

	// setUserLocked uses these fields to find the pending commands of a previous user.
	user                 string // the user of the current connection, or of the last one
	reconnects           uint64 // how many times Reconnect was called
	reconnectsAtTakeOver uint64 // the value of reconnects when the current or last connection took over

	unusedToken string // another user's token that a refresh has brought, until the next attempt takes it
	tryingToken bool   // that token is the only reason to replace current

	routes           routes
	retry            backoff
	search           searchBackoff
	shortConnections int         // consecutive connections that ended before they were stable
	resume           string      // resume token of the last connection
	current          *connection // sends publishes and calls; nil while disconnected
	next             *connection // being prepared to take over (make before break)
	dialing          bool        // a dial is running; there is only one at a time
	dialAt           time.Time   // when to dial next; zero: no need
	hedging          bool        // the dial is a precaution, because the current connection may be broken
	draining         bool        // next is waiting only for current's outstanding replies
	takeOverAt       time.Time   // when next takes over even if current has replies outstanding
	renewAt          time.Time   // when to refresh current's token; zero: never
	home             string      // region of the first endpoint; empty: not known yet
	homeAt           time.Time   // when to try to return home; zero: already there, or disconnected
	wakeAt           time.Time   // when the timer of manage fires; zero: never

	network        string     // hint; see Config.Network
	background     bool       // the application is in the background
	idleLimits     IdleLimits // of the current network
	networkChanged time.Time  // when the network changed last
	unreportedLoss *loss      // how the last connection ended, for the server; nil: already reported, or of no interest
	stall          stallDetector
	probing        bool      // a probe connection is open
	tryingSince    time.Time // when the first attempt after the last connection began

	rooms map[string]*Room
	calls map[*call]struct{}

	roomQueues  map[string]*roomQueue
	keysInDoubt keysInDoubt
	sendable    []*roomQueue             // room queues with unsent publishes
	backingOff  []*roomQueue             // room queues that wait after a temporary refusal
	pending     int                      // publishes without a final result
	retried     map[protocol.Code]uint64 // refused publishes, by the reason; nil until the first
	spaceFreed  chan struct{}            // closed when pending falls below the limit; nil if no publish waits for that
	deadlines   deadlines
}

// New returns a client at once, and connects in the background. Calls wait for the connection, and fail with ErrClosed
// and the cause if retrying cannot help. A Join directly after New takes one round trip less than one after Dial. The
// client lives until Close.
func New(cfg Config) (*Client, error) { return newClient(context.Background(), cfg) }

// newClient creates a client whose context has the values of ctx.
func newClient(ctx context.Context, cfg Config) (*Client, error) {
	if err := cfg.complete(); err != nil {
		return nil, err
	}

	lifetime, cancel := context.WithCancel(context.WithoutCancel(ctx))
	c := &Client{
		cfg:        cfg,
		log:        cfg.Logger,
		ctx:        lifetime,
		cancel:     cancel,
		queue:      newEventQueue(),
		kick:       make(chan struct{}, 1),
		closed:     make(chan struct{}),
		ready:      make(chan struct{}),
		routes:     newRoutes(cfg.Endpoints),
		rooms:      map[string]*Room{},
		roomQueues: map[string]*roomQueue{},
		calls:      map[*call]struct{}{},
		dialAt:     time.Now(),
		network:    cfg.Network,
		background: cfg.Background,
		idleLimits: cfg.IdleLimits,
	}
	c.wg.Go(c.manage)
	c.wg.Go(c.queue.run)
	return c, nil
}

// Dial returns when the client is connected, when ctx ends, or with a *protocol.Error if
// retrying cannot help, for example because of an invalid token. Until then it keeps
// trying. The client lives until Close.
func Dial(ctx context.Context, cfg Config) (*Client, error) {
	c, err := newClient(ctx, cfg)
	if err != nil {
		return nil, err
	}

	select {
	case <-c.ready:
		return c, nil
	case <-c.closed:
		c.Close()
		return nil, fmt.Errorf("connect: %w", c.cause)
	case <-ctx.Done():
		lastErr := c.State().Err
		c.Close()
		if lastErr != nil {
			return nil, fmt.Errorf("connect: %w; the last attempt failed: %w", ctx.Err(), lastErr)
		}
		return nil, fmt.Errorf("connect: %w", ctx.Err())
	}
}

// complete validates the configuration and fills in its defaults.
func (cfg *Config) complete() error {
	if len(cfg.Endpoints) == 0 {
		return errors.New("client: Config.Endpoints is empty; name at least one edge, such as ws://127.0.0.1:8080/v1/ws")
	}

	cfg.PublishTimeout = cmp.Or(cfg.PublishTimeout, defaultPublishTimeout)
	if cfg.PublishTimeout < 0 || cfg.PublishTimeout > protocol.MaxPublishTimeout {
		return fmt.Errorf("client: Config.PublishTimeout is %v; it must be positive and at most %v, so that a retry is always recognized as a duplicate",
			cfg.PublishTimeout, protocol.MaxPublishTimeout)
	}

	if !utf8.ValidString(cfg.Client) || !utf8.ValidString(cfg.Network) {
		return errors.New("client: Config.Client and Config.Network must be UTF-8")
	}

	if cfg.MaxPending <= 0 {
		cfg.MaxPending = defaultMaxPending
	}
	cfg.Client = cmp.Or(cfg.Client, defaultClient)
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.Rand == nil {
		cfg.Rand = rand.Float64
	}
	if cfg.Token == nil {
		cfg.Token = func(context.Context) (string, error) { return "", nil }
	}
	if cfg.Dialer == nil {
		cfg.Dialer = network{tls: cfg.TLS, json: cfg.JSON}
	}
	return nil
}

// Close ends the session and fails pending calls and publishes with ErrClosed. It returns
// when the last callback has returned and no goroutine is left.
func (c *Client) Close() error {
	c.fail(ErrClosed)
	c.cancel()
	c.wg.Wait()
	return nil
}

// State returns the state of the connection.
func (c *Client) State() State {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state
}

// Session returns what the server reported when the current connection began. It is zero
// while the client is disconnected.
func (c *Client) Session() Info {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current == nil {
		return Info{}
	}
	return c.current.info
}

// RateLimited returns how many times the server refused a publish because its user or its
// room had reached a rate limit. The client retries these publishes, so they arrive later
// but are not lost.
func (c *Client) RateLimited() uint64 { return c.Retried(protocol.RateLimited) }

// Retried is like RateLimited, for any temporary error.
func (c *Client) Retried(code protocol.Code) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.retried[code]
}

// Ping sends a request to the server and returns the round-trip time.
func (c *Client) Ping(ctx context.Context) (time.Duration, error) {
	start := time.Now()
	_, err := c.call(ctx, pingFrame())
	if err != nil {
		return 0, fmt.Errorf("ping: %w", err)
	}
	return time.Since(start), nil
}

// fail closes the client with err, unless it is closed already.
func (c *Client) fail(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.failLocked(err)
}

func (c *Client) failLocked(err error) {
	if c.err != nil {
		return
	}

	c.cause = err
	if !errors.Is(err, ErrClosed) {
		err = fmt.Errorf("%w: %w", ErrClosed, err)
	}
	c.err = err
	c.dialAt = time.Time{}

	for _, conn := range c.connectionsLocked() {
		c.dropLocked(conn, err)
	}

	for cl := range c.calls {
		cl.finish(nil, err)
		delete(c.calls, cl)
	}
	for _, rq := range c.roomQueues {
		for _, p := range rq.queue[rq.head:] {
			c.finishLocked(p, Ack{}, p.giveUp(err))
		}
	}
	for _, r := range c.rooms {
		r.loseLocked(err)
	}

	c.setStateLocked(State{Phase: Closed, Err: err})
	close(c.closed)
	c.queue.close()
	c.wake()
}

// connectionsLocked returns current and next, omitting nil ones.
func (c *Client) connectionsLocked() []*connection {
	return slices.DeleteFunc([]*connection{c.current, c.next}, func(conn *connection) bool { return conn == nil })
}

func (c *Client) setStateLocked(s State) {
	c.state = s
	if c.cfg.OnState != nil {
		c.queue.push(event{call: func() { c.cfg.OnState(s) }})
	}
}

// wake makes manage run now, so that it sees changed deadlines.
func (c *Client) wake() {
	select {
	case c.kick <- struct{}{}:
	default:
	}
}
