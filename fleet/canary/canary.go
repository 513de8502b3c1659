// Package canary sends test messages through every region of a fleet and checks their
// delivery. Each message must be acknowledged, and must arrive once and in time at a
// client in the same region and at a client in another region.
//
// Unlike protocol/history, which evaluates a finished run, it evaluates one region while
// messages are still on their way, so a message counts as lost only after a deadline.
package canary

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/base32"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/client"
	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// Limits and bounds.
const (
	// rate is how many messages a region sends per second. That is enough for a
	// verdict within 15 seconds, and a negligible load for the service. All regions
	// together send at most maxRate, because each region receives every message.
	rate    = 4
	maxRate = 100
	// lossTimeout is how long a message may take before it counts as lost. The SDK
	// retries it in the meantime.
	lossTimeout = protocol.MaxPublishTimeout
	// lateAfter is the delivery time above which users would consider the service broken.
	lateAfter = 10 * time.Second
	// maxLatePercent is the tolerated percentage of late messages, and of refused ones:
	// networks have short faults.
	maxLatePercent = 1
	// resultRetention is how long the results of a message are kept.
	resultRetention = 30 * time.Minute
	// minDelivered is how many messages must be delivered before there is a verdict.
	minDelivered = 10
	// clientsPerRegion are the publisher and the viewer.
	clientsPerRegion = 2
)

// Config says where the clients connect, and with which tokens.
type Config struct {
	Regions map[string][]string                     // URLs of each region's edges
	Token   func(user, room string) (string, error) // nil: connect without a token
	Prefix  string                                  // of the room and the users
	Rollout string                                  // anything that identifies the rollout; it decides on the room
	TLS     *tls.Config
	Dialer  client.Dialer // nil: real connections, with TLS
}

// A Canary runs a publisher and a read-only viewer in each region, all in the same room. Account is safe for
// concurrent use.
type Canary struct {
	cfg    Config
	room   string
	id     string // tells its messages from those of another process in the same room
	cancel context.CancelFunc
	wg     sync.WaitGroup

	mu      sync.Mutex // guards the fields below
	clients map[string]*regionClient
}

// regionClient is the client of one region, with the messages that it has sent.
type regionClient struct {
	region         string
	err            error          // why it has not connected yet; nil after the first connection
	joinedAt       time.Time      // it gets no messages from before that
	lastEchoSentAt time.Time      // when it sent the newest message that it has received back
	messages       []*sentMessage // oldest first
	firstNumber    int            // the number of messages[0]
}

// sentMessage records the delivery of one message.
type sentMessage struct {
	sent        time.Time
	err         error           // why it was refused; nil if it was not
	localDelay  time.Duration   // time until its own region received it; 0: not yet
	remoteDelay time.Duration   // time until another region received it; 0: not yet
	receivedBy  map[string]bool // regions that have received it
	viewed      time.Time       // when its own region's viewer received it; zero: not yet
	retries     int             // of any message, since the previous one was sent
	twice       bool            // a region has received it twice
}

var errStarting = errors.New("no connection yet")

// Start starts the clients. It does not wait for their connections.
func Start(ctx context.Context, cfg Config) *Canary {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	if cfg.Dialer == nil {
		cfg.Dialer = network{cfg.TLS}
	}

	// A process that continues a rollout uses the same room.
	digest := sha256.Sum256([]byte(cfg.Rollout))
	room := cfg.Prefix + experience.CanaryMark + base32.StdEncoding.EncodeToString(digest[:])[:8]

	c := &Canary{cfg: cfg, room: room, id: rand.Text()[:8], cancel: cancel, clients: map[string]*regionClient{}}
	for region := range cfg.Regions {
		c.clients[region] = &regionClient{region: region, err: errStarting}
	}

	for region := range cfg.Regions {
		c.wg.Go(func() { c.run(ctx, region) })
	}
	return c
}

// Close ends all connections and waits for them.
func (c *Canary) Close() {
	c.cancel()
	c.wg.Wait()
}

