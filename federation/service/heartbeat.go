package service

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A HeartbeatClass is what the edges have learnt about a class of networks.
type HeartbeatClass struct {
	Class    string  `json:"class"`
	Survives float64 `json:"survives_seconds" doc:"longest silence that connections survive, which limits their heartbeat interval; 0: not enough is known"`
	Outlived float64 `json:"outlived" doc:"number of silences that connections have survived; one that is a day old counts half"`
	Broken   float64 `json:"broken" doc:"number of silences that connections have not survived"`
}

// ListHeartbeats returns the classes whose names contain a text, those with the most observations first.
func ListHeartbeats(ctx context.Context, core rpc.OperatorClient, text string, now time.Time) ([]HeartbeatClass, error) {
	known, err := core.HeartbeatClasses(ctx, &rpc.StatusRequest{})
	if err != nil {
		return nil, err
	}
	return OfHeartbeats(known, text, now)
}

// OfHeartbeats converts core's response for ListHeartbeats.
func OfHeartbeats(known *rpc.HeartbeatShare, text string, now time.Time) ([]HeartbeatClass, error) {
	list := []HeartbeatClass{}
	for _, c := range known.GetClasses() {
		if !strings.Contains(strings.ToLower(c.GetClass()), strings.ToLower(text)) {
			continue
		}
		counts, err := idle.Parse(c.GetCounts())
		if err != nil {
			return nil, fmt.Errorf("heartbeat class %q: %w", c.GetClass(), err)
		}
		counts.Fade(now)
		alive, dead := counts.Total()
		list = append(list, HeartbeatClass{c.GetClass(), math.Round(counts.Known().Seconds()), math.Round(10*alive) / 10, math.Round(10*dead) / 10})
	}
	slices.SortFunc(list, func(a, b HeartbeatClass) int {
		return cmp.Or(cmp.Compare(b.Outlived+b.Broken, a.Outlived+a.Broken), strings.Compare(a.Class, b.Class))
	})
	return list, nil
}
