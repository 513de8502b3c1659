package upstream

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/ops/steady"
	"github.com/barrage-im/barrage/protocol/peer/mesh"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Timeouts and intervals of a link.
const (
	connectTimeout = 3 * time.Second        // for the first response from a node
	silenceLimit   = 5 * time.Second        // the edge disconnects from a node that responds to no command for this long
	missedBeats    = 3                      // the edge disconnects from a node that is silent for this many heartbeats
	watchEvery     = 250 * time.Millisecond // how often silenceLimit and missedBeats are checked
	helloInterval  = 50 * time.Millisecond  // between two hellos; requests in between are combined
	minBackoff     = 50 * time.Millisecond  // between two attempts to connect
	maxBackoff     = time.Second            // between two attempts, after many have failed
	homeEvery      = 30 * time.Second       // how often an edge that is connected to another region tries its own
	homeSoon       = 5 * time.Second        // the first of these attempts, if the edge may have left only because of an election
	replaceRetry   = 10 * time.Second       // until the next attempt, if the next link could not be opened
	logEvery       = 10 * time.Second       // how often the log repeats that core cannot be reached
	namesEvery     = 30 * time.Second       // how often the names of core nodes are resolved
	timerEvery     = 100 * time.Millisecond // interval of runTimers
	// goodbyeTime is how long a link may take to end its streams cleanly. When this edge
	// stops, core then removes it immediately. Otherwise core waits until the lease
	// expires, and meanwhile operators still see what the old process reported about its
	// filter rules. A link that is replaced by the next one has the same time.
	goodbyeTime = 500 * time.Millisecond
)

// A link is the connection to one core node: an attach stream and a feed stream, which
// end together. If the target belongs to a control plane, the two streams and each read
// may reach different nodes; each node responds from its own replica.
type link struct {
	node     string // address, or a control plane's target
	conn     *conn
	core     rpc.CoreClient
	attach   grpc.BidiStreamingClient[rpc.AttachRequest, rpc.AttachResponse]
	feed     grpc.BidiStreamingClient[rpc.FeedRequest, rpc.FeedResponse]
	cancel   context.CancelFunc // ends the streams
	welcome  *rpc.Welcome
	state    *rpc.ControlState // the newest one of this link; owned by handle
	inbox    inbox
	hello    chan struct{} // has a value when hello must be sent again
	since    time.Time     // when it was opened
	welcomed time.Time     // when welcome arrived
	heard    atomic.Int64  // when the newest frame arrived, in nanoseconds after since

	returnsSoon bool // its first attempt to return to the edge's region is after homeSoon

	problems atomic.Pointer[[]problem] // what the node has reported
	leave    chan struct{}             // has a value when a better node should be looked for
}

// recordFrame records that a frame has arrived.
func (l *link) recordFrame() { l.heard.Store(int64(time.Since(l.since))) }

// silence returns how long no frame has arrived.
func (l *link) silence(now time.Time) time.Duration {
	return now.Sub(l.since) - time.Duration(l.heard.Load())
}

// sendHello asks the current link to describe this edge to core again. A new link does
// that anyway.
func (c *Client) sendHello() {
	if l := c.link.Load(); l != nil {
		notify(l.hello)
	}
}

// run keeps one link open, and moves from node to node if necessary. After a link has
// broken, its node is tried last: if the machine has no power, the attempt takes long.
func (c *Client) run(ctx context.Context) {
	backoff := minBackoff
	var loggedAt time.Time
	for ctx.Err() == nil {
		l, err := c.findAny(ctx)
		wasConnected := l != nil
		var address string
		for l != nil {
			address = l.node
			l, err = c.serve(ctx, l)
		}

		if wasConnected {
			c.end()
			c.trouble.leave(address, time.Now())
			backoff = minBackoff
			loggedAt = time.Time{}
		}
		if ctx.Err() != nil {
			return
		}

		c.met.reconnects.Inc()
		if ofOtherCluster(err) {
			err = fmt.Errorf("core is not the cluster that this edge has served; check the addresses, or restart the edge if the cluster was created again on purpose: %w", err)
			c.trouble.setForeign(err)
		}

		if time.Since(loggedAt) > logEvery {
			loggedAt = time.Now()
			level := slog.LevelWarn
			if ofOtherCluster(err) {
				level = slog.LevelError
			}
			c.log.Log(ctx, level, "no connection to core; retrying", "error", err)
		}

		sleep(ctx, backoff/2+rand.N(backoff))
		backoff = min(2*backoff, maxBackoff)
	}
}

