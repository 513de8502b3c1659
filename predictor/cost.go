package predictor

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
)

// DeletionCost configures the deletion cost of edges. An autoscaler decides how many
// edges there are, and Kubernetes decides which ones are removed. Kubernetes only
// knows the number of connections if it is written to the pods. The predictor writes
// it, because edges have no access to the Kubernetes API.
type DeletionCost struct {
	Pods   string        `yaml:"pods" help:"label selector of the edges, such as app.kubernetes.io/name=edge, in the namespace of the Lease; Kubernetes then removes the edges with the fewest connections first; empty: Kubernetes chooses"`
	Port   int           `yaml:"port" help:"port of the edges' ops listeners"`
	Every  time.Duration `yaml:"every" help:"time between two readings of the edges"`
	Writes int           `yaml:"writes" help:"largest number of pods that are updated after one reading"`
}

func defaultDeletionCost() DeletionCost {
	return DeletionCost{Port: 8090, Every: 30 * time.Second, Writes: 10}
}

// Limits of the configuration.
const (
	minEvery  = 10 * time.Second // Kubernetes' documentation advises against frequent updates
	maxEvery  = time.Hour
	maxWrites = 50 // the number that client-go sends within minEvery
)

// Validate returns an error if the configuration cannot work.
func (c DeletionCost) Validate() error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if err := checkSelector(c.Pods); err != nil {
		bad("pods %q: want labels such as app.kubernetes.io/name=edge: %w", c.Pods, err)
	}
	if c.Port < 1 || c.Port > math.MaxUint16 {
		bad("port %d: use 1 to %d", c.Port, math.MaxUint16)
	}
	if c.Every < minEvery || c.Every > maxEvery {
		bad("every %s: use %s to %s", c.Every, minEvery, maxEvery)
	}
	if c.Writes < 1 || c.Writes > maxWrites {
		bad("writes %d: use 1 to %d", c.Writes, maxWrites)
	}
	return errors.Join(errs...)
}

// An edge is one pod whose connections were read.
type edge struct {
	pod         string
	connections int64
	cost        int64 // deletion cost in the pod's annotation; 0 if there is none, as in Kubernetes
}

// costError is how much the cost differs from the number of connections.
func (e edge) costError() int64 { return max(e.connections-e.cost, e.cost-e.connections) }

// An edge's cost may differ from its connections by a quarter. Writing more often would be
// expensive: connections change all the time, and each write is sent to every process
// that watches pods.
const toleranceDivisor = 4

// recost sets the cost of edges to their connections, if the difference is too large,
// and returns these edges to be written. It returns at most the given number, those
// with the largest difference first. So an edge with many clients soon no longer
// looks empty.
func recost(edges []edge, limit int) []edge {
	var wrong []edge
	for _, e := range edges {
		if e.costError() > max(e.connections, e.cost)/toleranceDivisor {
			wrong = append(wrong, e)
		}
	}
	slices.SortStableFunc(wrong, func(a, b edge) int { return cmp.Compare(b.costError(), a.costError()) })
	wrong = wrong[:min(limit, len(wrong))]
	for i := range wrong {
		wrong[i].cost = wrong[i].connections
	}
	return wrong
}
