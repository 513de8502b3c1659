package drill

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/fleet/bench/soak"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A record collects what core will keep of a drill.
type record struct {
	id           uint64    // assigned by core; 0 if the cluster's level is too low to store drills
	outageStart  time.Time // the times of steps are reported relative to this
	steps        []step
	inconclusive bool // nothing went wrong, but the outage affected no client
}

type step struct {
	at   time.Time
	text string
}

// begin notes that core has accepted the drill. The outage starts rpc.DrillLead later, when all processes know of it.
func (r *record) begin(id uint64, accepted time.Time) {
	r.id = id
	r.outageStart = accepted.Add(rpc.DrillLead)
}

func (r *record) note(at time.Time, text string) { r.steps = append(r.steps, step{at, text}) }

// result describes a drill that has ended with outcome, which is nil or ErrMissed.
func (d *drill) result(account *soak.Report, outcome error) *rpc.DrillReport {
	r := &rpc.DrillReport{Id: d.record.id, TestClients: true, Verdict: service.VerdictPassed, Findings: []string{
		fmt.Sprintf("%d messages sent, %d acknowledged, %d delivered; %d guarantees violated, %d errors", account.Sent, account.Acknowledged, account.Delivered, len(account.Broken), len(account.Errors)),
		fmt.Sprintf("publishers waited up to %s and viewers up to %s; the objective is %s", seconds(account.Max), seconds(account.ViewerSilence), human.Duration(d.Recovery)),
	}}
	if outcome != nil {
		r.Verdict = service.VerdictFailed
		if d.record.inconclusive {
			r.Verdict = service.VerdictInconclusive
		}
		r.Findings = append(r.Findings, strings.Split(outcome.Error(), "\n")...)
	}

	var silences []string
	for i, region := range account.Regions {
		silences = append(silences, d.regions[i]+" "+seconds(region.ViewerSilence))
	}
	r.Findings = append(r.Findings, "longest silence of a viewer: "+strings.Join(silences, ", "))

	for _, s := range d.record.steps {
		r.Events = append(r.Events, &rpc.DrillEvent{AtMs: s.at.Sub(d.record.outageStart).Milliseconds(), Text: s.text})
	}
	return r
}

// store sends the result to core. If that fails, the exit code is still that of the drill.
func (d *drill) store(ctx context.Context, account *soak.Report, outcome error) {
	var err error
	switch {
	case d.record.id == 0:
		err = errors.New(rpc.FeatureDrillRecords.Refusal().Message)
	case outcome != nil && !errors.Is(outcome, ErrMissed):
		err = outcome
	default:
		ctx, cancel := context.WithTimeout(ctx, d.Timeout)
		defer cancel()
		err = service.ReportDrill(ctx, d.rpc, d.result(account, outcome))
	}

	if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.call.Warnf("the result is not kept for the console: %s", rpc.Explain(err, d.Server))
	}
}
