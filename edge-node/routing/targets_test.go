package routing

import (
	"fmt"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

type firstEdge struct{ state *rpc.ControlState }

func (c firstEdge) State() *rpc.ControlState  { return c.state }
func (firstEdge) DrainQuota() *rpc.DrainQuota { return nil }
func (firstEdge) Incarnation() uint64         { return 1 }

func TestMovedClientsKeepTheirTransportAndRegion(t *testing.T) {
	for name, c := range map[string]struct{ own, target, balancer, want string }{
		"own URLs":         {"ws://a quic://a", "ws://b quic://b", "", "map[quic:[[quic://b quic://a]] ws:[[ws://b ws://a]]]"},
		"one URL for all":  {"wss://eu quic://eu", "wss://eu quic://eu", "", "map[ws:[[wss://eu]] wss:[[wss://eu]]]"},
		"the region's URL": {"tcp://a", "tcp://b", "tcp://eu", "map[tcp:[[tcp://eu]]]"},
		"WebTransport": {
			"wss://a https://a", "wss://b https://b", "",
			"map[ws:[[wss://b wss://a]] wss:[[wss://b wss://a]] wt:[[https://b wss://b https://a wss://a]]]",
		},
	} {
		r := &Router{region: "eu", cluster: firstEdge{&rpc.ControlState{
			Regions: []*rpc.Region{{Name: "eu", State: rpc.RegionActive, Endpoints: strings.Fields(c.balancer)}},
			Edges: []*rpc.Edge{
				{Incarnation: 1, Region: "eu", Endpoints: strings.Fields(c.own)},
				{Incarnation: 2, Region: "eu", Endpoints: strings.Fields(c.target)},
				{Incarnation: 3, Region: "us", Endpoints: []string{"ws://us"}},
			},
		}}}
		if got := fmt.Sprint(r.Targets([]uint64{2, 9})); got != c.want { // 9 has gone
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}
