// Package remote sends bundles to core, and shows which edges apply them. The commands and the
// admin API share it.
package remote

import (
	"cmp"
	"encoding/hex"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// FilterSet is a set as control stores it. Scripts read its JSON.
type FilterSet struct {
	Name   string        `json:"name"`
	Rooms  string        `json:"rooms"`
	Stages []FilterStage `json:"stages"`
}

// FilterStage is a version of a set, and where it applies.
type FilterStage struct {
	Version    uint64   `json:"version"`
	Mode       string   `json:"mode"`
	Regions    []string `json:"regions" doc:"empty: all regions"`
	Bytes      uint32   `json:"bytes"`
	SHA256     string   `json:"sha256"`
	AcceptHits bool     `json:"accept_hits,omitempty"`
}

// Sets returns all sets, by name.
func Sets(state *rpc.ControlState) []FilterSet {
	views := []FilterSet{}
	for _, f := range state.GetFilters() {
		v := FilterSet{Name: f.GetName(), Rooms: f.GetRooms(), Stages: []FilterStage{}}
		for _, s := range f.GetStages() {
			v.Stages = append(v.Stages, FilterStage{
				Version:    s.GetVersion(),
				Mode:       s.GetMode(),
				Regions:    append([]string{}, s.GetRegions()...),
				Bytes:      s.GetSize(),
				SHA256:     hex.EncodeToString(s.GetDigest()),
				AcceptHits: s.GetAcceptHits(),
			})
		}
		views = append(views, v)
	}
	return views
}

// SetOf returns a set by name, or nil.
func SetOf(state *rpc.ControlState, name string) *rpc.FilterSet {
	for _, f := range state.GetFilters() {
		if f.GetName() == name {
			return f
		}
	}
	return nil
}

// States of a set on an edge.
const (
	InForce = "in force"
	waiting = "waiting"
	Refused = "refused"
	removed = "removed" // removed from control; the edge has not confirmed it yet
	absent  = "not for this region"
)

// RolloutStatus is the state of a set on an edge. Scripts read its JSON.
type RolloutStatus struct {
	Edge     string `json:"edge"`
	Region   string `json:"region"`
	Draining bool   `json:"draining,omitempty"`
	Set      string `json:"set"`
	State    string `json:"state" doc:"in force, waiting, refused, removed, or not for this region"`
	Version  uint64 `json:"version" doc:"in force; 0: none"`
	Wanted   uint64 `json:"wanted" doc:"by control; 0: none"`
	Refused  uint64 `json:"refused,omitempty"`
	Mode     string `json:"mode,omitempty"`
	Engine   string `json:"engine,omitempty"`
	Words    uint32 `json:"words"`
	Problem  string `json:"problem,omitempty"`
}

// rolloutStatusOf compares the version that control wants with the one that the edge reports.
func rolloutStatusOf(e *rpc.Edge, name string, set *rpc.FilterSet) RolloutStatus {
	v := RolloutStatus{Edge: e.GetName(), Region: e.GetRegion(), Draining: e.GetDraining(), Set: name, State: waiting}
	for _, r := range e.GetFilters() {
		if r.GetName() == name {
			v.Version = r.GetVersion()
			v.Refused = r.GetRefused()
			v.Mode = r.GetMode()
			v.Engine = r.GetEngine()
			v.Words = r.GetWords()
			v.Problem = r.GetProblem()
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
		v.State = InForce
	case v.Refused == v.Wanted:
		v.State = Refused
	}
	return v
}

// RolloutStatuses returns all sets on all edges, sorted by edge and set. If only is not empty,
// it returns only this set.
func RolloutStatuses(state *rpc.ControlState, only string) []RolloutStatus {
	views := []RolloutStatus{} // an empty list is [] in JSON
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
				views = append(views, rolloutStatusOf(e, name, SetOf(state, name)))
			}
		}
	}

	slices.SortFunc(views, func(a, b RolloutStatus) int {
		return cmp.Or(strings.Compare(a.Edge, b.Edge), strings.Compare(a.Region, b.Region), strings.Compare(a.Set, b.Set))
	})
	return views
}