// nodes lists the core addresses to try: first the configured ones, then those from the
// cluster's state, starting with the edge's own region. If a control plane chooses the
// node, only the configured targets are listed, so that its choice is respected.
func (c *Client) nodes() []string {
	nodes := slices.Clone(c.cfg.Nodes)
	if slices.ContainsFunc(nodes, mesh.Target) {
		return nodes
	}

	addNodes := func(matches func(region string) bool) {
		for _, n := range c.state.Load().GetNodes() {
			if !n.GetRemoved() && matches(n.GetRegion()) && !slices.Contains(nodes, n.GetAddress()) {
				nodes = append(nodes, n.GetAddress())
			}
		}
	}
	addNodes(func(region string) bool { return region == c.cfg.Region })
	addNodes(func(region string) bool { return region != c.cfg.Region })
	return nodes
}

// open opens a link to a core node that has at most maxProblems. It takes over conn. The
// caller passes the link to serve.
func (c *Client) open(clientCtx context.Context, node string, conn *conn, maxProblems int) (*link, error) {
	// The streams must stay open for a moment after clientCtx has ended, to say good-bye.
	// So clientCtx cancels them only while they are being opened, until detach is called.
	ctx, cancel := context.WithCancel(context.WithoutCancel(clientCtx))
	detach := context.AfterFunc(clientCtx, cancel)
	timeout := time.AfterFunc(connectTimeout, cancel)

	l := &link{node: node, conn: conn, core: rpc.NewCoreClient(conn), cancel: cancel, hello: make(chan struct{}, 1), leave: make(chan struct{}, 1), since: time.Now()}
	err := c.openStreams(ctx, l, maxProblems)
	if !timeout.Stop() {
		err = errors.Join(fmt.Errorf("no welcome within %v", connectTimeout), err)
	}
	if !detach() {
		err = clientCtx.Err()
	}

	if err != nil {
		cancel()
		conn.release()
		return nil, fmt.Errorf("attach to %s: %w", node, err)
	}
	return l, nil
}

// openStreams opens both streams. Attach is last, because a node that this edge is
// already attached to then ends the old attach stream. If an earlier step fails, the old
// link is not affected.
func (c *Client) openStreams(ctx context.Context, l *link, maxProblems int) (err error) {
	if l.feed, err = l.core.Feed(ctx); err != nil {
		return fmt.Errorf("feed: %w", err)
	}
	feedHello := &rpc.FeedHello{Incarnation: c.cfg.Incarnation, Packs: true, ModerationChanges: true}
	if err := l.feed.Send(&rpc.FeedRequest{Frame: &rpc.FeedRequest_Hello{Hello: feedHello}}); err != nil {
		return fmt.Errorf("feed: %w", err)
	}

	// In a mesh, the attach stream may reach another node, so its welcome says nothing about the feed.
	// Wait for the feed's header instead. If there is none, the stream has failed, and Recv returns the reason.
	if mesh.Target(l.node) {
		if header, err := l.feed.Header(); header == nil {
			_, ended := l.feed.Recv()
			return fmt.Errorf("feed: %w", errors.Join(err, ended))
		}
	}

	if err := c.attach(ctx, l, maxProblems); err != nil {
		_ = l.feed.CloseSend()
		_, _ = l.feed.Recv() // ends the stream cleanly: see endedCleanly
		return err
	}
	return nil
}

