package session

import (
	"cmp"
	"time"

	"github.com/barrage-im/barrage/edge-node/admission"
	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/edge-node/rules"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/ops/trace"
	"github.com/barrage-im/barrage/protocol/peer/outage"
)

// Config bounds the resources that sessions may use. Start from Default. A 0 means no
// limit for the connections of the edge, of an address and of a user; for all other
// fields it means the default.
type Config struct {
	// Region and Edge identify this edge. They are copied from the edge's configuration.
	Region string
	Edge   string
	// Drain is the time over which clients are asked to move when the region is drained.
	// It is copied from the edge's configuration too.
	Drain time.Duration
	// Leeway is how far the clocks of token issuers may differ from this cluster's.
	Leeway time.Duration
	// Rules and Hook check messages; nil: no check.
	Rules *rules.Enforcer
	Hook  *rules.Hook
	// Admission asks the application's back end who may connect and join; nil: tokens and
	// policies decide alone.
	Admission *admission.Check
	// Outage isolates the edge from the network during a drill; nil: no drills.
	Outage *outage.Switch
	// Pace is for clients that support the adaptive heartbeat.
	Pace Pace
	// Trace records traced messages; nil: no tracing.
	Trace *trace.Tracer

	MaxConnections int `yaml:"max_connections" help:"connections to this edge; 0: no limit"`
	PerAddress     int `yaml:"per_address" help:"connections of one IPv4 address or IPv6 /64, loopback excepted; 0: no limit, for an edge behind a proxy that hides the clients' addresses"`
	PerUser        int `yaml:"per_user" help:"connections of one user; at the limit a new one replaces one that has stopped answering; 0: no limit"`
	Rooms          int `yaml:"rooms" help:"rooms that one connection may join"`
	Outstanding    int `yaml:"outstanding" help:"unanswered publishes of one connection"`

	FrameRate  int `yaml:"frame_rate" help:"frames per second of one connection; the server reads no faster than this"`
	FrameBurst int `yaml:"frame_burst" help:"frames that may arrive at once"`
	ReadRate   int `yaml:"read_rate" help:"history and member pages per second of one user"`
	ReadBurst  int `yaml:"read_burst" help:"pages that may be requested at once"`
	Reads      int `yaml:"reads" help:"history and member pages being read at the same time on this edge"`
	Outbox     int `yaml:"outbox" help:"bytes of unsent replies of one connection, above which its commands are refused; at twice as much it is closed"`

	ServiceRate  int `yaml:"service_rate" help:"messages and other calls per second of one application's server, by the sub of its token"`
	ServiceBurst int `yaml:"service_burst" help:"the same that may arrive at once"`

	Heartbeat        time.Duration `yaml:"heartbeat" help:"time without frames from one of the sides after which the server sends a heartbeat"`
	HeartbeatTimeout time.Duration `yaml:"heartbeat_timeout" help:"time to answer a heartbeat"`
	AuthTimeout      time.Duration `yaml:"auth_timeout" help:"time to verify a token, including the time to fetch keys"`
	PublishTimeout   time.Duration `yaml:"publish_timeout" help:"timeout of a publish that has no timeout_ms; it is not stored after that"`
	ExpiryGrace      time.Duration `yaml:"expiry_grace" help:"time to refresh a token after it has expired"`
}

// Limits that cannot be configured.
const (
	maxCounted    = 4 << 20          // addresses that are counted; one machine cannot hold more connections
	maxRateKeys   = 100_000          // users and rooms that a rate limit remembers
	minHintWait   = time.Second      // a client that is asked to reconnect waits up to this
	hintPerClose  = 2                // and up to this many milliseconds longer for each connection closed in the last closeWindow
	closeWindow   = 10 * time.Second //
	maxHintWait   = time.Minute      //
	maxHints      = 8                // other endpoints that a client is given
	readTimeout   = 6 * time.Second  // for one page
	defaultRate   = 10               // messages per second of one user, if the policy does not set it
	defaultBurst  = 20               //
	defaultSize   = 4 << 10          // bytes of a message, if the policy does not set it
	joinCost      = 9                // frames that a join costs in addition to its own, because it may create a room
	moderateCost  = 9                // the same for a moderator's command, because it may be sent to every member
	maxSlowRooms  = 10_000           // rooms without members here whose slow mode is remembered
	maxUserTables = 64               // different user rates in policies; each has a table
)

// Default returns the default configuration.
func Default() Config {
	return Config{MaxConnections: 100_000, PerAddress: 1000, PerUser: 20}.withDefaults()
}

func (c Config) withDefaults() Config {
	c.Rooms = cmp.Or(c.Rooms, protocol.MaxRooms)
	c.Outstanding = cmp.Or(c.Outstanding, protocol.MaxOutstanding)
	c.FrameRate = cmp.Or(c.FrameRate, 1000)
	c.FrameBurst = cmp.Or(c.FrameBurst, 4000)
	c.ReadRate = cmp.Or(c.ReadRate, 10)
	c.ReadBurst = cmp.Or(c.ReadBurst, 40)
	c.Reads = cmp.Or(c.Reads, 64)
	c.Outbox = cmp.Or(c.Outbox, 256<<10)
	c.ServiceRate = cmp.Or(c.ServiceRate, 5000)
	c.ServiceBurst = cmp.Or(c.ServiceBurst, 10_000)
	c.Heartbeat = cmp.Or(c.Heartbeat, 25*time.Second)
	c.HeartbeatTimeout = cmp.Or(c.HeartbeatTimeout, 10*time.Second)
	c.Pace.Floor = cmp.Or(c.Pace.Floor, heartbeat.DefaultFloor)
	c.Pace.Cap = cmp.Or(c.Pace.Cap, heartbeat.DefaultCap)
	c.AuthTimeout = cmp.Or(c.AuthTimeout, 5*time.Second)
	c.PublishTimeout = cmp.Or(c.PublishTimeout, 10*time.Second)
	c.ExpiryGrace = cmp.Or(c.ExpiryGrace, 10*time.Second)
	c.Rooms = min(c.Rooms, protocol.MaxRooms)
	c.Outstanding = min(c.Outstanding, protocol.MaxOutstanding)
	return c
}
