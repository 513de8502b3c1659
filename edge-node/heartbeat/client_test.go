package heartbeat_test

import (
	"math/rand/v2"
	"testing"
	"time"
	"unsafe"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

var start = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)

// client is an idle client behind a NAT that drops packets of unknown connections.
type client struct {
	idleTimeout time.Duration // of the NAT
	rules       heartbeat.Rules
	classes     *heartbeat.Classes
	user        uint64
	rand        *rand.Rand

	now     time.Time
	tracker heartbeat.Tracker
	saved   heartbeat.Saved
	deaths  int
}

func newClient(idleTimeout time.Duration) *client {
	c := &client{
		idleTimeout: idleTimeout, rules: heartbeat.RulesFor(idle.TCP, false, 0, 0), classes: heartbeat.NewClasses(0),
		rand: rand.New(rand.NewPCG(1, 2)), now: start,
	}
	return c
}

func (c *client) connect(failures ...heartbeat.Failure) {
	e, prober := c.classes.Join(idle.Class{}, true, c.now, c.rand.Float64())
	c.tracker = heartbeat.Begin(c.rules, e, c.saved, prober, c.now)
	for _, f := range failures {
		_, o := c.tracker.Failed(c.rules, f, c.now)
		c.classes.Observe(idle.Class{}, c.user, o, c.now)
	}
	c.plan(e)
}

func (c *client) plan(e heartbeat.Estimate) {
	c.tracker.Plan(c.rules, e, c.now, c.rand.Float64())
	c.saved = c.tracker.Saved(c.rules, c.now)
}

// beat lets the interval pass.
func (c *client) beat() (alive bool) {
	interval := c.tracker.Interval()
	if interval >= c.idleTimeout {
		c.deaths++
		c.now = c.now.Add(c.tracker.Watchdog() + 10*time.Second)
		c.classes.Leave(idle.Class{}, c.now)
		c.connect(heartbeat.Failure{Silence: interval, Ping: heartbeat.Silent, Reconnect: 2 * time.Second})
		return false
	}
	c.now = c.now.Add(interval)
	c.tracker.Sent(interval)
	c.plan(c.classes.Estimate(idle.Class{}, true, c.now))
	c.classes.Observe(idle.Class{}, c.user, c.tracker.Acked(c.rules, 0, c.now), c.now)
	return true
}

// settle lets the client find its interval.
func (c *client) settle(t *testing.T) {
	t.Helper()
	c.connect()
	for range 20 {
		c.beat()
	}
	c.deaths = 0
	c.near(t, c.idleTimeout)
}

// near checks that the interval is right for a silence that the connection survives.
func (c *client) near(t *testing.T, want time.Duration) {
	t.Helper()
	want = min(want, c.rules.Cap)
	if got := c.tracker.Interval(); got < want*85/100 || got >= want {
		t.Errorf("the interval is %v, want up to 15 %% less than %v", got, want)
	}
}

func TestLinkIsSmall(t *testing.T) {
	if size := unsafe.Sizeof(heartbeat.Tracker{}); size > 40 {
		t.Errorf("%d bytes", size)
	}
}
