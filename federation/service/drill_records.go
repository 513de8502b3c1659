package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/barrage-im/barrage/protocol/peer/outage"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// The verdicts of a drill.
const (
	VerdictPending = "pending"
	VerdictUnknown = "unknown"
	VerdictAborted = outage.VerdictAborted

	// With test clients.
	VerdictPassed       = "passed"
	VerdictFailed       = "failed"
	VerdictInconclusive = "inconclusive"

	// From the cluster's status alone.
	VerdictRecovered    = "recovered"
	VerdictNotRecovered = "not_recovered"
)

// Verdicts are all verdicts.
var Verdicts = []string{VerdictPending, VerdictUnknown, VerdictPassed, VerdictFailed, VerdictInconclusive, VerdictRecovered, VerdictNotRecovered, VerdictAborted}

// DrillReturnTimeout is how long a cluster may take to be complete again after an outage.
const DrillReturnTimeout = time.Minute

// Limits that keep a report below rpc.MaxDrillReport.
const (
	maxDrillEvents   = 40
	maxDrillFindings = 16
	maxDrillText     = 250 // bytes
)

// A DrillRecord is a past or running drill.
type DrillRecord struct {
	ID          uint64       `json:"id"`
	Drill       Drill        `json:"drill"`
	Began       time.Time    `json:"began"`
	Verdict     string       `json:"verdict" enum:"drill_verdict" doc:"passed, failed or inconclusive: by test clients; recovered or not_recovered: by the cluster's status, which says nothing about messages; aborted: it was ended early, and the findings say why; pending; unknown: nothing has reported"`
	TestClients bool         `json:"test_clients" doc:"they have checked every message, and measured the waits"`
	Findings    []string     `json:"findings" doc:"what the verdict is based on, for people"`
	Timeline    []DrillEvent `json:"timeline"`
}

// A DrillEvent is an entry of a drill's timeline.
type DrillEvent struct {
	AtMS int64  `json:"at_ms" signed:"yes" doc:"since the outage began, and negative before it; a change of the status is seen a few seconds late"`
	Text string `json:"text"`
}

// ListDrills returns the drills that core keeps, the newest first.
func ListDrills(ctx context.Context, core rpc.OperatorClient, now time.Time) ([]DrillRecord, error) {
	res, err := core.GetDrills(ctx, &rpc.StatusRequest{})
	if err != nil && status.Code(err) != codes.Unimplemented { // a cluster with an older node keeps none
		return nil, err
	}
	list := []DrillRecord{}
	for _, stored := range slices.Backward(res.GetRecords()) {
		list = append(list, ofDrillRecord(stored, now))
	}
	return list, nil
}

// ofDrillRecord merges the reports about a drill into one record. Without any report, the verdict is pending at first,
// and becomes unknown once a report is overdue.
func ofDrillRecord(stored *rpc.DrillRecord, now time.Time) DrillRecord {
	d := stored.GetDrill()
	r := DrillRecord{
		ID: d.GetId(), Drill: OfDrill(d), Began: time.UnixMilli(d.GetDayMs()).UTC(), Verdict: VerdictPending,
		Findings: []string{}, Timeline: []DrillEvent{{0, "the outage begins"}},
	}

	sinceEnd := now.Sub(r.Began) - time.Duration(d.GetForMs())*time.Millisecond
	isAbort := func(report *rpc.DrillReport) bool { return report.GetVerdict() == VerdictAborted }
	if sinceEnd >= 0 && !slices.ContainsFunc(stored.GetReports(), isAbort) {
		r.Timeline = append(r.Timeline, DrillEvent{int64(d.GetForMs()), "the outage ends"})
	}
	if sinceEnd > 2*DrillReturnTimeout {
		r.Verdict = VerdictUnknown
	}

	// A later verdict in this list overrides an earlier one, so good news never hides bad news.
	precedence := []string{VerdictRecovered, VerdictPassed, VerdictInconclusive, VerdictNotRecovered, VerdictFailed, VerdictAborted}
	for _, report := range stored.GetReports() {
		if slices.Index(precedence, report.GetVerdict()) >= slices.Index(precedence, r.Verdict) {
			r.Verdict = report.GetVerdict()
		}
		if report.GetTestClients() {
			r.TestClients = true
			r.Findings = slices.Insert(r.Findings, 0, report.GetFindings()...)
		} else {
			r.Findings = append(r.Findings, report.GetFindings()...)
		}
		for _, e := range report.GetEvents() {
			r.Timeline = append(r.Timeline, DrillEvent{e.GetAtMs(), e.GetText()})
		}
	}

	slices.SortStableFunc(r.Timeline, func(a, b DrillEvent) int { return cmp.Compare(a.AtMS, b.AtMS) })
	return r
}

// ReportDrill stores what a process has measured. It shortens a long report, and may be repeated.
func ReportDrill(ctx context.Context, core rpc.OperatorClient, r *rpc.DrillReport) error {
	short := &rpc.DrillReport{Id: r.GetId(), TestClients: r.GetTestClients(), Verdict: r.GetVerdict()}
	for i, text := range r.GetFindings() {
		if i == maxDrillFindings {
			short.Findings = append(short.Findings, fmt.Sprintf("and %d more", len(r.GetFindings())-i))
			break
		}
		short.Findings = append(short.Findings, shortenDrillText(text))
	}

	for i, e := range r.GetEvents() {
		if i == maxDrillEvents {
			short.Events = append(short.Events, &rpc.DrillEvent{AtMs: e.GetAtMs(), Text: fmt.Sprintf("and %d more", len(r.GetEvents())-i)})
			break
		}
		short.Events = append(short.Events, &rpc.DrillEvent{AtMs: e.GetAtMs(), Text: shortenDrillText(e.GetText())})
	}

	return callError(core.ReportDrill(ctx, short))
}

func shortenDrillText(text string) string {
	if len(text) > maxDrillText {
		text = text[:maxDrillText] + "…"
	}
	return strings.ToValidUTF8(text, "")
}
