package cmd

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// ask returns the state of the cluster.
func ask(ctx context.Context, o operator.Options, core rpc.OperatorClient) (*rpc.ControlState, error) {
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	return st.GetState(), err
}

func setOf(state *rpc.ControlState, name string) *rpc.FilterSet {
	for _, f := range state.GetFilters() {
		if f.GetName() == name {
			return f
		}
	}
	return nil
}

// States of a set on an edge.
const (
	inForce = "in force"
	waiting = "waiting"
	refused = "refused"
	removed = "removed" // removed from control; the edge has not confirmed it yet
	absent  = "not for this region"
)

// edgeView is the state of a set on an edge. Scripts read its JSON.
type edgeView struct {
	Edge     string `json:"edge"`
	Region   string `json:"region"`
	Draining bool   `json:"draining,omitempty"`
	Set      string `json:"set"`
	State    string `json:"state"`
	Version  uint64 `json:"version"` // in force; 0: none
	Wanted   uint64 `json:"wanted"`  // by control; 0: none
	Refused  uint64 `json:"refused,omitempty"`
	Mode     string `json:"mode,omitempty"`
	Engine   string `json:"engine,omitempty"`
	Words    uint32 `json:"words"`
	Problem  string `json:"problem,omitempty"`
}

// viewEdge compares the version that control wants with the one that the edge reports.
func viewEdge(e *rpc.Edge, name string, set *rpc.FilterSet) edgeView {
	v := edgeView{Edge: e.GetName(), Region: e.GetRegion(), Draining: e.GetDraining(), Set: name, State: waiting}
	for _, r := range e.GetFilters() {
		if r.GetName() == name {
			v.Version, v.Refused, v.Mode, v.Engine = r.GetVersion(), r.GetRefused(), r.GetMode(), r.GetEngine()
			v.Words, v.Problem = r.GetWords(), r.GetProblem()
		}
	}
	stage := rpc.StageFor(set.GetStages(), e.GetRegion())
	v.Wanted = stage.GetVersion()
	switch {
	case stage == nil && v.Version != 0:
		v.State = removed
	case stage == nil:
		v.State = absent
	case v.Version == v.Wanted && v.Mode == stage.GetMode():
		v.State = inForce
	case v.Refused == v.Wanted:
		v.State = refused
	}
	return v
}

// viewEdges returns all sets on all edges, sorted by edge and set. If only is not empty,
// it returns only this set.
func viewEdges(state *rpc.ControlState, only string) []edgeView {
	views := []edgeView{} // an empty list is [] in JSON
	for _, e := range state.GetEdges() {
		names := map[string]bool{}
		for _, f := range state.GetFilters() {
			names[f.GetName()] = true
		}
		for _, r := range e.GetFilters() {
			names[r.GetName()] = true
		}
		for name := range names {
			if only == "" || name == only {
				views = append(views, viewEdge(e, name, setOf(state, name)))
			}
		}
	}
	slices.SortFunc(views, func(a, b edgeView) int {
		return cmp.Or(strings.Compare(a.Edge, b.Edge), strings.Compare(a.Region, b.Region), strings.Compare(a.Set, b.Set))
	})
	return views
}

func writeEdges(w io.Writer, views []edgeView) error {
	t := newTable(w, "EDGE", "REGION", "SET", "STATE", "VERSION", "MODE", "ENGINE", "WORDS", "PROBLEM")
	for _, v := range views {
		state := v.State
		if v.Wanted != v.Version && v.Wanted != 0 {
			state += " " + number(v.Wanted)
		}
		if v.Draining {
			state += ", draining"
		}
		t.row(v.Edge, v.Region, v.Set, state, number(v.Version), v.Mode, v.Engine, number(uint64(v.Words)), v.Problem)
	}
	return t.Flush()
}
