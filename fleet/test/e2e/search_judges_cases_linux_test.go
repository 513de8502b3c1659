package e2e

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
)

// chatWith returns ten deliveries a second around a round that begins at 0. They take 200 ms, except for those that are
// sent within spans, which are in seconds.
func chatWith(age time.Duration, spans ...[2]float64) (deliveries []delivery) {
	for sent := -greyBaseline; sent < greyRound; sent += 100 * time.Millisecond {
		next := delivery{reader: "viewer", sent: sent, arrived: sent + 200*time.Millisecond}
		for _, span := range spans {
			if span[0] <= sent.Seconds() && sent.Seconds() < span[1] {
				next.arrived = sent + age
			}
		}
		deliveries = append(deliveries, next)
	}
	return deliveries
}

// statusWith returns a sample for each second of a round that begins at 0. Up to a certain second, they list a problem
// for each source.
func statusWith(lastSecond float64, sources ...string) (samples []statusSample) {
	for at := time.Duration(0); at <= greyRound; at += time.Second {
		var summary problem.Summary
		for _, source := range sources {
			if at.Seconds() <= lastSecond {
				summary.Problems = append(summary.Problems, problem.Item{Source: source, Cause: "it is slow"})
			}
		}
		samples = append(samples, sampleOf(summary, at))
	}
	return samples
}

func TestSearchJudgesAges(t *testing.T) {
	for _, test := range []struct {
		name       string
		judge      ageJudge
		deliveries []delivery
		wantBroken bool
	}{
		{"recovers in time", judgeAges, chatWith(5*time.Second, [2]float64{0, 20}), false},
		{"recovers too late", judgeAges, chatWith(5*time.Second, [2]float64{0, 22}), true},
		{"stays a little slower", judgeAges, chatWith(400*time.Millisecond, [2]float64{0, 28}), false},
		{"stays much slower", judgeAges, chatWith(500*time.Millisecond, [2]float64{0, 28}), true},
		{"a few outliers", judgeAges, chatWith(time.Second, [2]float64{24, 24.5}), false},
		{"messages in flight are not the baseline", judgeAges, chatWith(time.Second, [2]float64{-0.5, 28}), true},
		{"no messages", judgeAges, nil, true},
		{"one pause", judgePauses, chatWith(3*time.Second, [2]float64{0, 5}), false},
		{"two pauses", judgePauses, chatWith(3*time.Second, [2]float64{0, 2}, [2]float64{24, 25}), true},
		{"served again, but slowly", judgeService, chatWith(2*time.Second, [2]float64{0, 28}), false},
		{"served again in time", judgeService, chatWith(10*time.Second, [2]float64{0, 20}), false},
		{"served again too late", judgeService, chatWith(10*time.Second, [2]float64{0, 22}), true},
		{"served only for a while", judgeService, chatWith(4*time.Second, [2]float64{0, 5}, [2]float64{24, 28}), true},
		{"nothing is served", judgeService, nil, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			err := test.judge(test.deliveries, 0)
			if broken := err != nil; broken != test.wantBroken {
				t.Errorf("got %v, want broken: %t", err, test.wantBroken)
			}
		})
	}
}

func TestSearchJudgesGreenStatus(t *testing.T) {
	lateChat := chatWith(2*time.Second, [2]float64{0, 11}) // overdue from second 2 to 12
	for _, test := range []struct {
		name       string
		samples    []statusSample
		deliveries []delivery
		readers    int
		want       time.Duration
	}{
		{"nobody suffers", statusWith(0), chatWith(0), 4, 0},
		{"a quarter suffers", statusWith(0), lateChat, 4, 10 * time.Second},
		{"fewer suffer", statusWith(0), lateChat, 5, 0},
		{"a symptom is listed", statusWith(28, ""), lateChat, 4, 0},
		{"the problem ends too early", statusWith(4, "core node c1"), lateChat, 4, 7 * time.Second},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := timeFalselyGreen(test.samples, test.deliveries, test.readers); got != test.want {
				t.Errorf("falsely green for %v, want %v", got, test.want)
			}
		})
	}
}

func TestSearchJudgesBlame(t *testing.T) {
	for _, test := range []struct {
		name      string
		samples   []statusSample
		wantWrong time.Duration
		wantNamed bool
	}{
		{"only a symptom", statusWith(20, ""), 0, false},
		{"the victim", statusWith(20, "core node c1"), 0, true},
		{"the victim, only at first", statusWith(5, "core node c1"), 0, false},
		{"the replaced victim and another node", statusWith(20, "core node c2", "core node c1.2"), 0, true},
		{"healthy nodes", statusWith(20, "", "core node c2", "core node c3"), 20 * time.Second, false},
		{"a healthy edge", statusWith(3, "edge e1"), 3 * time.Second, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := timeBlamingHealthy(test.samples, []string{"c1"}); got != test.wantWrong {
				t.Errorf("blamed healthy processes for %v, want %v", got, test.wantWrong)
			}
			if got := namesVictim(test.samples, "c1", 0); got != test.wantNamed {
				t.Errorf("named the victim: %t, want %t", got, test.wantNamed)
			}
		})
	}
}

