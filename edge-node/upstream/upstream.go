// Package upstream is the edge's client of core. It has lanes, which send commands to the
// shards in order and continue after every reconnect; feeds, which receive committed
// messages; and reads from the region's replica. It uses one core node at a time, and
// changes to another one by itself. It does not know clients.
package upstream

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/barrage-im/barrage/edge-node/overload"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/peer/clusterid"
	"github.com/barrage-im/barrage/protocol/peer/dialer"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survival"
)

// Config describes this edge and how to reach core.
type Config struct {
	// Nodes are addresses of core nodes (host:port), those in the edge's own region
	// first. Further ones are learnt from the cluster's state, unless a control plane
	// chooses the node: see package mesh.
	Nodes []string
	// Edge and Region name this edge; Endpoints are its client URLs.
	Edge      string
	Region    string
	Endpoints []string
	// Incarnation identifies this process to the shards; 0 draws a random one.
	Incarnation uint64
	// TTL is the lease of the edge's members: core removes them from their rooms after
	// this long without contact with the edge. Default 15 s.
	TTL time.Duration
	// BufferTimeout is how long a publish waits for a lost connection to core before it is
	// answered with unavailable. Default 1 s.
	BufferTimeout time.Duration
	// Age is how long a connection to core is used before a new one replaces it, plus or
	// minus a quarter; 0: no limit.
	Age time.Duration
	// Credentials secure the connection; nil means plaintext, which only the fake core
	// of tests accepts.
	Credentials credentials.TransportCredentials
	// Dial opens connections; nil means TCP.
	Dial dialer.Dial
	// Lookup resolves the names of core nodes. The results are used if DNS
	// fails later; nil: names are not resolved in advance.
	Lookup dialer.Lookup
	// Sessions returns the number of connected clients, for the cluster's state.
	Sessions func() int
	// Overload counts the commands for which a lane has no space; it may be nil.
	Overload *overload.Manager
}

func (c Config) withDefaults() Config {
	if c.TTL <= 0 {
		c.TTL = 15 * time.Second
	}
	if c.BufferTimeout <= 0 {
		c.BufferTimeout = time.Second
	}
	if c.Incarnation == 0 {
		var b [8]byte
		_, _ = rand.Read(b[:])                               // never fails
		c.Incarnation = binary.LittleEndian.Uint64(b[:]) | 1 // never 0, which means unset
	}
	if c.Credentials == nil {
		c.Credentials = insecure.NewCredentials()
	}
	if c.Dial == nil {
		c.Dial = dialer.TCP
	}
	if c.Sessions == nil {
		c.Sessions = func() int { return 0 }
	}
	return c
}

// A Message is the content of a publish. Its slices are not kept after the call.
type Message = rpc.PublishContent

// A Publish is one message to be sent to core.
type Publish struct {
	Room     string
	Deadline time.Time // the message must not be stored after this; zero: no deadline

	// OrderingKey identifies the publisher whose publishes to the room must stay in order, even
	// if one of them fails; nil: no order.
	OrderingKey any
	// Sender limits a temporary refusal to this sender's later publishes; nil: it blocks the whole room on this edge.
	Sender *Sender
	// Policy is the room's, if the publish counts for its rate limit. The edge then refuses it while the room is full.
	Policy *rpc.Policy
	// RefusalPolicy is the room's policy, if core will probably not store the publish. Such publishes do not fill the room,
	// so the edge limits them by itself, to the same rate.
	RefusalPolicy *rpc.Policy
	// Admission is set by Client.Admit.
	Admission Admission

	// Class decides how much of its lane the publish may use. One that core will probably not store
	// is bulk work, so that a wave of spam cannot fill the lane.
	Class overload.Class
	// Overtakes lets it pass a room in which publishes of a lower priority are blocked: see rpc.HoldKey.
	Overtakes rpc.Priority

	// Owner is notified of the outcome. ID and Order are for the owner's use. ReceivedAt is
	// when the edge read the message; zero: now.
	Owner      Owner
	ID         uint64
	Order      uint64
	ReceivedAt time.Time
	// Masked is the stored text if a filter has changed it. It is for the owner's use
	// too.
	Masked string
	Shadow bool   // it is a shadow message; also for the owner
	Rule   string // the spam rule that has masked it
	Sent   string // the text as it was sent, if the filter has changed the sender's name
	// Trace is the owner's span of the message. It gets an event when the message is
	// sent; nil: not traced.
	Trace *trace.Span
}