// attach opens the attach stream: it sends hello and waits for welcome.
func (c *Client) attach(ctx context.Context, l *link, maxProblems int) (err error) {
	if l.attach, err = l.core.Attach(ctx); err != nil {
		return err
	}

	hello := c.helloRequest()
	hello.StateChanges = true
	if maxProblems != anyProblems {
		hello.MostProblems = proto.Uint32(uint32(maxProblems))
	}
	if err := l.attach.Send(hello); err != nil && !errors.Is(err, io.EOF) { // after EOF, Recv returns the reason
		return err
	}

	first, err := l.attach.Recv()
	if err != nil {
		if id := l.attach.Trailer().Get(rpc.UnhealthyKey); len(id) > 0 {
			c.trouble.refusedBy(id[0], time.Now())
			return unhealthyError{err}
		}
		return err
	}

	l.welcome = first.GetWelcome()
	if l.welcome == nil {
		return errors.New("the first answer is not a welcome")
	}
	if err := c.accept(l.welcome.GetState()); err != nil {
		return err
	}

	if q := first.GetDrainQuota(); q != nil { // a node that has just started has none yet
		c.load.setQuota(q)
	}
	l.recordFrame()
	l.state = l.welcome.GetState()
	l.welcomed = time.Now()
	l.recordHealth(l.welcome.GetHealth(), l.welcomed)
	return nil
}

// serve uses l until it breaks or the next link replaces it. In the second case it
// returns the next link, which the caller must pass to serve.
func (c *Client) serve(clientCtx context.Context, l *link) (next *link, err error) {
	l.inbox.frames = make(chan received, inboxFrames)
	c.begin(l)
	c.feeds.restart()

	g, linkCtx := errgroup.WithContext(clientCtx)
	streamEnded := make(chan struct{}, 2)       // gets a value for each stream that has ended
	stop := context.AfterFunc(linkCtx, func() { // ends the streams when the first goroutine fails
		defer l.cancel()
		if !endedCleanly(clientCtx, linkCtx) {
			return
		}
		// Give core time to close both streams before they are cancelled.
		timeout := time.After(goodbyeTime)
		for range cap(streamEnded) {
			select {
			case <-streamEnded:
			case <-timeout:
				return
			}
		}
	})
	defer stop()

	g.Go(func() error {
		err := c.sendLanes(linkCtx, l, l.attach)
		switch {
		case clientCtx.Err() != nil:
			err = errors.Join(err, l.attach.CloseSend()) // the good-bye
		case endedCleanly(clientCtx, linkCtx):
			err = errors.Join(err, l.attach.Send(&rpc.AttachRequest{Frame: &rpc.AttachRequest_HandOver{HandOver: &rpc.HandOver{}}}))
		}
		return err
	})

	g.Go(func() error {
		defer func() { streamEnded <- struct{}{} }()
		return c.receiveLanes(linkCtx, l)
	})
	g.Go(func() error { return l.inbox.run(func(m *rpc.AttachResponse) error { return c.handle(l, m) }) })

	g.Go(func() error { return errors.Join(c.feeds.send(linkCtx, l.feed, &c.state), l.feed.CloseSend()) })
	g.Go(func() error {
		defer func() { streamEnded <- struct{}{} }()
		return c.feeds.receive(l.feed)
	})

	g.Go(func() error { return c.watch(linkCtx, l) })
	g.Go(func() (err error) {
		next, err = c.replaceLink(clientCtx, linkCtx, l)
		return err
	})

	err = g.Wait()
	return next, err
}

