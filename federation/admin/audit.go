package admin

import (
	"context"
	"math"
	"slices"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/httpapi/rest"
)

type auditIn struct {
	Room     string   `query:"room" doc:"only return records about this room"`
	User     string   `query:"user" doc:"only those about this user"`
	Actor    string   `query:"actor" doc:"only those of this person or process"`
	Actions  []string `query:"action" doc:"only those with one of these actions, such as ban"`
	BeforeMS uint64   `query:"before_ms" doc:"only earlier ones; for the next page, give time_ms of the oldest record"`
	Limit    uint32   `query:"limit" doc:"100 unless given, 500 at most; the records of one millisecond stay together"`
}

type auditPage struct {
	Records []service.Audit `json:"records"`
	More    bool            `json:"more" doc:"there are older ones"`
}

func (a *API) audit(ctx context.Context, in *auditIn) (*auditPage, error) {
	q := service.AuditQuery{
		Room: in.Room, User: in.User, Actor: in.Actor, Actions: slices.DeleteFunc(in.Actions, func(action string) bool { return action == "" }),
		BeforeMS: int64(min(in.BeforeMS, math.MaxInt64)), Limit: int(pageSize(in.Limit)), Paged: true,
	}
	if err := q.Check(); err != nil {
		return nil, err
	}
	if err := rest.CheckMilliseconds("before_ms", q.BeforeMS); err != nil {
		return nil, err
	}

	s := a.cluster.Latest()
	// The cached list of shards may be out of date if the cluster has no placement yet, or if shards can be split.
	if len(s.State.GetPlacements()) == 0 || s.State.GetLayout() != nil {
		s = a.cluster.Refresh(ctx)
		if s.Err != nil {
			return nil, noStatus(s)
		}
	}

	records, more, err := service.ReadAudit(ctx, a.core, s.State, q)
	return &auditPage{records, more}, err
}