// An Owner is notified of the outcomes of its publishes; those of one room are in order.
// OnResult must not block. Flush follows after a series of responses, so that the replies
// can be sent in one write.
type Owner interface {
	OnResult(p *Publish, r *rpc.Result)
	Flush()
}

// A Client is the edge's connection to core. It keeps one link open, over which it sends commands (see laneSet),
// receives messages (see feeds) and makes requests (see reader). The zero value is a client that has never reached core.
type Client struct {
	coreView
	reader

	cfg Config
	log *slog.Logger
	met *metrics

	cluster       clusterid.Pin // the first cluster that this edge has reached
	down          atomic.Int64  // steady.Nano: when the connection was lost
	draining      atomic.Bool
	redirecting   atomic.Bool // clients are being sent to other regions
	welcome       atomic.Pointer[rpc.Welcome]
	clocks        shardClocks
	filters       atomic.Pointer[[]*rpc.FilterReport] // reports on this edge's filter rules
	watchers      watchers                            // the channels from Watch
	disconnects   disconnects
	load          load
	trouble       trouble
	processPauses processPauses

	lanes     laneSet
	feeds     feeds
	conns     conns
	addresses dialer.AddressCache // last known IP addresses of core nodes

	cancel context.CancelFunc
	done   sync.WaitGroup
}

// Start connects to core in the background, and stays connected until Close. It does not
// wait for the first connection.
func Start(cfg Config, log *slog.Logger, reg prometheus.Registerer) (*Client, error) {
	cfg = cfg.withDefaults()
	if len(cfg.Nodes) == 0 {
		return nil, errors.New("no core nodes are configured; set at least one address")
	}
	met, err := newMetrics(reg)
	if err != nil {
		return nil, fmt.Errorf("register upstream metrics: %w", err)
	}

	ctx, cancel := context.WithCancel(context.Background())
	c := newClient(cfg, log, met)
	c.cancel = cancel
	c.down.Store(steady.Nano(time.Now()))
	c.recordAlive(time.Now())

	c.done.Go(func() { c.run(ctx) })
	c.done.Go(func() { c.runTimers(ctx) })
	c.done.Go(func() { c.lanes.runExpiry(ctx) })
	if cfg.Lookup != nil {
		c.done.Go(func() { c.resolveNames(ctx) })
	}
	return c, nil
}

// newClient wires a client's parts together. It starts no goroutine.
func newClient(cfg Config, log *slog.Logger, met *metrics) *Client {
	c := &Client{
		cfg:         cfg,
		log:         log,
		met:         met,
		conns:       conns{kept: make(map[string]*conn)},
		disconnects: disconnects{wake: make(chan struct{}, 1)},
	}
	c.reader.core = &c.coreView
	c.lanes.init(&c.cfg, met, &c.coreView)
	c.feeds.init()
	return c
}

// Close ends the connection, and waits for everything that the client has started.
// Unanswered publishes are answered: with unavailable if they were never sent, with
// timeout if their outcome is unknown.
func (c *Client) Close() {
	c.cancel()
	c.done.Wait()
	c.conns.close()

	c.lanes.close()
}

// Incarnation identifies this process to the shards.
func (c *Client) Incarnation() uint64 { return c.cfg.Incarnation }

// State returns the newest control state; nil until core has been reached once.
func (c *Client) State() *rpc.ControlState { return c.state.Load() }

// Survive returns which failures core's default placement survives.
func (c *Client) Survive() string { return survival.Decode(c.welcome.Load()) }

// Connected reports whether this edge is connected to a core node.
func (c *Client) Connected() bool { return c.link.Load() != nil }

// Drain reports to core that this edge is draining.
func (c *Client) Drain() {
	c.draining.Store(true)
	c.sendHello()
}

// SetRedirecting reports to core whether this edge sends its clients to other regions
// because its region is being drained. It also updates the number of clients.
func (c *Client) SetRedirecting(away bool) {
	c.redirecting.Store(away)
	c.sendHello()
}

