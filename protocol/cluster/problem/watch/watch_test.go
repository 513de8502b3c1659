package watch

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"
	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestProblemsFollowMetrics(t *testing.T) {
	m, now := New(prometheus.NewRegistry()), time.Unix(0, 0)
	with := promauto.With(m)
	hook := with.NewGauge(prometheus.GaugeOpts{Name: "barrage_filter_hook_open"})
	closed := with.NewCounterVec(prometheus.CounterOpts{Name: "barrage_edge_closed_total"}, []string{"reason"})
	failures := with.NewCounterVec(prometheus.CounterOpts{Name: "barrage_predictor_errors_total"}, []string{"kind"})
	idle := func() {}
	for _, step := range []struct {
		name    string
		samples int
		each    func()
		want    problem.Kind
	}{
		{"clients leave", 30, closed.WithLabelValues("client").Inc, ""},
		{"hook fails", 1, hook.Inc, problem.HookNotAnswering},
		{"hook recovers", 1, hook.Dec, ""},
		{"a burst of slow consumers", 2, closed.WithLabelValues("slow_consumer").Inc, ""},
		{"lasting slow consumers", 30, closed.WithLabelValues("slow_consumer").Inc, problem.SlowConsumers},
		{"quiet", 13, idle, ""},
		{"a rare failure", 1, failures.WithLabelValues("state").Inc, problem.PredictorHistoryNotSaved},
		{"it is kept", 60, idle, problem.PredictorHistoryNotSaved},
		{"it expires", 80, idle, ""},
	} {
		for range step.samples {
			step.each()
			now = now.Add(problem.ReportEvery)
			m.evaluate(now)
		}
		var got []string
		for _, p := range m.Problems() {
			got = append(got, p.GetKind())
		}
		if strings.Join(got, " ") != string(step.want) {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
}

func TestLongProblemsFitIntoAReport(t *testing.T) {
	long := problem.BackupTooOld.Because("%s", strings.Repeat("語", 1000))
	all := New(prometheus.NewRegistry()).Problems(slices.Repeat([]*rpc.Problem{long}, 100)...)
	if data, err := proto.Marshal(&rpc.ProblemReport{Problems: all}); err != nil || len(data) > 15<<10 {
		t.Errorf("the report has %d bytes, error %v", len(data), err)
	}
}

func TestFirstBackupHasTimeToFinish(t *testing.T) {
	m, start := New(prometheus.NewRegistry()), time.Unix(1e9, 0)
	promauto.With(m).NewGaugeVec(prometheus.GaugeOpts{Name: "barrage_core_backup_max_age_seconds"}, []string{"content"}).WithLabelValues("all").Set(3600)
	m.evaluate(start)
	if got := m.Problems(); len(got) != 0 {
		t.Errorf("at the start: got %v, want no problem", got)
	}
	m.evaluate(start.Add(2 * time.Minute))
	if got := m.Problems(); len(got) != 1 {
		t.Errorf("later: got %v, want the missing backup", got)
	}
}

func TestKeptProblemIsMarkedAsEnded(t *testing.T) {
	m, start := New(prometheus.NewRegistry()), time.Unix(1e9, 0)
	overruns := promauto.With(m).NewCounterVec(prometheus.CounterOpts{Name: "barrage_replica_log_overruns_total"}, []string{"shard"}).WithLabelValues("1")
	m.evaluate(start)
	overruns.Inc()

	for _, step := range []struct {
		after time.Duration
		ended bool
	}{{5 * time.Second, false}, {70 * time.Second, true}} {
		m.evaluate(start.Add(step.after))

		if got := m.Problems(); len(got) != 1 || got[0].GetEnded() != step.ended {
			t.Errorf("after %s: got %v, want one problem with ended=%t", step.after, got, step.ended)
		}
	}
}

func TestProblemSaysWhenItsCauseBegan(t *testing.T) {
	start := time.Unix(1e9, 0)
	for name, c := range map[string]struct {
		metric, label string
		valueAt       func(elapsed time.Duration) float64
		want          time.Duration // after start
	}{
		"it was pending": {metric: "barrage_core_placement_blocked", label: "placement", want: time.Minute, valueAt: func(elapsed time.Duration) float64 {
			return elapsed.Truncate(time.Minute).Minutes()
		}},
		"its condition is an age": {metric: "barrage_webhook_behind_seconds", label: "webhook", want: 0, valueAt: time.Duration.Seconds},
		"the process has taken an old backlog over": {metric: "barrage_webhook_behind_seconds", label: "webhook", want: -time.Hour, valueAt: func(elapsed time.Duration) float64 {
			if elapsed < 10*time.Minute {
				return 0
			}
			return (time.Hour + elapsed).Seconds()
		}},
		"it takes an older queue after a younger one": {metric: "barrage_webhook_behind_seconds", label: "webhook", want: -time.Hour, valueAt: func(elapsed time.Duration) float64 {
			if elapsed < 10*time.Minute {
				return (20*time.Minute + elapsed).Seconds()
			}
			return (time.Hour + elapsed).Seconds()
		}},
		"a rare event happens again": {metric: "barrage_replica_log_overruns_total", label: "shard", want: 11 * time.Minute, valueAt: func(elapsed time.Duration) float64 {
			return (elapsed + 9*time.Minute).Truncate(10 * time.Minute).Minutes()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			m := New(prometheus.NewRegistry())
			var elapsed time.Duration
			value := func() float64 { return c.valueAt(elapsed) }
			promauto.With(m).NewGaugeFunc(prometheus.GaugeOpts{Name: c.metric, ConstLabels: prometheus.Labels{c.label: "1"}}, value)

			for ; elapsed <= 11*time.Minute; elapsed += problem.ReportEvery {
				m.evaluate(start.Add(elapsed))
			}

			want := start.Add(c.want).UnixMilli()
			if got := m.Problems(); len(got) != 1 || got[0].GetSinceMs() != want {
				t.Errorf("got %v, want one problem with since_ms=%d", got, want)
			}
		})
	}
}

func TestLabelBecomesTheSubject(t *testing.T) {
	m := New(prometheus.NewRegistry())
	behind := promauto.With(m).NewGaugeVec(prometheus.GaugeOpts{Name: "barrage_webhook_behind_seconds"}, []string{"webhook"})
	behind.WithLabelValues("shop").Set(time.Hour.Seconds())

	m.evaluate(time.Now())

	if got := m.Problems(); len(got) != 1 || got[0].GetSubject() != "webhook shop" {
		t.Errorf("got %v, want one problem about webhook shop", got)
	}
}