// run connects and sends until ctx ends.
func (c *Canary) run(ctx context.Context, region string) {
	user := c.cfg.Prefix + experience.CanaryMark + region
	cfg := client.Config{
		Endpoints: c.cfg.Regions[region], PublishTimeout: lossTimeout, Dialer: regionDialer{c.cfg.Dialer, c.cfg.Regions[region]},
	}
	if c.cfg.Token != nil {
		cfg.Token = func(context.Context) (string, error) { return c.cfg.Token(user, c.room) }
	}

	for ctx.Err() == nil {
		err := c.runClient(ctx, region, cfg)
		c.mu.Lock()
		// Only a client that has never connected reports its error.
		if sender := c.clients[region]; sender.err != nil && err != nil {
			sender.err = err
		}
		c.mu.Unlock()

		select { // a token or a room may be refused until an operator corrects the configuration
		case <-ctx.Done():
		case <-time.After(lateAfter):
		}
	}
}

// runClient connects a region's clients and sends messages until one of them is closed
// permanently.
func (c *Canary) runClient(ctx context.Context, region string, cfg client.Config) error {
	dialing, cancel := context.WithTimeout(ctx, lateAfter)
	defer cancel()
	viewer, err := c.dialViewer(dialing, region, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = viewer.Close() }() // it has sent nothing

	conn, err := client.Dial(dialing, cfg)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }() // only test messages can be pending

	room, err := conn.Join(dialing, c.room, client.JoinOptions{}, client.Events{OnMessages: func(list []client.Message) { c.receive(region, list) }})
	if err != nil {
		return err
	}

	c.mu.Lock()
	sender := c.clients[region]
	sender.err = nil
	sender.joinedAt = time.Now()
	c.mu.Unlock()

	// With many regions, each one sends less often, so that the total stays within maxRate.
	slowdown := max(1, (len(c.clients)*rate+maxRate-1)/maxRate)
	ticks := time.NewTicker(time.Second * time.Duration(slowdown) / rate)
	defer ticks.Stop()
	recordedRetries := 0
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}

		for _, state := range []client.State{conn.State(), viewer.State()} {
			if state.Phase == client.Closed {
				return state.Err
			}
		}

		retries := countRetries(conn)
		number, message := c.recordSend(sender, retries-recordedRetries)
		recordedRetries = retries

		settle := func(_ client.Ack, err error) {
			c.mu.Lock()
			defer c.mu.Unlock()
			message.err = err
		}
		if err := room.PublishAsync(client.Message{Kind: "canary", Text: fmt.Sprintf("%s %d %s", region, number, c.id)}, settle); err != nil {
			settle(client.Ack{}, err)
		}
	}
}

// countRetries returns how often a client had to repeat a publish through the service's fault.
func countRetries(conn *client.Client) (retries int) {
	for _, code := range protocol.Codes() {
		if experience.IsFailure(code) {
			retries += int(conn.Retried(code))
		}
	}
	return retries
}

// recordSend records a new message, and drops the messages that are older than resultRetention.
func (c *Canary) recordSend(sender *regionClient, retries int) (number int, message *sentMessage) {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := time.Now()
	for len(sender.messages) > 0 && now.Sub(sender.messages[0].sent) > resultRetention {
		sender.messages[0] = nil
		sender.messages = sender.messages[1:]
		sender.firstNumber++
	}

	message = &sentMessage{sent: now, retries: retries, receivedBy: map[string]bool{}}
	sender.messages = append(sender.messages, message)
	return sender.firstNumber + len(sender.messages) - 1, message
}

// findLocked returns the sender and the record of a message, or nil if it has none.
// The text of a message is its region, its number and the canary's id, such as "eu 17 K5QW2ZLB".
func (c *Canary) findLocked(m client.Message) (*regionClient, *sentMessage) {
	var from, id string
	var number int
	_, err := fmt.Sscanf(m.Text, "%s %d %s", &from, &number, &id)

	sender := c.clients[from]
	if err != nil || id != c.id || sender == nil || number < sender.firstNumber || number >= sender.firstNumber+len(sender.messages) {
		return nil, nil
	}
	return sender, sender.messages[number-sender.firstNumber]
}

