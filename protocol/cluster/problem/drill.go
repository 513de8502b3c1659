package problem

import (
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// drillPage takes the place of the runbook for what a drill causes.
const drillPage = "https://github.com/barrage-im/barrage/blob/main/docs/reference/regions.md#aborting-a-drill"

// A CurrentDrill is a deliberate outage that is running, or would still be running if it had not been aborted.
type CurrentDrill struct {
	Part    string `json:"part"`
	Name    string `json:"name"`
	Other   string `json:"other,omitempty" doc:"for a link: its second region"`
	LeftMS  uint32 `json:"left_ms" doc:"about how long it still lasts"`
	Reason  string `json:"reason,omitempty" doc:"why it was started"`
	Aborted string `json:"aborted,omitempty" doc:"why it was aborted"`
}

// currentDrill returns the drill that an operator should know of, or nil.
func currentDrill(st *rpc.ClusterStatusResponse, now time.Time) *CurrentDrill {
	d := st.GetState().GetDrill()
	plannedEnd := time.UnixMilli(d.GetDayMs() + int64(d.GetForMs()))
	justAborted := st.GetDrillAborted() != "" && now.Before(plannedEnd)
	if st.GetDrillLeftMs() == 0 && !justAborted {
		return nil
	}
	return &CurrentDrill{Part: d.GetPart(), Name: d.GetName(), Other: d.GetOther(), LeftMS: st.GetDrillLeftMs(), Reason: d.GetReason(), Aborted: st.GetDrillAborted()}
}

// String describes the drill for people.
func (d *CurrentDrill) String() string {
	subject := d.Part + " " + d.Name
	if d.Other != "" {
		subject += " " + d.Other
	}
	if d.Reason != "" {
		subject += " (" + d.Reason + ")"
	}

	if d.Aborted != "" {
		return subject + " was aborted: " + d.Aborted
	}
	left := (time.Duration(d.LeftMS) * time.Millisecond).Round(time.Second)
	return fmt.Sprintf("%s, for another %s; barrage drill abort ends it", subject, human.Duration(left))
}

// networkKinds are the problems that a fault of the network causes.
var networkKinds = []Kind{CoreHasNoLeader, CoreNodeSlow, EdgeWithoutCore, ReplicaBehind, ReplicaMissing}

// runningDrill returns the drill that is running, or nil.
func runningDrill(st *rpc.ClusterStatusResponse) *rpc.Drill {
	if st.GetDrillLeftMs() == 0 {
		return nil
	}
	return st.GetState().GetDrill()
}

// explainByDrill marks the problems that a drill causes, so that nobody follows their runbooks. d may be nil. nodes are
// the core nodes that have responded.
func (l *list) explainByDrill(d *rpc.Drill, nodes []*rpc.NodeStatus) {
	if d == nil {
		return
	}

	// Core aborts a drill that leaves no quorum. So the voters are only out of reach of the node that was asked.
	*l = slices.DeleteFunc(*l, func(item Item) bool { return item.Kind == LostMajority || item.Kind == LostZone })

	for i, item := range *l {
		if slices.Contains(networkKinds, item.Kind) && isWithin(d, item) && !isSilentDespite(d, item, nodes) {
			(*l)[i].Drill = true
			(*l)[i].Runbook = drillPage
		}
	}
}

// addLinks reports bad links, and marks those that a drill disturbs. d may be nil.
func (l *list) addLinks(links survey.Links, d *rpc.Drill) {
	var drilled, others survey.Links
	for _, link := range links {
		farRegion, isAtLink := rpc.DrillFarEnd(d, link.A.GetRegion())
		isIsolated := func(node *rpc.Node) bool { return rpc.DrillHits(d, node.GetRegion(), rpc.PartCore, node.GetId()) }

		if isIsolated(link.A) || isIsolated(link.B) || isAtLink && farRegion == link.B.GetRegion() {
			drilled = append(drilled, link)
		} else {
			others = append(others, link)
		}
	}

	for _, text := range drilled.Describe() {
		*l = append(*l, Item{Kind: ReplicaMissing, Cause: text, Drill: true, Runbook: drillPage})
	}
	for _, text := range others.Describe() {
		l.add("", "", ReplicaMissing.Because("%s", text))
	}
}

// isWithin reports whether a problem is about a part of the cluster that a drill disturbs.
func isWithin(d *rpc.Drill, item Item) bool {
	switch {
	case d.GetPart() == rpc.PartEdge:
		return item.Source == "edge "+d.GetName()
	case item.Source == "": // an election; addLinks has marked the links
		return item.Kind != ReplicaMissing
	case d.GetPart() == rpc.PartCore:
		return item.Source == CoreNodeSource+d.GetName()
	}
	return item.Region == d.GetName() || rpc.IsLinkDrill(d) && item.Region == d.GetOther()
}

// isSilentDespite reports whether a process does not respond although the drill of a link leaves it a path to a core node that
// does. It has then really failed.
func isSilentDespite(d *rpc.Drill, item Item, nodes []*rpc.NodeStatus) bool {
	farRegion, isAtLink := rpc.DrillFarEnd(d, item.Region)
	isOnThisSide := func(node *rpc.NodeStatus) bool { return node.GetNode().GetRegion() != farRegion }
	return isAtLink && item.Unreachable() && slices.ContainsFunc(nodes, isOnThisSide)
}
