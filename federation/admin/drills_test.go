package admin

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// fixedStatus is a cluster that always reports the same.
type fixedStatus struct{ *rpc.ClusterStatusResponse }

func (f fixedStatus) Refresh(context.Context) cluster.Status { return f.Latest() }
func (f fixedStatus) Latest() cluster.Status {
	return cluster.Status{State: f.State, Response: f.ClusterStatusResponse}
}

// olderCore is a core node of 0.5.0.
type olderCore struct {
	rpc.OperatorClient

	st *rpc.ClusterStatusResponse
}

func (olderCore) AbortDrill(context.Context, *rpc.AbortDrillRequest, ...grpc.CallOption) (*rpc.DrillState, error) {
	return nil, status.Error(codes.Unimplemented, "unknown method")
}

func (o olderCore) ClusterStatus(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	return o.st, nil
}

func TestDrillsWhileANodeIsOffTheNetwork(t *testing.T) {
	st := &rpc.ClusterStatusResponse{
		State: &rpc.ControlState{Cluster: "c", Drill: &rpc.Drill{Part: rpc.PartCore, Name: "c2"}}, Unreachable: []string{"c2"}, DrillLeftMs: new(uint32(5000)),
	}
	a := &API{cluster: fixedStatus{st}, core: olderCore{st: st}}
	if _, err := a.endDrill(t.Context(), nil); problemOf(err).Hint != "wait: it ends by itself in 5s" {
		t.Errorf("ending an outage through a node of 0.5.0: %v", err)
	}
	*st.DrillLeftMs = 0
	if _, err := a.startDrill(t.Context(), &service.Drill{Part: rpc.PartCore, Name: "c1", ForMS: 1000}); problemOf(err).Code != "nodes_down" {
		t.Errorf("a drill before the node is back: %v", err)
	}
}

func (fixedStatus) Activity(context.Context) *region.Activity { return nil }

// tooSmall has 60 clients in eu, and spare capacity for 20 in us.
func tooSmall(euState string) fixedStatus {
	return fixedStatus{&rpc.ClusterStatusResponse{State: &rpc.ControlState{
		Cluster: "c", Regions: []*rpc.Region{{Name: "eu", State: euState}},
		Edges: []*rpc.Edge{
			{Region: "eu", Endpoints: []string{"wss://eu"}, Sessions: 60},
			{Region: "us", Endpoints: []string{"wss://us"}, Load: &rpc.EdgeLoad{Capacity: 20}},
		},
	}}}
}

func TestRegionDrillNeedsRoom(t *testing.T) {
	st := tooSmall(rpc.RegionActive)
	_, err := (&API{cluster: st}).startDrill(t.Context(), &service.Drill{Part: rpc.PartRegion, Name: "eu", ForMS: 1000})
	if p := problemOf(err); p.Code != "no_room" || !strings.Contains(p.Message, "40 too few") {
		t.Errorf("a drill without spare capacity: %v", err)
	}
	for _, d := range []service.Drill{{Part: rpc.PartRegion, Name: "eu", Force: true}, {Part: rpc.PartRegion, Name: "us"}, {Part: rpc.PartSlow, Name: "eu"}} {
		if err := d.CheckSpareCapacity(st.ClusterStatusResponse); err != nil {
			t.Errorf("%+v: %v", d, err)
		}
	}
}

func TestWaitingDrainIsAnnouncedAndDiscoverable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		st := tooSmall(rpc.RegionDraining)
		body, err := (&API{cluster: st, core: &slowCore{}}).encodeEvents(t.Context())
		if err != nil || string(body) != `{"events":[],"regions":{"us":{"clients":0,"incoming":60,"reserve":60}}}` {
			t.Errorf("predictors get %s, %v", body, err)
		}
		if urls := region.NewView(st.State, nil).Endpoints("eu", rand.New(rand.NewPCG(1, 1))); !slices.Equal(urls, []string{"wss://us", "wss://eu"}) {
			t.Errorf("clients get %v", urls)
		}
	})
}

// A drill is announced, and its test clients start, before the outage begins.
func TestOpenAPIAllowsEventsBeforeTheOutage(t *testing.T) {
	_, _, schema := newTester(t).request(t, "", "GET", "/v1/openapi.json", "")
	for _, key := range []string{"components", "schemas", "DrillEvent", "properties", "at_ms"} {
		schema = schema[key].(map[string]any)
	}
	if minimum, has := schema["minimum"]; has {
		t.Errorf("at_ms has the minimum %v", minimum)
	}
}
