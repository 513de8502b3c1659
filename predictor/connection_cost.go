package predictor

import (
	"encoding/json"
	"math"
	"sync"
	"time"

	"github.com/barrage-im/barrage/predictor/demand"
)

const (
	// Readings below these minimums are ignored: they say little about the crowd of a show.
	minClients     = 100 // on the average edge
	minUtilisation = 0.1 // share of an edge's CPU time or connections that is in use

	// Edges that report no capacity show it by their CPU time, but only from this utilisation on.
	nearlyFull = 0.5

	minEvidence  = 2 * time.Minute // longer than a burst of handshakes
	costHalfLife = 3 * day         // a weekly show still counts a week later
	maxWeight    = 20              // limits the edges that a wrong measurement starts
)

// A connectionCost remembers what a connection costs according to the edges, because they know it only while they have
// the crowd. It is a least-squares fit, so the largest crowds count most. It is safe for concurrent use.
type connectionCost struct {
	cores       float64 // cores that fill one edge; 0 if CPU time does not count
	connections float64 // connections that fill one edge
	tick        time.Duration

	mu  sync.Mutex
	fit costFit
}

// costFit is stored with the history.
type costFit struct {
	Idle     float64 `json:"idle"`     // cores of an idle edge, as 0.4.0 has measured them; kept for a rollback
	Products float64 `json:"products"` // sum of connections × cores
	Squares  float64 `json:"squares"`  // sum of connections²
	Seconds  float64 `json:"seconds"`  // of readings in these sums
}

// observe adds the reading of one tick. readCost is called only if the crowd is large enough to count.
func (c *connectionCost) observe(u demand.Usage, readCost func() demand.Cost) {
	if u.Edges == 0 {
		return
	}
	clients := u.Connections / float64(u.Edges)
	utilisation := max(u.Cores/float64(u.Edges)/c.cores, clients/c.connections)
	if clients < minClients || utilisation < minUtilisation {
		return
	}

	// An edge is planned for c.cores, but never for more clients than its capacity, which memory may limit too.
	reported := readCost()
	coresPerConnection := min(max(reported.Cores, reported.Share*c.cores), c.cores)
	if coresPerConnection == 0 {
		if utilisation < nearlyFull {
			return
		}
		coresPerConnection = u.Cores / u.Connections
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	f := &c.fit
	decay := math.Exp2(-c.tick.Seconds() / costHalfLife.Seconds())
	f.Products = decay*f.Products + u.Connections*u.Connections*coresPerConnection
	f.Squares = decay*f.Squares + u.Connections*u.Connections
	f.Seconds += c.tick.Seconds()
}

// weight returns the load of one connection: 1, or more if CPU time or memory runs out first.
func (c *connectionCost) weight() float64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	f := c.fit
	if c.cores == 0 || f.Squares <= 0 || f.Seconds < minEvidence.Seconds() {
		return 1
	}
	// Products/Squares is the fitted number of cores per connection.
	return min(max(f.Products/f.Squares*c.connections/c.cores, 1), maxWeight)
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
