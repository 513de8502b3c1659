package problem

import (
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// nearlyFullPercent is the share of a limit of sanctions from which it is reported.
const nearlyFullPercent = 80

// addSanctions reports that the sanctions for patterns of rooms approach a limit.
func (l *list) addSanctions(state *rpc.ControlState, now time.Time) {
	hasReserve := state.GetLevel() >= rpc.LevelBanReserve

	for rank, givers := range map[rpc.Rank]string{rpc.Rank_BACK_END: "back ends", rpc.Rank_OPERATOR: "operators"} {
		var total, long int
		for _, s := range state.GetSanctions().GetSanctions() {
			if s.GetRank() != uint32(rank) {
				continue
			}
			total++

			// A sanction has its end by both clocks, which converts the time of day to control's time.
			controlTimeMS := now.UnixMilli() + s.End() - s.GetUntilMs()
			if !hasReserve || !s.IsShortBan(controlTimeMS) {
				long++
			}
		}

		const withReserve = rpc.MaxPatternSanctions + rpc.ShortBanReserve
		switch {
		case 100*total >= nearlyFullPercent*withReserve:
			l.add("", "", SanctionsNearlyFull.Because("%s have given %d sanctions for patterns of rooms; at %d, even short bans are refused", givers, total, withReserve))
		case 100*long >= nearlyFullPercent*rpc.MaxPatternSanctions:
			l.add("", "", SanctionsNearlyFull.Because("%s have given %d of at most %d lasting sanctions for patterns of rooms", givers, long, rpc.MaxPatternSanctions))
		}
	}
}
