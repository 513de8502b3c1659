package controller

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// ReportAnnotation is where the leading controller keeps its Report. It writes its Lease anyway, so this needs no
// further right, and works while Git does not.
const ReportAnnotation = "barrage.im/report"

const (
	// maxReportText limits a text in a report, in characters.
	maxReportText = 2000
	// leaseDoubt is the age from which a Lease has no holder. It is generous, because another clock has written it.
	leaseDoubt = 2 * time.Minute
)

// A Report is what the controller says about its work.
type Report struct {
	Leader  string `json:"leader,omitempty"`  // the pod; empty: no controller is leading
	Problem string `json:"problem,omitempty"` // why it cannot go on, such as a refused push
	Waits   string `json:"waits,omitempty"`   // what its rollout waits for
	Stuck   bool   `json:"stuck,omitempty"`

	Source      string            `json:"source,omitempty"`      // the newest commit of the source branch; empty: it cannot reach Git
	Reachable   []string          `json:"reachable,omitempty"`   // the clusters that it can read
	Unreachable map[string]string `json:"unreachable,omitempty"` // the others, with the reason
}

// report describes a state.
func (s State) report() Report {
	r := Report{Waits: reportText(s.Waits), Stuck: s.Stuck, Source: s.Source, Unreachable: map[string]string{}}
	if s.Problem != nil {
		r.Problem = reportText(s.Problem.Error())
	}
	if errors.Is(s.Problem, gitrepo.ErrUnreachable) {
		r.Source = ""
	}

	for _, row := range s.Clusters {
		if row.Known {
			r.Reachable = append(r.Reachable, row.Cluster)
		} else {
			r.Unreachable[row.Cluster] = reportText(row.Why)
		}
	}
	return r
}

// reportText shortens a text, and removes what a terminal would interpret. Parts of it come from the Git server.
func reportText(text string) string {
	printable := []rune(strings.Map(func(r rune) rune {
		if r != '\n' && unicode.IsControl(r) {
			return ' '
		}
		return r
	}, strings.TrimSpace(text)))

	if len(printable) > maxReportText {
		return string(printable[:maxReportText]) + "…"
	}
	return string(printable)
}

// Report returns the value of ReportAnnotation for a process with a name. It is empty until the leader has taken a step.
func (l *LeaderMetrics) Report(leader string) string {
	m := l.current.Load()
	if m == nil {
		return ""
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.Source == "" {
		return ""
	}

	report := m.report()
	report.Leader = leader
	text, _ := json.Marshal(report) // it has only strings and a bool
	return string(text)
}

// ReadReport returns the report of a fleet's controller. The user needs the verb get for the Lease.
func ReadReport(ctx context.Context, f *spec.Fleet, kubeconfig string) (*Report, error) {
	if f.Controller.Cluster == "" {
		return nil, errors.New("the fleet has no controller; set controller.cluster")
	}
	cluster, err := OpenCluster(f, kubeconfig, f.Controller.Cluster)
	if err != nil {
		return nil, err
	}
	lease, err := cluster.ControllerLease(ctx)
	if err != nil {
		return nil, err
	}

	if lease.Holder == "" || time.Since(lease.Renewed) > leaseDoubt {
		problem := "no controller is leading"
		if why := cluster.ControllerTrouble(ctx); why != "" {
			problem += ": " + reportText(why)
		}
		return &Report{Problem: problem}, nil
	}

	// A leader of an older release leaves its predecessor's report in place.
	report := &Report{}
	if json.Unmarshal([]byte(lease.Annotations[ReportAnnotation]), report) != nil || report.Leader != lease.Holder {
		return &Report{Leader: lease.Holder, Problem: "it has not reported, because it has just started or is too old to; see its log"}, nil
	}
	return report, nil
}

// Unready says why the controller could not roll out to every cluster of a fleet; empty: it reaches them all, and Git.
func (r *Report) Unready(f *spec.Fleet) string {
	if r.Source == "" {
		return r.Problem
	}

	for _, row := range described(f) {
		if why, unreachable := r.Unreachable[row.Cluster]; unreachable {
			return fmt.Sprintf("the controller cannot read %s: %s", row.Cluster, why)
		}
		if !slices.Contains(r.Reachable, row.Cluster) {
			return strings.TrimSuffix(fmt.Sprintf("the controller has not read %s: %s", row.Cluster, r.Problem), ": ")
		}
	}
	return ""
}