// receive records that messages have arrived at the publisher of a region.
func (c *Canary) receive(region string, list []client.Message) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range list {
		sender, message := c.findLocked(m)
		if message == nil {
			continue
		}

		took := max(time.Since(message.sent), 1) // 0 would mean that it has not arrived
		switch {
		case message.receivedBy[region]:
			message.twice = true
		case region == sender.region:
			message.localDelay = took
			sender.lastEchoSentAt = message.sent
		case message.remoteDelay == 0:
			message.remoteDelay = took
		}
		message.receivedBy[region] = true
	}
}

// A Result says what has happened to the messages that a region has sent.
type Result struct {
	Known       bool     // enough messages were delivered for a verdict
	Figures     string   // for people
	Faults      []string // messages were lost or duplicated
	Delays      []string // too many messages were late or refused
	Connections int      // to the region's edges
	Sent        int
	Retries     int // attempts that were refused through the service's fault
}

// Account reports on the messages that a region's client has sent since the given time.
func (c *Canary) Account(region string, since time.Time) Result {
	c.mu.Lock()
	defer c.mu.Unlock()

	sender := c.clients[region]
	if sender == nil {
		return Result{Figures: "region " + region + " has no endpoints to send canary messages to"}
	}
	if sender.err != nil {
		return Result{Figures: "no canary messages: " + sender.err.Error()}
	}

	now := time.Now()
	var sent, retries, inTime, lost, refused, slow, twice int
	var lastRefusal error
	for _, message := range sender.messages {
		if message.sent.Before(since) {
			continue
		}

		sent++
		retries += message.retries
		age := now.Sub(message.sent)
		// A message must reach its own region and, if there are others, at least one of them.
		// One that is still on its way matches no case below, and counts only as sent.
		delivered := message.localDelay > 0 && (message.remoteDelay > 0 || len(c.clients) == 1)
		switch {
		case message.twice:
			twice++
		case message.err != nil:
			refused++
			lastRefusal = message.err
		case delivered:
			if max(message.localDelay, message.remoteDelay) > lateAfter {
				slow++
			} else {
				inTime++
			}
		case age > lossTimeout && (message.localDelay == 0 || c.missedElsewhere(region, message, lossTimeout)):
			lost++
		case age > lossTimeout:
			inTime++ // no other region was able to receive it
		case age > lateAfter && (message.localDelay == 0 || c.missedElsewhere(region, message, lateAfter)):
			slow++
		}
	}

	result := Result{
		Known:       inTime >= minDelivered,
		Figures:     fmt.Sprintf("%d of %d canary messages were delivered in time", inTime, sent),
		Connections: clientsPerRegion,
		Sent:        sent,
		Retries:     retries,
	}
	describe := func(count, tolerated int, what string) []string {
		if count <= tolerated {
			return nil
		}
		return []string{fmt.Sprintf("%d of %d canary messages %s", count, sent, what)}
	}

	tolerated := sent * maxLatePercent / 100
	result.Faults = slices.Concat(describe(lost, 0, "were lost"), describe(twice, 0, "arrived twice"))
	result.Delays = slices.Concat(
		describe(refused, tolerated, fmt.Sprintf("were refused: %v", lastRefusal)),
		describe(slow, tolerated, fmt.Sprintf("took more than %s", lateAfter)),
	)
	if silence := sender.viewerSilence(since, now); silence > lateAfter {
		result.Delays = append(result.Delays, fmt.Sprintf("the canary's viewer waited %.1f s for a message; the limit is %s", silence.Seconds(), lateAfter))
	}
	return result
}

// missedElsewhere reports whether another region should have received the message by now. That is so if
// the region has received one of its own messages that was sent more than grace later, because all
// messages of a room have one order. A region that receives nothing at all is no evidence of a loss, and
// neither is one that joined the room later, for example because it was drained.
func (c *Canary) missedElsewhere(region string, message *sentMessage, grace time.Duration) bool {
	for _, other := range c.clients {
		wasInRoom := other.joinedAt.Before(message.sent)
		if other.region != region && wasInRoom && other.lastEchoSentAt.Sub(message.sent) > grace {
			return true
		}
	}
	return false
}
