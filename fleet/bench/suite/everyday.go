package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
)

// everydayRates are in messages a second.
var everydayRates = []int{100, 1000}

func everydayLoad(perSecond int) string {
	return fmt.Sprintf("fanout --rooms 1000 --members 1 --publish-only --rate %g", float64(perSecond)/1000)
}

// everyday compares core's CPU time at low rates with that of two releases. This tree runs twice:
// the difference between its two clusters is the error of the method.
func (s *suite) everyday(ctx context.Context) {
	builds := []build{s.thisTree(), {"control", "this tree again (control)", s.barrage}, s.lastRelease(), {"earlier", "the release before it", s.earlier}}
	builds = slices.DeleteFunc(builds, func(b build) bool { return b.program == "none" })
	var rounds [][][]float64
	for round := range s.rounds {
		shares, err := s.everydayRound(ctx, round, builds)
		if err != nil {
			s.fail("release/everyday", err)
			return
		}
		rounds = append(rounds, shares)
	}
	var f figures
	for load, perSecond := range everydayRates {
		f.column(count(perSecond, "message") + "/s")
		for i, b := range builds {
			var shares, changes []float64
			for _, round := range rounds {
				shares, changes = append(shares, round[load][i]), append(changes, 100*(round[load][0]/round[load][i]-1))
			}
			cell := number(median(shares), 1)
			if i > 0 {
				cell += fmt.Sprintf(" (%+.1f %%; %+.1f to %+.1f)", median(changes), slices.Min(changes), slices.Max(changes))
			}
			f.text(b.title, cell)
		}
	}
	f.print(s.stdout, "Everyday load over 1,000 rooms with one member each, on all clusters at the same time: % of a CPU for three core nodes. "+
		"In brackets is how much more this tree needs: the median, and the range of the rounds.")
}

// everydayRound returns the percent of a CPU, by rate and build.
func (s *suite) everydayRound(ctx context.Context, round int, builds []build) (all [][]float64, _ error) {
	clusters := make([]*cluster, len(builds))
	for n := range builds {
		i := (n + round) % len(builds) // no build is always the first
		c, err := s.startCluster(ctx, setup{shards: 1, edges: 1, program: builds[i].program})
		if err != nil {
			return nil, err
		}
		defer c.scope.Close()
		clusters[i] = c
	}
	for _, perSecond := range everydayRates {
		// The warm-up outlasts the joins of all clusters, and the work that follows them.
		comp := comparison{load: fmt.Sprintf("%s --warmup 5s --duration %v", everydayLoad(perSecond), s.periods(3)), cores: true}
		shares := make([]float64, len(builds))
		err := atOnce(len(builds), func(i int) error {
			stopProfile := s.startProfile(ctx, clusters[i], fmt.Sprintf("everyday-%d-%s", perSecond, builds[i].name))
			r, err := s.measureComparison(ctx, comp, clusters[i])
			shares[i] = cpuShare.of(r)
			return errors.Join(err, stopProfile())
		})
		if err != nil {
			return nil, err
		}
		all = append(all, shares)
	}
	return all, nil
}
