package main

import (
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
)

// A comparison is a load below capacity, and what is compared under it.
type comparison struct {
	load    string
	cores   bool // the core nodes are measured instead of the edge
	columns []column
}

func (s *suite) comparisons() []comparison {
	publish := "fanout --rooms 100 --members 1 --rate 20" + asBrowsers
	return []comparison{
		{load: "idle --settle 0s --duration 13s --encoding json --compress " + crowdFlags(min(s.idleConnections, 3000), 1000), columns: []column{
			{"connect and join, CPU-µs", 0, func(r result) float64 { return r.CPUPerJoin[0] }},
			{"idle connection, resident KB", 1, func(r result) float64 { return r.RSSPerConnection / 1e3 }},
		}},
		{load: publish, columns: []column{{"publish at 2,000/s, CPU-µs of the edge", 1, perMessage.of}}},
		{load: publish, cores: true, columns: []column{{"publish at 2,000/s, CPU-µs of three core nodes", 1, perMessage.of}}},
		{
			load:    fmt.Sprintf("fanout --rooms %d --members 10 --rate 2", max(1, s.members/5)) + asBrowsers,
			columns: []column{{"small rooms, CPU-µs a delivery", 2, perDelivery.of}},
		},
		{
			load:    fmt.Sprintf("fanout --members %d --rate 10", s.members) + asBrowsers,
			columns: []column{{"fan-out at 10 messages/s, CPU-µs a delivery", 2, perDelivery.of}},
		},
		{
			load:    fmt.Sprintf("fanout --members %d --rate 200", s.members) + asBrowsers,
			columns: []column{{"fan-out at 200 messages/s, CPU-µs a delivery", 3, perDelivery.of}},
		},
	}
}

// release compares this tree with the last release. Both run each load at the same time, because
// the speed of a shared machine varies by more than the difference that matters.
func (s *suite) release(ctx context.Context) {
	if s.released == "none" {
		fmt.Fprintln(s.stderr, "table release/loads is left out because of --released none")
		return
	}

	list := s.comparisons()
	trials := make([][2]trial, len(list)) // the release, and this tree
	for round := range s.rounds {
		if err := s.releaseRound(ctx, round, list, trials); err != nil {
			s.fail("release/loads", err)
			return
		}
	}

	fmt.Fprint(s.stdout, "\nBelow capacity, JSON over wss. The change is the median over the rounds.\n\n"+
		"| | the last release | this tree | change, % | lowest and highest |\n|---|---|---|---|---|\n")
	for i, c := range list {
		released := &trials[i][0]
		current := &trials[i][1]
		for _, col := range c.columns {
			var changes []float64
			for round := range s.rounds {
				changes = append(changes, 100*(col.of(current.results[round])/col.of(released.results[round])-1))
			}
			fmt.Fprintf(s.stdout, "| %s | %s | %s | %+.1f | %+.1f, %+.1f |\n", col.head, number(released.median(col.of), col.digits),
				number(current.median(col.of), col.digits), median(changes), slices.Min(changes), slices.Max(changes))
		}
	}
}

func (s *suite) releaseRound(ctx context.Context, round int, list []comparison, trials [][2]trial) error {
	var clusters [2]*cluster
	// Side 0 is the release, and side 1 is this tree. They take turns at starting first.
	order := []int{round % 2, 1 - round%2}
	for _, side := range order {
		c, err := s.startCluster(ctx, setup{shards: 1, edges: 1, program: []string{s.released, s.barrage}[side]})
		if err != nil {
			return err
		}
		defer c.scope.Close()
		clusters[side] = c
	}

	for i, comp := range list {
		var both errgroup.Group
		for _, side := range order {
			both.Go(func() error {
				r, err := s.measureComparison(ctx, comp, clusters[side])
				trials[i][side].results = append(trials[i][side].results, r)
				return err
			})
		}
		if err := both.Wait(); err != nil {
			return err
		}
	}
	return nil
}

func (s *suite) measureComparison(ctx context.Context, comp comparison, c *cluster) (result, error) {
	ctx, cancel := context.WithTimeout(ctx, trialTimeout+s.periods(1))
	defer cancel()
	measured := c.Edges
	if comp.cores {
		measured = c.Cores
	}

	r, err := s.measure(ctx, s.barrage, slices.Concat([]string{"bench"}, s.timed(comp.load), c.flags(c.wss, measured)))
	if err == nil && r.Refused+r.Unknown > 0 {
		err = fmt.Errorf("%d messages were not acknowledged: %v", r.Refused+r.Unknown, r.Refusals)
	}
	return r, err
}
