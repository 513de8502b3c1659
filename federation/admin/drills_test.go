package admin

import (
	"context"
	"testing"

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

func TestDrillsWhileANodeIsOffTheNetwork(t *testing.T) {
	st := &rpc.ClusterStatusResponse{
		State: &rpc.ControlState{Cluster: "c", Drill: &rpc.Drill{Part: rpc.PartCore, Name: "c2"}}, Unreachable: []string{"c2"}, DrillLeftMs: new(uint32(5000)),
	}
	a := &API{cluster: fixedStatus{st}}
	if _, err := a.endDrill(t.Context(), nil); problemOf(err).Hint != "wait: it ends by itself in 5s" {
		t.Errorf("ending an outage: %v", err)
	}
	*st.DrillLeftMs = 0
	if _, err := a.startDrill(t.Context(), &service.Drill{Part: rpc.PartCore, Name: "c1", ForMS: 1000}); problemOf(err).Code != "nodes_down" {
		t.Errorf("a drill before the node is back: %v", err)
	}
}

func (fixedStatus) Activity(context.Context) *region.Activity { return nil }
