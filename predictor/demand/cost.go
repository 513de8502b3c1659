package demand

import (
	"context"
	"fmt"
	"regexp"
	"time"
)

// The metrics in which edges report their capacity. Edges of 0.4.0 and older lack them.
const (
	capacityMetric      = "barrage_edge_capacity_connections"
	connectionCPUMetric = "barrage_edge_connection_cpu_cores"
)

// A Cost is what the average connection takes of a full edge, according to the edges. It is zero if they do not say.
type Cost struct {
	Cores float64
	Share float64 // of the edge's capacity
}

// A CostReader is a Source that reads the capacity of the edges.
type CostReader interface {
	// Cost must be called after Now, with the same time.
	Cost(ctx context.Context, at time.Time) Cost
}

// Cost implements CostReader.
func (c *cpuRates) Cost(context.Context, time.Time) Cost {
	c.mu.Lock()
	defer c.mu.Unlock()

	var sum Cost
	var connections float64
	for _, readings := range c.byPage {
		last := readings[len(readings)-1]
		if last.capacity >= 1 && last.connectionCores >= 0 {
			connections += last.connections
			sum.Cores += last.connections * last.connectionCores
			sum.Share += last.connections / last.capacity
		}
	}

	if connections == 0 {
		return Cost{}
	}
	return Cost{Cores: sum.Cores / connections, Share: sum.Share / connections}
}

// edgeSelector finds the label matchers in a query such as sum(barrage_edge_connections{region="eu"}).
var edgeSelector = regexp.MustCompile(`^sum\(` + Metric + `(\{[^{}]*\})?\)$`)

// Cost implements CostReader. It can tell which edges are meant only if the load is the plain sum of their connections.
func (p *prometheus) Cost(ctx context.Context, at time.Time) Cost {
	match := edgeSelector.FindStringSubmatch(p.cfg.Query)
	if match == nil {
		return Cost{}
	}
	matchers := match[1]

	// average weights each edge by its connections.
	average := func(operator, metric string) float64 {
		query := fmt.Sprintf("sum(%[1]s %[2]s (%[3]s > 0)) / sum(%[1]s and (%[3]s > 0))", Metric+matchers, operator, metric+matchers)
		value, err := p.instant(ctx, query, at)
		if err != nil {
			return 0 // older edges, or none with clients; Now reports a Prometheus that fails
		}
		return value
	}
	return Cost{Cores: average("*", connectionCPUMetric), Share: average("/", capacityMetric)}
}