// endedCleanly reports whether a link ends because this edge stops or because the next
// link has replaced it. In the second case core may have ended the attach stream already,
// without an error. The streams must end without an error too: a mesh that detects
// outliers counts a cancelled call as a failure of the node.
func endedCleanly(clientCtx, linkCtx context.Context) bool {
	why := context.Cause(linkCtx)
	return clientCtx.Err() != nil || errors.Is(why, errReplaced) || errors.Is(why, io.EOF)
}

// begin starts to use a new link. Every lane restarts: commands that were not answered on
// the previous link are sent again, in order, in the next generation.
func (c *Client) begin(l *link) {
	previousService := c.Service()

	c.clocks.welcome(l)
	c.welcome.Store(l.welcome)
	c.learn(l.welcome.GetState())

	now := time.Now()
	c.trouble.setForeign(nil)
	if c.unreachable() { // after a long disconnection, the verdict about the previous node is out of date
		c.trouble.recordVerdict("", nil, now)
	}
	if previousService.Lasting() {
		c.trouble.continueOutage(l, previousService.Lost, now)
	}

	previousLink := c.lanes.useLink(l, now)

	c.watchers.wake() // ControlTime is known from here on
	c.lanes.expire()  // responds to the commands that restart gave up
	if previousLink != nil {
		previousLink.conn.release()
		c.met.replacements.Inc()
	}

	c.log.Info("connected to core", "node", l.welcome.GetNode(), "region", l.welcome.GetRegion(), "address", l.node)
	c.met.connected.Set(1)
	c.lanes.signal()
	c.lanes.markAllRooms()
}

// end stops every lane after the last link has ended.
func (c *Client) end() {
	now := time.Now()
	c.trouble.ended(c.link.Load().silence(now), now)

	c.down.Store(steady.Nano(now)) // set before link is nil, because readers check link first
	l := c.lanes.dropLink(now)

	c.feeds.stop()
	l.conn.release()
	c.met.connected.Set(0)
}

// Record returns this edge's identity and addresses, as its hello has them.
func (c *Client) Record() *rpc.Edge {
	return &rpc.Edge{
		Incarnation: c.cfg.Incarnation, Name: c.cfg.Edge, Region: c.cfg.Region, Endpoints: c.cfg.Endpoints,
		TtlMs: uint32(c.cfg.TTL.Milliseconds()), Draining: c.draining.Load() || c.redirecting.Load(), Level: rpc.Level,
	}
}

// helloRequest returns the hello, which describes this edge.
func (c *Client) helloRequest() *rpc.AttachRequest {
	hello := c.Record()
	hello.Sessions = uint32(c.cfg.Sessions())
	hello.Filters = c.reports()
	return &rpc.AttachRequest{Frame: &rpc.AttachRequest_Hello{Hello: c.load.addTo(hello)}}
}

// watch returns an error if the node sends nothing, or leaves commands unanswered. If the
// node is only unhealthy, it asks replaceLink for a better one.
func (c *Client) watch(ctx context.Context, l *link) error {
	check := time.NewTicker(watchEvery)
	defer check.Stop()
	defer c.met.unhealthy.Set(0)

	limit := missedBeats * time.Duration(l.welcome.GetBeatMs()) * time.Millisecond
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-check.C:
			now := time.Now()
			if limit > 0 && l.silence(now) > limit {
				return fmt.Errorf("core node %s has sent nothing for %v", l.node, limit)
			}

			v := c.evaluate(l, now)
			c.trouble.recordVerdict(l.welcome.GetNode(), v.unhealthy, now)
			if v.problems == 0 && v.unhealthy == nil && now.Sub(l.welcomed) >= problemLimit {
				c.trouble.served()
			}
			if v.unhealthy != nil {
				c.met.unhealthy.Set(1)
			} else {
				c.met.unhealthy.Set(0)
			}

			if v.leave != nil {
				notify(l.leave)
			}
			if c.lanes.stuck(l.inbox.handledUntil(now)) {
				return fmt.Errorf("core node %s has left commands unanswered for %v", l.node, silenceLimit)
			}
		}
	}
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
