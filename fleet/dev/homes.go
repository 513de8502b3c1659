package dev

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// addHomes adds a placement for each region, if there are several. It returns policies that assign rooms to them by
// prefix, such as eu-* to eu. It does not wait until the placements have their shards.
func (f *federation) addHomes(ctx context.Context, core rpc.OperatorClient) (policies []*rpc.Policy, err error) {
	for _, s := range f.sites {
		if len(f.sites) == 1 || s.region == rpc.DefaultPlacement {
			continue
		}
		// Every node votes, because a region has only one.
		res, err := core.SetPlacement(ctx, &rpc.ChangePlacement{Name: s.region, Create: true, Home: &s.region, Voters: new(uint32(0))})
		if err := cmp.Or(err, res.Err()); err != nil {
			return nil, fmt.Errorf("add the placement %s: %w", s.region, err)
		}
		policies = append(policies, &rpc.Policy{Pattern: s.region + "-*", Placement: s.region})
	}
	return policies, nil
}

// serveHome responds with the home region of a room; empty: it has none.
func (p *page) serveHome(w http.ResponseWriter, r *http.Request) {
	state, _ := p.state()
	placement := rpc.FindPlacement(state, rpc.WantedPlacement(rpc.PlacementPolicies(state), r.URL.Query().Get("room")))
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(map[string]string{"home": placement.GetHome()}) // the browser may have disconnected
}
