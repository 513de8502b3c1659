package monitor

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/barrage-im/barrage/edge-node/heartbeat"
	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// The tests of package monitor_test drive real sessions, and look inside with these.

var (
	MS         = ms
	FromMS     = fromMS
	ServerName = serverName
)

func (m *Monitor) Classes() *heartbeat.Classes { return m.classes }
func (m *Monitor) Alarm()                      { m.alarm(time.Now()) }
func (m *Monitor) Alarmed() bool               { return m.alarmed.Load() != 0 }
func (m *Monitor) Heartbeats() int             { return int(testutil.ToFloat64(m.met.heartbeats)) }
func (m *Monitor) Saved() int                  { return int(testutil.ToFloat64(m.met.saved)) }
func (m *Monitor) Intervals() int              { return testutil.CollectAndCount(m.met.intervals) }

func (m *Monitor) Losses(verdict string) int {
	return int(testutil.ToFloat64(m.met.losses.WithLabelValues(verdict)))
}

// LearnAlarm exchanges measurements with a core node that has another edge's alarm for class.
func (m *Monitor) LearnAlarm(ctx context.Context, class idle.Class) error {
	node := &coreNode{}
	node.restart()
	node.counts[class.String()] = &idle.Counts{Epoch: uint32(time.Now().Unix())}
	sh := newSharing(node)
	sh.classes, sh.alarm = m.classes, m.Alarm
	return sh.exchange(ctx, time.Now())
}
