package admin

import (
	"context"
	"time"

	"github.com/barrage-im/barrage/federation/service"
)

const maxHeartbeatClasses = 200

type heartbeatsIn struct {
	Contains string `query:"contains" doc:"only return classes whose names contain this text"`
}

type heartbeatList struct {
	Classes []service.HeartbeatClass `json:"classes" doc:"the 200 with the most observations"`
	Total   int                      `json:"total" doc:"number of classes that match"`
}

func (a *API) heartbeats(ctx context.Context, in *heartbeatsIn) (*heartbeatList, error) {
	all, err := service.ListHeartbeats(ctx, a.core, in.Contains, time.Now())
	return &heartbeatList{all[:min(len(all), maxHeartbeatClasses)], len(all)}, err
}
