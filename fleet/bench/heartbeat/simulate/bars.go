package simulate

import (
	"time"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// A Bar is a result that the heartbeat has to achieve.
type Bar struct {
	Name  string  `json:"name"`
	Unit  string  `json:"unit,omitempty"`
	Got   float64 `json:"got"`
	Limit float64 `json:"limit"`
	IsMin bool    `json:"least,omitempty"` // Limit is a minimum, not a maximum
}

// Met reports whether the result is within the limit.
func (b Bar) Met() bool {
	if b.IsMin {
		return b.Got >= b.Limit
	}
	return b.Got <= b.Limit
}

// A herd is many clients that reconnect within one second.
const (
	herdSize     = 100_000
	herdInterval = 300 * time.Second
)

// bars compares the results for one floor with the required ones.
func (o *Options) bars(r *Report, f *Floor) []Bar {
	const long, short = heartbeat.DefaultCap, shortCap
	const withSideFlow, noSideFlow = true, false
	const median, p90, maximum = 0, 1, 2 // indexes of quantiles

	// Each of these has the results of one rule, by kind of NAT.
	inBand := find(r.TCP, f.Floor, long, noSideFlow)
	inBandShort := find(r.TCP, f.Floor, short, noSideFlow)
	side := find(r.TCP, f.Floor, long, withSideFlow)
	sideShort := find(r.TCP, f.Floor, short, withSideFlow)
	quic := find(r.QUIC, heartbeat.DefaultFloor, heartbeat.QUICCap, noSideFlow)
	quicSide := find(r.QUIC, heartbeat.DefaultFloor, heartbeat.QUICCap, withSideFlow)

	clean := *o
	clean.Loss = 0
	noLoss := clean.Alone(idle.TCP, Silent, Rule{Floor: f.Floor, Cap: max(long, f.Floor)})

	maxWrong := 0.0
	minLeft := 1.0
	for _, a := range inBand {
		maxWrong = max(maxWrong, a.Wrong)
		minLeft = min(minLeft, a.MinLeft)
	}

	return []Bar{
		{Name: "alone: beats until within 10 %, median", Got: float64(inBand[Silent].RightBeats[median]), Limit: 6},
		{Name: "alone: beats until within 10 %, 90th percentile", Got: float64(inBand[Silent].RightBeats[p90]), Limit: 8},
		{Name: "member of a known class: right at the first beat", Unit: "%", Got: 100 * f.TCPMembers.RightAtOnce, Limit: 60, IsMin: true},
		{Name: "member of a known class: right at the first beat, QUIC", Unit: "%", Got: 100 * f.QUICMembers.RightAtOnce, Limit: 50, IsMin: true},
		{Name: "unreachable, in the worst NAT", Unit: "%", Got: max(worstUnreachable(inBand), worstUnreachable(inBandShort)), Limit: 0.5},
		{Name: "unreachable, with a side flow", Unit: "%", Got: max(worstUnreachable(side), worstUnreachable(sideShort)), Limit: 0.05},
		{Name: "unreachable, QUIC", Unit: "%", Got: worstUnreachable(quic), Limit: 0.5},
		{Name: "unreachable, QUIC with a side flow", Unit: "%", Got: worstUnreachable(quicSide), Limit: 0.1},
		{Name: "beats per hour, cap 1500 s", Got: inBand[Silent].Beats, Limit: 8},
		{Name: "beats per hour, cap 580 s", Got: inBandShort[Silent].Beats, Limit: 10},
		{Name: "beats per hour, cap 1500 s, side flow", Got: side[Silent].Beats, Limit: 9},
		{Name: "beats per hour, cap 580 s, side flow", Got: sideShort[Silent].Beats, Limit: 11},
		{Name: "beats per hour, QUIC", Got: max(quic[Silent].Beats, quicSide[Silent].Beats), Limit: 65},
		{Name: "false disconnects per client per day, without loss", Got: noLoss.Wrong, Limit: 0},
		{Name: "false disconnects per client per day, with loss", Got: maxWrong, Limit: 1.2},
		{Name: "share of a proven interval left after them", Unit: "%", Got: 100 * minLeft, Limit: 90, IsMin: true},
		{Name: "timeout falls to a quarter: disconnects alone, maximum", Got: float64(f.FallAlone.Deaths[maximum]), Limit: 10},
		{Name: "recovered alone, longest", Unit: "min", Got: f.FallAlone.Recovered[maximum].Minutes(), Limit: 70},
		{Name: "disconnects of a follower, maximum", Got: float64(f.FallMembers.Deaths[maximum]), Limit: 2},
		{Name: "recovered as a follower, 90th percentile", Unit: "min", Got: f.FallMembers.Recovered[p90].Minutes(), Limit: 5},
		{Name: "proxy: disconnects until its limit is learnt, maximum", Got: float64(f.Paths.Learn), Limit: 3},
		{Name: "proxy: disconnects after its limit has fallen, maximum", Got: float64(f.Paths.Fall), Limit: 3},
		{Name: "proxy: share of its limit that is used, minimum", Unit: "%", Got: 100 * f.Paths.Used, Limit: 85, IsMin: true},
		{Name: "proxy: the same after it has restarted", Unit: "%", Got: 100 * f.Paths.Kept, Limit: 75, IsMin: true},
		{Name: "limit learnt: disconnects of followers behind a proxy", Got: float64(f.Paths.BehindProxy), Limit: 0},
		{Name: "limit learnt: the same after a fall", Got: float64(f.Paths.AfterFall), Limit: 0},
		{Name: "limit learnt: the same behind a NAT, with desktop browsers", Got: float64(f.Paths.BehindNAT), Limit: 0},
		{Name: "NATs not learnt because desktops and visible pages came first", Got: float64(f.Paths.Unlearnt), Limit: 0},
		{Name: "100,000 reconnect at once: busiest second to mean", Got: o.Herd(herdSize, herdInterval, true), Limit: 1.3},
	}
}

// worstUnreachable returns the share of the time in which clients could not be reached, in percent,
// for the worst kind of NAT.
func worstUnreachable(nats []Alone) (worst float64) {
	for _, a := range nats {
		worst = max(worst, 100*a.Dark)
	}
	return worst
}
