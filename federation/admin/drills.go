package admin

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

type drillStatus struct {
	Running bool           `json:"running"`
	LeftMS  uint32         `json:"left_ms" doc:"about how long it still lasts"`
	Drill   *service.Drill `json:"drill,omitempty" doc:"absent: there has never been one"`
	Aborted string         `json:"aborted,omitempty" doc:"why it was aborted; absent: it was not"`
}

func (a *API) showDrill(ctx context.Context, _ *nothing) (*drillStatus, error) {
	st, err := a.status(ctx)
	if err != nil {
		return nil, err
	}
	if st.DrillLeftMs == nil {
		return nil, coreTooOld()
	}
	out := &drillStatus{Running: st.GetDrillLeftMs() > 0, LeftMS: st.GetDrillLeftMs(), Aborted: st.GetDrillAborted()}
	if d := st.GetState().GetDrill(); d != nil {
		out.Drill = new(service.OfDrill(d))
	}
	return out, nil
}

func (a *API) startDrill(ctx context.Context, in *service.Drill) (*drillStatus, error) {
	if err := in.Check(); err != nil {
		return nil, err
	}

	st, err := service.StatusForDrill(ctx, a.status)
	if err != nil {
		return nil, err
	}
	if err := service.CheckDrillReady(st); err != nil {
		return nil, err
	}
	if err := in.CheckSpareCapacity(st); err != nil {
		return nil, err
	}

	if _, err := service.StartDrill(ctx, a.core, *in); err != nil {
		return nil, err
	}
	a.await(ctx, rpc.MaxReplicationLag, func(current *rpc.ClusterStatusResponse) bool {
		return current.GetState().GetDrill().GetBeginsMs() != st.GetState().GetDrill().GetBeginsMs()
	})
	return &drillStatus{Running: true, LeftMS: in.ForMS, Drill: in}, nil
}

// endDrill may be repeated: without a running drill, it only returns the last one.
func (a *API) endDrill(ctx context.Context, _ *nothing) (*drillStatus, error) {
	_, err := service.AbortDrill(ctx, a.core)
	if service.IsConflict(err, service.DrillIsolated) {
		p := problemOf(err)
		left := time.Duration(a.cluster.Latest().Response.GetDrillLeftMs()) * time.Millisecond
		p.Hint = "wait: it ends by itself in " + human.Duration(left)
		return nil, p
	}
	if err != nil {
		return nil, err
	}

	a.await(ctx, rpc.MaxReplicationLag, func(st *rpc.ClusterStatusResponse) bool { return st.GetDrillLeftMs() == 0 })
	return a.showDrill(ctx, nil)
}

type drillList struct {
	Drills []service.DrillRecord `json:"drills"`
	Kept   bool                  `json:"kept" doc:"false: the cluster's level is below 4, so drills are only in the audit log"`
}

func (a *API) listDrills(ctx context.Context, _ *nothing) (*drillList, error) {
	s := a.cluster.Latest()
	if s.State == nil {
		return nil, noStatus(s)
	}
	list, err := service.ListDrills(ctx, a.core, time.Now())
	return &drillList{list, s.State.GetLevel() >= rpc.LevelDrillRecords}, err
}
