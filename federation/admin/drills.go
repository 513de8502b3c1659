package admin

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/survey"
)

var drillParts = []string{rpc.PartRegion, rpc.PartCore, rpc.PartEdge, rpc.PartPartition, rpc.PartSlow}

type drill struct {
	Part    string `json:"part" enum:"part" doc:"region, core or edge: take it off the network; partition or slow: cut or delay the link between two regions"`
	Name    string `json:"name" doc:"of the region, core node or edge"`
	Other   string `json:"other,omitempty" doc:"for a link: its second region"`
	ForMS   uint32 `json:"for_ms" doc:"1000 to 120000"`
	DelayMS uint32 `json:"delay_ms,omitempty" doc:"for slow: added to each round trip, 1 to 2000"`
	Reason  string `json:"reason,omitempty" doc:"why, for people"`
}

type drillStatus struct {
	Running bool   `json:"running"`
	LeftMS  uint32 `json:"left_ms" doc:"about how long it still lasts"`
	Drill   *drill `json:"drill,omitempty" doc:"absent: there has never been one"`
}

func (a *API) showDrill(ctx context.Context, _ *nothing) (*drillStatus, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	if st.DrillLeftMs == nil {
		return nil, coreTooOld()
	}
	out := &drillStatus{Running: st.GetDrillLeftMs() > 0, LeftMS: st.GetDrillLeftMs()}
	if d := st.GetState().GetDrill(); d != nil {
		out.Drill = &drill{d.GetPart(), d.GetName(), d.GetOther(), d.GetForMs(), d.GetDelayMs(), d.GetReason()}
	}
	return out, nil
}

func (a *API) startDrill(ctx context.Context, in *drill) (*drillStatus, error) {
	d := &rpc.Drill{Part: in.Part, Name: in.Name, Other: in.Other, ForMs: in.ForMS, DelayMs: in.DelayMS, Reason: in.Reason}
	switch length := time.Duration(in.ForMS) * time.Millisecond; {
	case !slices.Contains(drillParts, in.Part):
		return nil, rest.Invalid("part %.80q: use one of %s", in.Part, strings.Join(drillParts, ", "))
	case length < rpc.MinDrill || length > rpc.MaxDrill:
		return nil, rest.Invalid("for_ms: use %d to %d", rpc.MinDrill.Milliseconds(), rpc.MaxDrill.Milliseconds())
	case rpc.IsLinkDrill(d) != (in.Other != ""):
		return nil, rest.Invalid("other: partition and slow need a second region, and the other parts have none")
	case (in.Part == rpc.PartSlow) != (in.DelayMS > 0):
		return nil, rest.Invalid("delay_ms: slow needs a delay, and the other parts have none")
	}
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	if st.GetDrillLeftMs() > 0 {
		return nil, conflict("drill_running", "wait until it has ended; see GET /v1/drill", "another drill still runs for %s", duration(st.GetDrillLeftMs()))
	}
	if err := survey.FitForDrill(st); err != nil {
		return nil, conflict("nodes_down", "see GET /v1/replicas", "%v", err)
	}
	if err := failure(a.core.StartDrill(ctx, &rpc.PutDrill{Drill: d})); err != nil {
		return nil, err
	}
	a.await(ctx, rpc.Hearsay, func(now *rpc.ClusterStatusResponse) bool {
		return now.GetState().GetDrill().GetBeginsMs() != st.GetState().GetDrill().GetBeginsMs()
	})
	return &drillStatus{true, in.ForMS, in}, nil
}

// endDrill may be repeated: without a running drill, it only returns the last one.
func (a *API) endDrill(ctx context.Context, _ *nothing) (*drillStatus, error) {
	now, err := a.showDrill(ctx, nil)
	if err != nil || !now.Running {
		return now, err
	}
	d := &rpc.Drill{Part: now.Drill.Part, Name: now.Drill.Name, Other: now.Drill.Other}
	if !rpc.IsLinkDrill(d) {
		return nil, conflict("cut_off", "wait: it ends by itself in "+duration(now.LeftMS), "%s %s is off the network, so it cannot be told to return", d.Part, d.Name)
	}
	res, err := a.core.StartDrill(ctx, &rpc.PutDrill{Drill: d})
	if err := failure(res, err); err != nil && protocol.Code(res.GetCode()) != protocol.NotFound {
		return nil, err
	}
	a.await(ctx, rpc.Hearsay, func(st *rpc.ClusterStatusResponse) bool { return st.GetDrillLeftMs() == 0 })
	return a.showDrill(ctx, nil)
}

func duration(ms uint32) string { return human.Duration(time.Duration(ms) * time.Millisecond) }