// Publish sends m on the lane of p's room. It returns an error if the publish is refused;
// otherwise the owner is notified of the outcome exactly once.
func (c *Client) Publish(p Publish, m *Message) *protocol.Error {
	if c.unreachable() {
		return unavailable()
	}

	var err *protocol.Error
	if p.Deadline, err = c.deadline(p.ReceivedAt, p.Deadline); err != nil {
		return err
	}

	o := &op{kind: opPublish, class: p.Class, room: p.Room, user: m.User, priority: rpc.PriorityOf(rpc.Rank(m.Rank), m.Reserved), publish: p}
	if p.Sender != nil && c.State().GetLevel() >= rpc.LevelSenders {
		if p.Sender.number == 0 {
			p.Sender.number = c.lanes.senders.Add(1)
		}
		o.sender = p.Sender.number
	}
	o.data = encodePublish(&p, o.sender, m)
	return c.lanes.push(o)
}

// Admit applies the limits of Policy and RefusalPolicy ahead of Publish, so that no work is spent on a publish that they
// refuse. It notes in p that the publish has passed them.
func (c *Client) Admit(p *Publish, m *Message) *protocol.Error {
	o := &op{kind: opPublish, room: p.Room, priority: rpc.PriorityOf(rpc.Rank(m.Rank), m.Reserved), publish: *p}
	err := c.lanes.admit(o)
	p.Admission = o.publish.Admission
	return err
}

// Refund undoes Admit, for a publish that will not be sent.
func (c *Client) Refund(p *Publish) { c.lanes.refund(&p.Admission) }

// Moderate sends a moderator's command on the lane of its room, after earlier publishes
// to that room. It returns an error if the command is refused; otherwise done is called
// with the outcome exactly once. done must not block.
func (c *Client) Moderate(m *rpc.Moderate, done func(*rpc.Result)) *protocol.Error {
	if c.unreachable() {
		return unavailable()
	}

	o := &op{kind: opModerate, room: m.GetRoom(), data: encodeModerate(m), done: done, class: overload.Moderation}
	if rpc.Rank(m.GetRank()) == rpc.Rank_MEMBER { // a report, or a held message
		o.class = overload.Chat
	}

	// The deadline is in this machine's wall-clock time. Convert it to the monotonic clock.
	if deadlineMS := m.GetDeadlineMs(); deadlineMS != 0 {
		now := time.Now()
		remaining := time.Duration(deadlineMS-now.UnixMilli()) * time.Millisecond

		var err *protocol.Error
		o.deadline, err = c.deadline(now, now.Add(remaining))
		if err != nil {
			return err
		}
	}

	return c.lanes.push(o)
}

// React counts n reactions in a room. It does not wait for core.
func (c *Client) React(room, kind string, n uint32) *protocol.Error {
	return c.lanes.react(room, kind, n)
}

// Pending returns the number of publishes, moderators' commands and sums of reactions
// without a response. A response counts only after its owner has received it.
func (c *Client) Pending() int { return c.lanes.pending() }

// Enter adds a session of a user to a room's members.
func (c *Client) Enter(room, user, name string, profile []byte) {
	c.lanes.enter(room, user, name, profile)
}

// Rename changes the display name and the profile of a user who is in a room.
func (c *Client) Rename(room, user, name string, profile []byte) {
	c.lanes.rename(room, user, name, profile)
}

// Exit undoes one Enter.
func (c *Client) Exit(room, user string) { c.lanes.exit(room, user) }

// Crowded sets whether core keeps only the number of a room's members, and not their names.
func (c *Client) Crowded(room string, crowded bool) { c.lanes.setCrowded(room, crowded) }

// unreachable reports whether core has been unreachable for longer than commands wait for
// it.
func (c *Client) unreachable() bool {
	return c.link.Load() == nil && time.Since(steady.Time(c.down.Load())) >= c.cfg.BufferTimeout
}

func unavailable() *protocol.Error {
	return &protocol.Error{Code: protocol.Unavailable, Message: "core cannot be reached at the moment; try again", RetryAfter: 1000}
}

// notify puts a value into a channel of capacity 1, unless it has one already.
func notify(wake chan<- struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// Unreached returns for how long the client has been trying to reach core for the first time. It is 0 once that has
// succeeded, and for a client that was not started.
func (c *Client) Unreached() time.Duration {
	since := c.down.Load()
	if since == 0 || c.state.Load() != nil {
		return 0
	}
	return time.Since(steady.Time(since))
}
