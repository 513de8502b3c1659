package problem

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// nearlyFullPercent is the share of a limit of sanctions from which it is reported.
const nearlyFullPercent = 80

// withReserve is the number of sanctions of one rank at which even short bans are refused.
const withReserve = rpc.MaxPatternSanctions + rpc.ShortBanReserve

// sanctionGivers names the ranks that give sanctions for patterns of rooms. Each has its own limits.
var sanctionGivers = map[rpc.Rank]string{rpc.Rank_BACK_END: "back ends", rpc.Rank_OPERATOR: "operators"}

// addSanctions reports that the sanctions for patterns of rooms approach a limit.
func (l *list) addSanctions(state *rpc.ControlState, now time.Time) {
	for rank, givers := range sanctionGivers {
		total, long := countSanctions(state, rank, now)
		switch {
		case 100*total >= nearlyFullPercent*withReserve:
			l.add("", "", SanctionsNearlyFull.About(givers, "%s have given %d sanctions for patterns of rooms; at %d, even short bans are refused", givers, total, withReserve))
		case 100*long >= nearlyFullPercent*rpc.MaxPatternSanctions:
			l.add("", "", SanctionsNearlyFull.About(givers, "%s have given %d of at most %d lasting sanctions for patterns of rooms", givers, long, rpc.MaxPatternSanctions))
		}
	}
}

// SanctionsUsed returns the used share of the fullest limit on the number of sanctions for patterns of rooms.
func SanctionsUsed(state *rpc.ControlState, now time.Time) float64 {
	var used float64
	for rank := range sanctionGivers {
		total, long := countSanctions(state, rank, now)
		used = max(used, float64(total)/withReserve, float64(long)/rpc.MaxPatternSanctions)
	}
	return used
}

// countSanctions counts the sanctions that one rank has given for patterns of rooms, and those of them that cannot use the reserve.
func countSanctions(state *rpc.ControlState, rank rpc.Rank, now time.Time) (total, long int) {
	hasReserve := state.GetLevel() >= rpc.LevelBanReserve

	for _, s := range state.GetSanctions().GetSanctions() {
		if s.GetRank() != uint32(rank) {
			continue
		}
		total++

		// A sanction has its end by both clocks, which converts wall-clock time to control's time.
		controlTimeMS := now.UnixMilli() + s.End() - s.GetUntilMs()
		if !hasReserve || !s.IsShortBan(controlTimeMS) {
			long++
		}
	}
	return total, long
}
