package e2e

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A roundRecord keeps a round for the judges. They run at the end, when all of its messages have arrived.
type roundRecord struct {
	round   faultRound
	began   time.Duration
	victim  string
	faulty  []string
	samples []statusSample
}

// now returns the present moment, as the judges count it.
func (s *search) now() time.Duration { return s.stalls.awake(s.load.Begin, time.Now()) }

// markFaulty lets the status blame processes for the rest of the run, because the effects of a fault outlast its round.
func (s *search) markFaulty(processes ...*rig.Process) {
	for _, p := range processes {
		s.faulty = append(s.faulty, p.Name)
	}
}

// recordRound reads the status once a second, until stop. It never asks the victim: an isolated node cannot tell on
// which side the fault is.
func (s *search) recordRound(t *testing.T, round faultRound, victim, bystander *rig.Process, healthy *roster) (stop func()) {
	observers := slices.DeleteFunc(slices.Clone(s.Cores), func(p *rig.Process) bool { return p == victim || p == bystander })
	observers = append(observers, bystander) // a story may stop the others

	record := roundRecord{round: round, began: s.now(), victim: victim.Name}
	stopSampling := repeatEvery(t.Context(), time.Second, func(ctx context.Context) {
		for _, observer := range observers {
			status, err := s.statusAt(ctx, s.Addresses[slices.Index(s.Cores, observer)])
			if err != nil {
				continue
			}

			healthy.observe(status.GetState())
			s.dropFirstEdges(status.GetState())
			sample := sampleOf(problem.Summarize(status, time.Now()), s.now())
			record.samples = append(record.samples, sample)
			t.Logf("status at %s after %.1f s: %q", observer.Name, (sample.at - record.began).Seconds(), sample.problems)
			return
		}
	})
	t.Cleanup(stopSampling) // a round may end the test

	return func() {
		stopSampling()
		record.faulty = slices.Clone(s.faulty)
		s.records = append(s.records, record)
	}
}

// dropFirstEdges removes the edges that the setup has killed. Until their leases end, they would keep the status from
// being green, and would look like healthy edges that get the blame.
func (s *search) dropFirstEdges(state *rpc.ControlState) {
	if state == nil {
		return
	}
	for _, first := range s.firstEdges {
		state.Edges = slices.DeleteFunc(state.Edges, func(edge *rpc.Edge) bool { return edge.GetIncarnation() == first.GetIncarnation() })
	}
}

// strangerWarning matches the warning of a node that has refused a process of another cluster. It blames that process.
var strangerWarning = regexp.MustCompile(`another cluster: (core \S+) belongs to`)

// sampleOf reads sources such as "edge e1", "core node c1" and, for a node that was replaced, "core node c1.2".
func sampleOf(summary problem.Summary, at time.Duration) statusSample {
	sample := statusSample{at: at}
	for _, item := range summary.Problems {
		sample.problems = append(sample.problems, item.String())

		source := item.Source
		if match := strangerWarning.FindStringSubmatch(item.String()); match != nil {
			source = match[1]
		}
		if words := strings.Fields(source); len(words) > 0 {
			name, _, _ := strings.Cut(words[len(words)-1], ".")
			sample.blamed = append(sample.blamed, name)
		}
	}
	return sample
}

// checkExperience judges the status in all rounds, and the age of messages in the grey ones.
func (s *search) checkExperience(t *testing.T, events []history.Event) {
	t.Helper()
	deliveries := s.deliveriesOf(events)
	for _, record := range s.records {
		green := timeFalselyGreen(record.samples, deliveries, len(s.load.Members))
		blaming := timeBlamingHealthy(record.samples, record.faulty)
		t.Logf("%v: the status was falsely green for %.1f s, and blamed only healthy processes for %.1f s", record.round, green.Seconds(), blaming.Seconds())

		if green > statusGrace {
			t.Errorf("BROKEN green: %v: for %.1f s, chat was late and the status listed no problem", record.round, green.Seconds())
		}
		if blaming > statusGrace {
			t.Errorf("BROKEN blame: %v: for %.1f s, the status blamed only other processes than %v", record.round, blaming.Seconds(), record.faulty)
		}
		if record.round.isGrey() {
			checkGreyRound(t, record, deliveries)
		}
	}
}

func checkGreyRound(t *testing.T, record roundRecord, deliveries []delivery) {
	t.Helper()
	grey := record.round.faults[0]
	normal, recovered := agesAround(deliveries, record.began)
	t.Logf("%s: age of messages: p90 of %v before the fault, and %v at its end", grey.name, normal, recovered)

	// This tells a slow recovery from a single spike.
	oldest := make([]int64, (greyBaseline+greyRound)/time.Second)
	for _, d := range deliveries {
		if offset := d.sent - record.began + greyBaseline; offset >= 0 && offset < greyBaseline+greyRound {
			second := offset / time.Second
			oldest[second] = max(oldest[second], d.age().Milliseconds())
		}
	}
	t.Logf("highest age in ms for each second, from %v before the fault: %v", greyBaseline, oldest)

	if err := grey.judge(deliveries, record.began); err != nil {
		t.Errorf("BROKEN age: %s: %v", grey.name, err)
	}
	if !namesVictim(record.samples, record.victim, record.began) {
		t.Errorf("BROKEN status: %s: in the second half of the round, the status did not name %s", grey.name, record.victim)
	}
}

// deliveriesOf leaves out messages that never arrived. Those break the rule "history" or "service".
func (s *search) deliveriesOf(events []history.Event) (deliveries []delivery) {
	sentAt := map[string]time.Duration{}
	for _, event := range events {
		at := s.stalls.awake(s.load.Begin, s.load.Begin.Add(time.Duration(event.At)))
		sent, wasSent := sentAt[event.ID]

		switch {
		case event.Kind == history.Send && !wasSent:
			sentAt[event.ID] = at
		case event.Kind == history.Deliver && wasSent:
			deliveries = append(deliveries, delivery{reader: event.Client, sent: sent, arrived: at})
		}
	}
	return deliveries
}
