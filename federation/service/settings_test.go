package service

import (
	"context"
	"testing"

	"google.golang.org/grpc"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// A lenientCore accepts settings that it does not know, as release 0.3.0 does.
type lenientCore struct {
	rpc.OperatorClient
	level    uint32
	received bool
}

func (c *lenientCore) ClusterStatus(context.Context, *rpc.StatusRequest, ...grpc.CallOption) (*rpc.ClusterStatusResponse, error) {
	return &rpc.ClusterStatusResponse{State: &rpc.ControlState{Level: c.level}}, nil
}

func (c *lenientCore) ModerateRoom(context.Context, *rpc.Moderate, ...grpc.CallOption) (*rpc.ModerateResponse, error) {
	c.received = true
	return &rpc.ModerateResponse{}, nil
}

func TestDurationIsNotSentBelowItsLevel(t *testing.T) {
	var change SettingsChange
	change.DurationMS.Given, change.DurationMS.Value = true, 5000
	for level, allowed := range map[uint32]bool{rpc.LevelDuration - 1: false, rpc.LevelDuration: true} {
		core := &lenientCore{level: level}
		if _, err := Configure(t.Context(), core, "video:1", change); core.received != allowed || (err == nil) != allowed {
			t.Errorf("level %d: sent %t, error %v", level, core.received, err)
		}
	}
}
