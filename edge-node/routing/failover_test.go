package routing

import (
	"fmt"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/edge-node/upstream"
)

func TestFailoverEndpointsNameAnotherRegionSecond(t *testing.T) {
	r := &Router{cluster: &upstream.Client{}}
	var own []string
	for i := range 2 * maxHints {
		own = append(own, fmt.Sprint("ws://eu-", i))
		r.last.Store(&routes{own: own, others: []string{"tcp://us", "ws://us"}})
		urls := r.FailoverEndpoints(false)
		want := min(len(own)+2, maxHints)
		if len(urls) != want || len(distinct(slices.Clone(urls))) != want || !slices.Contains(own, urls[0]) || urls[1] != "ws://us" {
			t.Errorf("with %d edges in the region: %v", len(own), urls)
		}
	}
}
