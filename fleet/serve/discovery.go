package serve

import (
	"cmp"
	"encoding/json"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/transport"
)

// discovery serves GET /v1/endpoints on the public port. It uses the edge's copy of the cluster's state, so it works on
// edge machines too, and without core.
type discovery struct {
	region string
	state  func() *rpc.ControlState // nil before core has been reached
	self   func() *rpc.Edge         // this machine's edge
	ready  func() error

	latest atomic.Pointer[stateView]
}

type stateView struct {
	state    *rpc.ControlState
	draining bool // this machine's edge
	*region.View
}

type endpointList struct {
	Endpoints []string `json:"endpoints"`
	// Regions lets a client find the nearest one. It is absent if there is no choice, or the client has named its region.
	Regions []regionChoice `json:"regions,omitempty"`
}

type regionChoice struct {
	Name      string   `json:"name"`
	Endpoints []string `json:"endpoints"`
	Probes    []string `json:"probes"` // for each endpoint, a URL that responds with 200 while it accepts clients
}

func (d *discovery) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	list := d.list(r.URL.Query().Get("region"))

	// Every viewer asks once. An idle HTTP connection takes about 45 KB, far more than the viewer's WebSocket.
	w.Header().Set("Connection", "close")
	w.Header().Set("Access-Control-Allow-Origin", "*")
	if len(list.Endpoints) == 0 {
		w.Header().Set("Cache-Control", "no-store")
		http.Error(w, "no edge is known to accept clients; try again in a few seconds", http.StatusServiceUnavailable)
		return
	}

	// A CDN that shared one response would send a whole crowd to the same machine.
	w.Header().Set("Cache-Control", "private, max-age=5")
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(list) // fails only if the client has disconnected
}

// list returns the response for a client. clientRegion is empty if the client does not know where it is.
func (d *discovery) list(clientRegion string) (list endpointList) {
	state := d.state()
	if state == nil {
		return list
	}
	view := d.view(state)

	first := cmp.Or(clientRegion, d.region)
	list.Endpoints = view.Endpoints(first, rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())))
	if first == d.region && d.ready() != nil {
		list.Endpoints = view.StartElsewhere(list.Endpoints, d.region)
	}

	if choices := regionChoices(view.Regions, list.Endpoints); clientRegion == "" && len(choices) > 1 {
		list.Regions = choices
	}
	return list
}

// view returns the regions of a state. This machine's edge is in them even if control has not renewed its lease.
func (d *discovery) view(state *rpc.ControlState) *stateView {
	self := d.self()
	if view := d.latest.Load(); view != nil && view.state == state && view.draining == self.GetDraining() {
		return view
	}

	view := &stateView{state: state, draining: self.GetDraining(), View: region.NewView(survey.WithEdges(state, self), nil)}
	d.latest.Store(view)
	return view
}

// regionChoices groups the WebSocket endpoints by region, in their order.
func regionChoices(regions []region.Region, endpoints []string) (choices []regionChoice) {
	for _, r := range regions {
		own := slices.DeleteFunc(slices.Clone(endpoints), func(url string) bool {
			return !strings.HasPrefix(url, "ws") || !slices.Contains(r.Endpoints, url)
		})
		if len(own) == 0 {
			continue
		}

		choice := regionChoice{Name: r.Name, Endpoints: own}
		for _, endpoint := range own {
			choice.Probes = append(choice.Probes, probeURL(endpoint))
		}
		choices = append(choices, choice)
	}
	return choices
}

// probeURL turns wss://chat.example.com/v1/ws into https://chat.example.com/readyz/clients.
func probeURL(endpoint string) string {
	base := strings.TrimSuffix(strings.TrimSuffix(endpoint, transport.WebSocketPath), "/")
	return "http" + strings.TrimPrefix(base, "ws") + "/readyz/clients"
}
