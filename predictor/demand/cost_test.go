package demand

import (
	"fmt"
	"net/http"
	"testing"
)

func TestCostAveragesTheEdgesThatReportIt(t *testing.T) {
	const page = Metric + " %d\n" + capacityMetric + " %d\n" + connectionCPUMetric + " %v\n"
	source := open(t, Config{Edges: []string{
		edge(t, fmt.Sprintf(page, 3, 4, 0.5)).URL,
		edge(t, fmt.Sprintf(page, 1, 4, 1.5)).URL,
		edge(t, Metric+" 100\n").URL,
	}})
	if _, err := source.Now(t.Context(), noon); err != nil {
		t.Fatal(err)
	}

	want := Cost{Cores: 0.75, Share: 0.25}
	if got := source.(CostReader).Cost(t.Context(), noon); got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestCostNeedsPlainQuery(t *testing.T) {
	server := serving(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = w.Write([]byte(scalar))
	})
	for query, want := range map[string]Cost{
		`sum(barrage_edge_connections{region="eu"})`: {Cores: 7, Share: 7},
		`sum(barrage_edge_connections) + 500`:        {},
	} {
		source := open(t, Config{Prometheus: server.URL, Query: query})
		if got := source.(CostReader).Cost(t.Context(), noon); got != want {
			t.Errorf("%s: got %+v, want %+v", query, got, want)
		}
	}
}
