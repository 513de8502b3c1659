package client

import (
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/wire"
)

// IdleLimits is what the server has learned about how long a network keeps an idle
// connection open. 0 means unknown.
type IdleLimits struct {
	Proven time.Duration // the longest silence that a connection has survived
	Dead   time.Duration // the shortest silence that ended a connection
	State  uint32        // opaque; lets the server resume its measurement
}

// IdleLimits returns the limits of the current network. An application that can identify
// networks should store the limits for each. When the device rejoins a network, pass
// them in Config.IdleLimits or to ChangeNetwork.
func (c *Client) IdleLimits() IdleLimits {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.idleLimits
}

// SetBackground tells the client whether the application is in the background. While it
// is, the server sends heartbeats as rarely as the network allows. That saves battery,
// but a broken connection may be noticed later.
func (c *Client) SetBackground(on bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.background == on {
		return
	}

	c.background = on
	for _, conn := range c.connectionsLocked() {
		// A connection with a fixed heartbeat interval has no watchdog, and no background mode.
		if conn.heartbeat.watchdog > 0 {
			c.sendModeLocked(conn)
		}
	}
}

// sendModeLocked tells the server whether the application is in the background. The server responds
// with a new heartbeat policy, which Client.handle applies.
func (c *Client) sendModeLocked(conn *connection) {
	c.sendLocked(conn, &wire.ClientFrame{Command: &wire.ClientFrame_HeartbeatMode{HeartbeatMode: &wire.HeartbeatMode{Background: c.background}}}, response{})
}

// ChangeNetwork reports that the device has joined another network. known is what
// IdleLimits returned there before, if anything. The client opens a new connection and
// closes the old one once the new one works. network is as in Config.Network.
func (c *Client) ChangeNetwork(network string, known IdleLimits) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.network = strings.ToValidUTF8(network, "\ufffd")
	c.idleLimits = known
	c.networkChanged = time.Now()

	// Dial now. This is not a precaution (hedging), so it must not be cancelled if the old connection still responds.
	if c.current != nil && c.next == nil && !c.dialing {
		c.hedging = false
		c.dialAt = time.Now()
	}
	c.wake()
}
