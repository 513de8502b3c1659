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
	round        faultRound
	began        time.Duration
	victim       string
	victimRegion string // only in a grey round
	faulty       []string
	samples      []statusSample
}

// now returns the present moment, as the judges count it.
func (s *search) now() time.Duration { return s.momentOf(time.Now()) }

func (s *search) momentOf(at time.Time) time.Duration { return s.stalls.awake(s.load.Begin, at) }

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
	if round.isGrey() {
		record.victimRegion = regionFlag(victim)
	}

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
	sample := statusSample{at: at, states: map[string]string{}}
	for _, region := range summary.Service {
		sample.states[region.Region] = region.State
	}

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
	deliveries := s.waitsFor(history.Deliver, s.load, events)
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
		if record.round.isPath() {
			s.checkResidents(t, record)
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

	// A broken path may be one that nothing needs.
	if !grey.isPath() && !namesVictim(record.samples, record.victim, record.began) {
		t.Errorf("BROKEN status: %s: in the second half of the round, the status did not name %s", grey.name, record.victim)
	}
}

// waitsFor returns how long a load's clients waited for each history.Deliver or history.Ack. A message that was not acknowledged
// arrives never. One that was not delivered is left out, because it breaks the rule "history" or "service".
func (s *search) waitsFor(kind history.Kind, load *rig.Load, events []history.Event) (waits []delivery) {
	sent := map[string]delivery{}
	arrived := map[string]bool{}
	for _, event := range events {
		at := s.momentOf(load.Begin.Add(time.Duration(event.At)))
		message, wasSent := sent[event.ID]

		switch {
		case event.Kind == history.Send && !wasSent:
			sent[event.ID] = delivery{sender: event.Client, reader: event.Client, sent: at, arrived: never}
		case event.Kind == kind && wasSent:
			waits = append(waits, delivery{sender: message.sender, reader: event.Client, sent: message.sent, arrived: at})
			arrived[event.ID] = true
		}
	}

	for id, message := range sent {
		if kind == history.Ack && !arrived[id] {
			waits = append(waits, message)
		}
	}
	return waits
}
