package service

import (
	"context"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/cluster/headroom"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// DrillParts are what a drill can disrupt.
var DrillParts = []string{rpc.PartRegion, rpc.PartCore, rpc.PartEdge, rpc.PartPartition, rpc.PartSlow}

// A Drill is a deliberate outage that ends by itself.
type Drill struct {
	Part    string `json:"part" enum:"part" doc:"region, core or edge: take it off the network; partition or slow: cut or delay the link between two regions"`
	Name    string `json:"name" doc:"of the region, core node or edge"`
	Other   string `json:"other,omitempty" doc:"for a link: its second region"`
	ForMS   uint32 `json:"for_ms" doc:"1000 to 120000"`
	DelayMS uint32 `json:"delay_ms,omitempty" doc:"for slow: added to each round trip, 1 to 2000"`
	Reason  string `json:"reason,omitempty" doc:"why, for people"`
	Force   bool   `json:"force,omitempty" doc:"for region: start even if its clients do not fit into the other regions"`
}

// OfDrill converts a stored drill.
func OfDrill(d *rpc.Drill) Drill {
	return Drill{Part: d.GetPart(), Name: d.GetName(), Other: d.GetOther(), ForMS: d.GetForMs(), DelayMS: d.GetDelayMs(), Reason: d.GetReason()}
}

func (d Drill) wire() *rpc.Drill {
	return &rpc.Drill{Part: d.Part, Name: d.Name, Other: d.Other, ForMs: d.ForMS, DelayMs: d.DelayMS, Reason: d.Reason}
}

// Check validates the arguments, as StartDrill does.
func (d Drill) Check() error {
	isLink := rpc.IsLinkDrill(d.wire())
	isSlow := d.Part == rpc.PartSlow

	switch length := time.Duration(d.ForMS) * time.Millisecond; {
	case !slices.Contains(DrillParts, d.Part):
		return ops.Usagef("part %.80q: use one of %s", d.Part, strings.Join(DrillParts, ", "))
	case length < rpc.MinDrill || length > rpc.MaxDrill:
		return ops.Usagef("for_ms: use %d to %d", rpc.MinDrill.Milliseconds(), rpc.MaxDrill.Milliseconds())
	case isLink && d.Other == "", !isLink && d.Other != "":
		return ops.Usagef("other: partition and slow need a second region, and the other parts have none")
	case isSlow && d.DelayMS == 0, !isSlow && d.DelayMS > 0:
		return ops.Usagef("delay_ms: slow needs a delay, and the other parts have none")
	case d.Force && d.Part != rpc.PartRegion:
		return ops.Usagef("force: only the drill of a region can be forced")
	}
	return nil
}

// While a shard is split or moved, a voter may not follow it for a moment. StatusForDrill waits this long for that to end.
const (
	followTimeout = 5 * time.Second
	followBackoff = 100 * time.Millisecond
)

// StatusForDrill returns the status that decides whether a drill may start. If all nodes respond but a voter does not follow
// its leader, it first waits a moment.
func StatusForDrill(ctx context.Context, fetch func(context.Context) (*rpc.ClusterStatusResponse, error)) (*rpc.ClusterStatusResponse, error) {
	deadline := time.Now().Add(followTimeout)
	for {
		st, err := fetch(ctx)
		if err != nil || len(st.GetUnreachable()) > 0 || survey.FitForDrill(st) == nil || time.Now().After(deadline) {
			return st, err
		}

		select {
		case <-time.After(followBackoff):
		case <-ctx.Done():
			return st, nil
		}
	}
}

// CheckDrillReady returns a conflict while another drill runs or core nodes are down.
func CheckDrillReady(st *rpc.ClusterStatusResponse) error {
	if left := time.Duration(st.GetDrillLeftMs()) * time.Millisecond; left > 0 {
		return conflictf(DrillRunning, "another drill still runs for %s", human.Duration(left))
	}
	if err := survey.FitForDrill(st); err != nil {
		return conflictf(NodesDown, "%v", err)
	}
	return nil
}

// CheckSpareCapacity returns a conflict if the drill would disconnect a region whose clients do not fit into the
// others. An unknown region and a cluster without other edges are left to core, which rejects them.
func (d Drill) CheckSpareCapacity(st *rpc.ClusterStatusResponse) error {
	state := st.GetState()
	hasEdges := slices.ContainsFunc(state.GetEdges(), func(e *rpc.Edge) bool { return e.GetRegion() == d.Name })
	if d.Part != rpc.PartRegion || d.Force || !hasEdges {
		return nil
	}
	if balance := headroom.FromStatus(state, st.GetNodes()).Without(d.Name); balance.Edges > 0 && balance.Missing() > 0 {
		return conflictf(NoSpareCapacity, "losing region %s would lock clients out: %s", d.Name, region.DescribeBalance(balance))
	}
	return nil
}

// StartDrill starts the outage. The caller has checked that the cluster is ready for it. The id is 0
// if the cluster's level is too low to keep drills.
func StartDrill(ctx context.Context, core rpc.OperatorClient, d Drill) (id uint64, err error) {
	if err := d.Check(); err != nil {
		return 0, err
	}
	res, err := core.StartDrill(ctx, &rpc.PutDrill{Drill: d.wire()})
	if protocol.Code(res.GetCode()) == protocol.EpochChanged { // the last drill has not reached its planned end
		return 0, conflictf(DrillRunning, "%s", res.GetMessage())
	}
	return res.GetDrill(), callError(res, err)
}

// AbortDrill ends the running drill, if there is one. It returns the newest drill that the core node knows.
func AbortDrill(ctx context.Context, core rpc.OperatorClient) (*rpc.DrillState, error) {
	state, err := core.AbortDrill(ctx, &rpc.AbortDrillRequest{})
	if status.Code(err) == codes.Unimplemented {
		return abortOnOlderNode(ctx, core)
	}
	return state, err
}

// abortOnOlderNode does what a core node of 0.5.0 offers: starting the drill of a link again without a duration ends it.
func abortOnOlderNode(ctx context.Context, core rpc.OperatorClient) (*rpc.DrillState, error) {
	st, err := core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil, err
	}
	d := st.GetState().GetDrill()
	state := &rpc.DrillState{Drill: d, Over: true}
	if st.GetDrillLeftMs() == 0 {
		return state, nil
	}
	if !rpc.IsLinkDrill(d) {
		return nil, conflictf(DrillIsolated, "%s %s is off the network, and this core node is too old to bring it back", d.GetPart(), d.GetName())
	}

	res, err := core.StartDrill(ctx, &rpc.PutDrill{Drill: &rpc.Drill{Part: d.GetPart(), Name: d.GetName(), Other: d.GetOther()}})
	if protocol.Code(res.GetCode()) == protocol.NotFound { // it has just ended
		return state, nil
	}
	state.Aborted = "an operator asked for it"
	return state, callError(res, err)
}
