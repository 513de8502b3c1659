package predictor

import (
	"encoding/json"
	"math"
	"sync"
	"time"

	"github.com/barrage-im/barrage/predictor/demand"
)

const (
	// Readings below these minimums are ignored: their CPU time is mostly the edge's fixed overhead, or due to single clients.
	minClients     = 100 // on the average edge
	minUtilisation = 0.1 // share of an edge's CPU time or connections that is in use
	idleClients    = 10  // an edge with fewer counts as idle

	minEvidence  = 2 * time.Minute // longer than a burst of handshakes
	costHalfLife = 3 * day         // a weekly show still counts a week later
	maxWeight    = 20              // limits the edges that a wrong measurement starts
)

// A connectionCost measures the CPU time of a connection. It is a least-squares fit, so the largest crowds count most.
// It is safe for concurrent use.
type connectionCost struct {
	cores       float64 // cores that fill one edge; 0 if CPU time does not count
	connections float64 // connections that fill one edge
	tick        time.Duration

	mu  sync.Mutex
	fit costFit
}

// costFit is stored with the history.
type costFit struct {
	Idle     float64 `json:"idle"`     // the least cores that an idle edge has used; 0: not known
	Products float64 `json:"products"` // sum of connections × cores
	Squares  float64 `json:"squares"`  // sum of connections²
	Seconds  float64 `json:"seconds"`  // of readings in these sums
}

// observe adds the reading of one tick.
func (c *connectionCost) observe(u demand.Usage) {
	if u.Edges == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()

	f := &c.fit
	edges := float64(u.Edges)
	clients := u.Connections / edges
	cores := u.Cores / edges
	// The lowest CPU usage of nearly empty edges is an edge's fixed overhead, which the fit subtracts.
	if clients < idleClients && cores > 0 && cores < minUtilisation*c.cores && (f.Idle == 0 || cores < f.Idle) {
		f.Idle = cores
	}

	if clients < minClients || max(cores/c.cores, clients/c.connections) < minUtilisation {
		return
	}

	decay := math.Exp2(-c.tick.Seconds() / costHalfLife.Seconds())
	f.Products = decay*f.Products + u.Connections*max(cores-f.Idle, 0)*edges
	f.Squares = decay*f.Squares + u.Connections*u.Connections
	f.Seconds += c.tick.Seconds()
}

// weight returns the load of one connection: 1, or more if CPU time runs out first.
func (c *connectionCost) weight() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.fit
	if c.cores <= f.Idle || f.Squares <= 0 || f.Seconds < minEvidence.Seconds() {
		return 1
	}
	// Products/Squares is the fitted number of cores per connection.
	return min(max(f.Products/f.Squares*c.connections/(c.cores-f.Idle), 1), maxWeight)
}

func (c *connectionCost) encode() []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	text, _ := json.Marshal(c.fit) // its numbers are finite
	return text
}

// restore adopts the result of encode, if that has more readings.
func (c *connectionCost) restore(text []byte) error {
	if len(text) == 0 {
		return nil
	}
	var stored costFit
	if err := json.Unmarshal(text, &stored); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if stored.Seconds > c.fit.Seconds {
		c.fit = stored
	}
	return nil
}
