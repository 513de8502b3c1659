package problem

import (
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestSanctionsNearlyFull(t *testing.T) {
	now := time.UnixMilli(1_800_000_000_000)
	permanent := &rpc.Sanction{Action: "ban", Rank: uint32(rpc.Rank_BACK_END)}
	short := &rpc.Sanction{Action: "ban", Rank: uint32(rpc.Rank_BACK_END), UntilMs: now.Add(time.Hour).UnixMilli(), OverMs: 5000}
	week := &rpc.Sanction{Action: "ban", Rank: uint32(rpc.Rank_OPERATOR), UntilMs: now.Add(7 * 24 * time.Hour).UnixMilli(), OverMs: 5000}

	for name, c := range map[string]struct {
		level    uint32
		sanction *rpc.Sanction
		limit    int // the count from which it is a problem
	}{
		"permanent":               {rpc.Level, permanent, 800},
		"for a week":              {rpc.Level, week, 800},
		"short":                   {rpc.Level, short, 1600},
		"short without a reserve": {rpc.LevelBanReserve - 1, short, 800},
	} {
		for count, want := range map[int]bool{c.limit - 1: false, c.limit: true} {
			st := cluster("a", 0)
			st.State.Level = c.level
			st.State.Sanctions = &rpc.PatternSanctions{Sanctions: slices.Repeat([]*rpc.Sanction{c.sanction}, count)}

			got := slices.ContainsFunc(List(st, now), func(item Item) bool { return item.Kind == SanctionsNearlyFull })
			if got != want {
				t.Errorf("%d bans, %s: listed is %t, want %t", count, name, got, want)
			}
			if used := SanctionsUsed(st.State, now); (used >= 0.8) != want {
				t.Errorf("%d bans, %s: the used share is %v, but listed is %t", count, name, used, want)
			}
		}
	}
}
