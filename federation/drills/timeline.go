package drills

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barrage-im/barrage/federation/cluster"
	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A timeline collects the changes of the cluster during one drill. It has no clock and does no I/O.
type timeline struct {
	drill  *rpc.Drill
	before *region.View
	events []*rpc.DrillEvent

	lastText       map[string]string // the newest text about each subject
	clientsNotedAt time.Time         // when the numbers of clients were last noted
}

func newTimeline(d *rpc.Drill, before *region.View) *timeline {
	return &timeline{drill: d, before: before, lastText: map[string]string{}}
}

func (t *timeline) length() time.Duration {
	return time.Duration(t.drill.GetForMs()) * time.Millisecond
}

// end returns when the outage ends. A drill's DayMs is its start in Unix milliseconds.
func (t *timeline) end() time.Time { return time.UnixMilli(t.drill.GetDayMs()).Add(t.length()) }

// note adds an event if the text about a subject has changed, and reports whether it has. The first text about a
// subject is compared with initialText, which describes the state before the drill.
func (t *timeline) note(now time.Time, subject, initialText, text string) bool {
	if text == cmp.Or(t.lastText[subject], initialText) {
		return false
	}
	t.lastText[subject] = text
	t.events = append(t.events, &rpc.DrillEvent{AtMs: now.UnixMilli() - t.drill.GetDayMs(), Text: text})
	return true
}

// observe notes what has changed. It returns the report when there is a verdict.
func (t *timeline) observe(s cluster.Status, live *region.Activity, now time.Time) *rpc.DrillReport {
	if d := s.State.GetDrill(); d.GetId() == t.drill.GetId() {
		t.drill = d // it may have been ended early
	}

	overdue := now.Sub(t.end()) > service.DrillReturnTimeout
	if s.Err != nil || live == nil || live.Stale {
		if overdue {
			return t.report(service.VerdictUnknown, "the federation process could not read the cluster's status after the outage")
		}
		return nil
	}

	for _, r := range live.Regions {
		prefix := "region " + r.Name + " is "
		t.note(now, prefix, prefix+region.Healthy, prefix+r.Health)
	}
	t.note(now, "leaders", leaders(t.before), leaders(s.View))

	// The numbers of clients change all the time, so a drill gets about five samples.
	sampleDue := now.Before(t.end()) && now.Sub(t.clientsNotedAt) >= t.length()/5
	if sampleDue {
		changed := t.note(now, "clients", "", clients(live))
		if changed {
			t.clientsNotedAt = now
		}
	}

	// A verdict needs a status from after the outage.
	if s.Response.GetDrillLeftMs() > 0 || s.At.Before(t.end()) {
		return nil
	}
	switch missing := t.missing(s.View, live, now); {
	case len(missing) == 0:
		t.note(now, "verdict", "", "the cluster is complete again")
		return t.report(service.VerdictRecovered,
			"the core nodes, the shard leaders and edges in every region were back within "+human.Duration(now.Sub(t.end()).Truncate(time.Second)+time.Second)+" after the outage")
	case overdue:
		return t.report(service.VerdictNotRecovered, missing...)
	}
	return nil
}

// missing lists what worked before the drill, and does not work now.
func (t *timeline) missing(view *region.View, live *region.Activity, now time.Time) (list []string) {
	anyEdgeReports := func(match func(region.EdgeActivity) bool) bool {
		return slices.ContainsFunc(live.Edges, func(e region.EdgeActivity) bool {
			return match(e) && int64(e.AgeMS) <= now.Sub(t.end()).Milliseconds() // not a report from before the outage
		})
	}

	for _, old := range t.before.Regions {
		current := cmp.Or(view.Region(old.Name), &region.Region{})
		for _, n := range old.Nodes {
			isBack := slices.ContainsFunc(current.Nodes, func(after region.Node) bool {
				hasNewProblem := after.Problem != "" && n.Problem == ""
				return after.ID == n.ID && after.Reachable && !hasNewProblem
			})
			if n.Reachable && !isBack {
				list = append(list, "core node "+n.ID+" did not return to service")
			}
		}

		// One edge is enough, because an autoscaler may have removed others during the drill.
		if len(old.Edges) > 0 && !anyEdgeReports(func(e region.EdgeActivity) bool { return e.Region == old.Name }) {
			list = append(list, "no edge of region "+old.Name+" returned")
		}
	}

	if t.drill.GetPart() == rpc.PartEdge && !anyEdgeReports(func(e region.EdgeActivity) bool { return e.Name == t.drill.GetName() }) {
		list = append(list, "edge "+t.drill.GetName()+" did not return")
	}
	if n := leaderless(view); n > leaderless(t.before) {
		list = append(list, human.Count(n, "shard has", "shards have")+" no leader")
	}
	return list
}

func (t *timeline) report(verdict string, findings ...string) *rpc.DrillReport {
	return &rpc.DrillReport{Id: t.drill.GetId(), Verdict: verdict, Findings: findings, Events: t.events}
}

func leaderless(v *region.View) (n int) {
	for _, s := range v.Shards {
		if s.Leader == "" {
			n++
		}
	}
	return n
}

func leaders(v *region.View) string {
	var parts []string
	for _, r := range v.Regions {
		parts = append(parts, fmt.Sprintf("%s %d", r.Name, r.Leads))
	}
	if n := leaderless(v); n > 0 {
		parts = append(parts, fmt.Sprintf("missing %d", n))
	}
	return "shard leaders: " + strings.Join(parts, ", ")
}

func clients(live *region.Activity) string {
	var parts []string
	for _, r := range live.Regions {
		n := "unknown"
		if r.Clients != nil {
			n = fmt.Sprint(*r.Clients)
		}
		parts = append(parts, r.Name+" "+n)
	}
	return "clients: " + strings.Join(parts, ", ")
}