// residentsWith returns the acknowledgements of users who publish once a second around a round that begins at 0. Those
// messages that the first few send within a span, which is in seconds, are acknowledged at its end.
func residentsWith(failing int, span [2]int) (acks []delivery) {
	from := time.Duration(span[0]) * time.Second
	until := time.Duration(span[1]) * time.Second
	for user := range residentRooms {
		for sent := -greyBaseline; sent < greyRound; sent += time.Second {
			ack := delivery{reader: fmt.Sprint("user-", user), sent: sent, arrived: sent + 200*time.Millisecond}
			if user < failing && from <= sent && sent < until {
				ack.arrived = until
			}
			acks = append(acks, ack)
		}
	}
	return acks
}

// regionIn returns a sample for each second of a round that begins at 0. Up to a certain second, they give eu a state, or do
// not list it if that is empty. After that, eu is unknown.
func regionIn(state string, lastSecond float64) (samples []statusSample) {
	for at := time.Duration(0); at <= greyRound; at += time.Second {
		service := []experience.RegionService{{Region: "eu", Figures: experience.Figures{State: state}}}
		switch {
		case at.Seconds() > lastSecond:
			service[0].State = experience.Unknown
		case state == "":
			service = nil
		}
		samples = append(samples, sampleOf(problem.Summary{Service: service}, at))
	}
	return samples
}

func TestSearchJudgesRegionStatus(t *testing.T) {
	served := regionSeen{acks: residentsWith(0, [2]int{})}
	failing := regionSeen{acks: residentsWith(5, [2]int{0, 30})}
	fewFailing := regionSeen{acks: residentsWith(4, [2]int{0, 30})}
	recovered := regionSeen{acks: residentsWith(8, [2]int{0, 5})}
	lateChat := regionSeen{acks: served.acks, deliveries: chatWith(3*time.Second, [2]float64{0, 28})}

	// Each user has lost one message, and the later ones were acknowledged.
	oneLost := regionSeen{acks: slices.Clone(served.acks)}
	for i, ack := range oneLost.acks {
		if ack.sent == 0 {
			oneLost.acks[i].arrived = never
		}
	}

	for _, test := range []struct {
		name       string
		region     regionSeen
		samples    []statusSample
		wantBroken bool
	}{
		{"served and good", served, regionIn(experience.Good, 28), false},
		{"served, but degraded", served, regionIn(experience.Degraded, 28), true},
		{"served, but missing", served, regionIn("", 28), true},
		{"failing and degraded", failing, regionIn(experience.Degraded, 28), false},
		{"failing, but good", failing, regionIn(experience.Good, 15), true},
		{"failing, but idle", failing, regionIn(experience.Idle, 28), true},
		{"failing, and good only at first", failing, regionIn(experience.Good, 14), false},
		{"cut off and missing", failing, regionIn("", 28), false},
		{"healthy, but missing for a moment", regionSeen{healthy: true, acks: failing.acks}, regionIn("", 0), true},
		{"a few are failing, and it is good", fewFailing, regionIn(experience.Good, 28), false},
		{"all have succeeded since, and it is good", oneLost, regionIn(experience.Good, 28), false},
		{"recovered, and degraded for a while", recovered, regionIn(experience.Degraded, 25), false},
		{"recovered, but still degraded", recovered, regionIn(experience.Degraded, 26), true},
		{"late and degraded", lateChat, regionIn(experience.Degraded, 28), false},
	} {
		t.Run(test.name, func(t *testing.T) {
			test.region.name = "eu"
			err := judgeRegionStatus(test.samples, test.region, 0)
			if broken := err != nil; broken != test.wantBroken {
				t.Errorf("got %v, want broken: %t", err, test.wantBroken)
			}
		})
	}
}

func TestSearchDrawsEveryGreyFault(t *testing.T) {
	var drawn []string
	for seed := range uint64(6 * len(greyFaults)) {
		for _, round := range greySchedule(seed) {
			drawn = append(drawn, round.faults[0].name)
		}
	}

	for _, grey := range greyFaults {
		if !slices.Contains(drawn, grey.name) {
			t.Errorf("drew %v, want %s among them", drawn, grey.name)
		}
	}
}
