package watch

import (
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/cluster/survey"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A Rule is the counterpart of an alert for one process. It looks at the last minute only, so a problem appears and
// disappears sooner than its alert.
type Rule struct {
	Kind    problem.Kind
	Metrics []string // the rule applies only if the first one exists

	by         string                // a label; the rule is evaluated for each of its values, which replaces %s in cause
	except     []string              // values of that label to which the rule does not apply
	pendingFor time.Duration         // how long the condition must be true before the problem is reported, like an alert's "for"
	isAge      bool                  // the first metric is the age of the cause in seconds. A time since a last success is not: the failure may have come much later
	keep       time.Duration         // how long the problem is still reported afterwards; set for rare events
	cause      string                // the text of the problem
	when       func(m []series) bool // the condition; m[i] is the series of Metrics[i]
}

// matches returns the values of the label r.by for which the condition is true, with the cause's age if the metric has it.
func (r Rule) matches(w window) map[string]time.Duration {
	first := series{window: w, name: r.Metrics[0]}
	var groups []string
	for _, m := range first.metricsIn(first.newest()) {
		if group := labelValue(m, r.by); !slices.Contains(r.except, group) {
			groups = append(groups, group)
		}
	}

	ageOf := map[string]time.Duration{}
	slices.Sort(groups)
	for _, group := range slices.Compact(groups) {
		var all []series
		for _, name := range r.Metrics {
			all = append(all, series{window: w, name: name}.where(r.by, group))
		}
		if !r.when(all) {
			continue
		}

		var age time.Duration
		if r.isAge {
			age = time.Duration(all[0].peak() * float64(time.Second))
		}
		ageOf[group] = age
	}
	return ageOf
}

// problemIn returns the problem for a value of the label r.by.
func (r Rule) problemIn(group string) *rpc.Problem {
	if r.by == "" {
		return r.Kind.Because("%s", r.cause)
	}

	if r.by == "shard" && group == "0" {
		group = survey.ShardName(0)
	}
	return r.Kind.About(r.by+" "+group, r.cause, group)
}

func exceeds(limit float64) func([]series) bool {
	return func(m []series) bool { return m[0].value() > limit }
}

func increases(label, value string) func([]series) bool {
	return func(m []series) bool { return m[0].where(label, value).increase() > 0 }
}

// sustained is longer than a single burst stays in the window, such as the errors during an election.
const sustained = WindowLength + 30*time.Second

// Rules has the conditions that a process finds in its metrics. It must not be changed.
var Rules = []Rule{
	{
		Kind: problem.BackupTooOld, Metrics: []string{"barrage_core_backup_max_age_seconds", "barrage_core_backup_last_timestamp_seconds"}, by: "content",
		pendingFor: sustained, // a server that has just started is still taking the backup that is due
		cause:      "the last good backup (content: %s) is older than its configured maximum age, or there is none",
		when:       func(m []series) bool { return float64(m[0].newest().at.Unix())-m[1].value() > m[0].value() },
	},
	{
		Kind: problem.DiskNearlyFull, Metrics: []string{"barrage_replica_disk_free_bytes", "barrage_replica_disk_total_bytes"}, pendingFor: sustained,
		cause: "less than 20% and less than 8 GiB of its disk is free",
		when:  func(m []series) bool { return m[0].value() < min(0.2*m[1].value(), 8<<30) },
	},
	{
		Kind: problem.MemoryNearlyFull, Metrics: []string{"barrage_core_memory_used_bytes", "barrage_core_memory_budget_bytes"},
		cause: "it uses more than 70% of its memory budget, and rejects new rooms from 85% on",
		when:  func(m []series) bool { return m[1].value() > 0 && min(m[0].value(), m[0].mean()) > 0.7*m[1].value() },
	},
	{
		Kind: problem.PlacementBlocked, Metrics: []string{"barrage_core_placement_blocked"}, by: "placement", pendingFor: sustained,
		cause: "the next step of placement %s needs an operator",
		when:  exceeds(0),
	},
	{
		Kind: problem.ReplicaBehind, Metrics: []string{"barrage_replica_log_overruns_total"}, by: "shard", keep: 30 * time.Minute,
		cause: "it had to delete entries of shard %s that a follower still needs",
		when:  func(m []series) bool { return m[0].increase() > 0 },
	},
	{
		Kind: problem.ShardNearlyFull, Metrics: []string{"barrage_replica_rooms"}, by: "shard",
		cause: "shard %s has more than 800,000 rooms, and will soon refuse new ones",
		when:  exceeds(800_000),
	},
	{
		Kind: problem.ShardNearlyFull, Metrics: []string{"barrage_replica_apply_seconds"}, by: "shard", pendingFor: 10 * time.Minute,
		except: []string{"0"}, // the remedy is a split, and the control shard cannot be split
		cause:  "shard %s is busy more than 70%% of the time",
		when:   func(m []series) bool { return m[0].increase() > 0.7*WindowLength.Seconds() },
	},
	{
		Kind: problem.EdgeWithoutCore, Metrics: []string{"barrage_edge_core_useless"}, pendingFor: sustained,
		cause: "its core node cannot serve some of its rooms",
		when:  func(m []series) bool { return m[0].mean() > 0.25 },
	},
	{
		Kind: problem.EdgesAtMaximum, Metrics: []string{"barrage_edge_closed_total"},
		cause: "it is full, and refuses clients",
		when:  increases("reason", "edge_full"),
	},
	{
		Kind: problem.EdgeOverloaded, Metrics: []string{"barrage_edge_overloaded"}, pendingFor: 30 * time.Second,
		cause: "it is short of CPU time or memory, and sheds work",
		when:  func(m []series) bool { return m[0].mean() > 0.5 },
	},
	{
		Kind: problem.SlowConsumers, Metrics: []string{"barrage_edge_closed_total", "barrage_edge_connections"}, pendingFor: sustained,
		cause: "it disconnects many clients because they read too slowly",
		when:  func(m []series) bool { return m[0].where("reason", "slow_consumer").increase() > 1+0.001*m[1].value() },
	},
	{
		Kind: problem.HookNotAnswering, Metrics: []string{"barrage_filter_hook_open"},
		cause: "the moderation hook does not respond",
		when:  exceeds(0),
	},
	{
		Kind: problem.AdmissionNotAnswering, Metrics: []string{"barrage_admission_open"},
		cause: "the application's admission check does not respond",
		when:  exceeds(0),
	},
	{
		Kind: problem.WebhookBehind, Metrics: []string{"barrage_webhook_behind_seconds"}, by: "webhook", isAge: true,
		cause: "webhook %s " + problem.WebhookBacklog,
		when:  func(m []series) bool { return m[0].peak() > problem.MaxWebhookDelay.Seconds() },
	},
	{
		Kind: problem.PredictorBlind, Metrics: []string{"barrage_predictor_fresh_ratio"}, pendingFor: 5 * time.Minute,
		cause: "it has no current measurement of the load",
		when:  func(m []series) bool { return m[0].value() < 1 },
	},
	{
		Kind: problem.PredictorLoadCut, Metrics: []string{"barrage_predictor_cut_load", "barrage_predictor_published_load"}, pendingFor: sustained,
		cause: "the expected load is above plan.max",
		when:  func(m []series) bool { return m[0].value() > 0 && m[1].value() > 0 },
	},
	{
		Kind: problem.PredictorPartialLoad, Metrics: []string{"barrage_predictor_errors_total"}, pendingFor: 5 * time.Minute,
		cause: "it cannot measure a part of the load",
		when:  func(m []series) bool { return m[0].where("kind", "partial", "cpu").increase() > 3 },
	},
	{
		Kind: problem.PredictorCannotScale, Metrics: []string{"barrage_predictor_errors_total"},
		pendingFor: sustained, // requests fail while Kubernetes is still applying its autoscaler or its role
		cause:      "it could not add the planned edges",
		when:       increases("kind", "scale"),
	},
	{
		Kind: problem.PredictorHistoryNotSaved, Metrics: []string{"barrage_predictor_errors_total"}, keep: 10 * time.Minute,
		cause: "it could not save its history",
		when:  increases("kind", "state"),
	},
	{
		Kind: problem.PredictorEventsOld, Metrics: []string{"barrage_predictor_events_age_seconds"},
		pendingFor: sustained, // the age is infinite until the first reading
		cause:      "it has not read the announced events for 5 minutes",
		when:       exceeds(300),
	},
}
