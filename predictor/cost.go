package predictor

import (
	"cmp"
	"slices"
)

// An edge is one pod whose connections were read.
type edge struct {
	pod         string
	connections int64
	cost        int64 // deletion cost in the pod's annotation; 0 if there is none, as in Kubernetes
}

// off is how much the cost differs from the number of connections.
func (e edge) off() int64 { return max(e.connections-e.cost, e.cost-e.connections) }

// An edge's cost may differ from its connections by 1/coarse. Writing more often would be
// expensive: connections change all the time, and each write is sent to every process
// that watches pods.
const coarse = 4

// recost sets the cost of edges to their connections, if the difference is too large,
// and returns these edges to be written. It returns at most the given number, those
// with the largest difference first. So an edge with many clients soon no longer
// looks empty.
func recost(edges []edge, limit int) []edge {
	var wrong []edge
	for _, e := range edges {
		if e.off() > max(e.connections, e.cost)/coarse {
			wrong = append(wrong, e)
		}
	}
	slices.SortStableFunc(wrong, func(a, b edge) int { return cmp.Compare(b.off(), a.off()) })
	wrong = wrong[:min(limit, len(wrong))]
	for i := range wrong {
		wrong[i].cost = wrong[i].connections
	}
	return wrong
}
