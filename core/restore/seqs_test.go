package restore

import (
	"testing"
	"time"

	"github.com/barrage-im/barrage/core/backup"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestHistoryBeyondARecoveryIsAcrossAFork(t *testing.T) {
	// Shard 2 has replaced shard 1, from a backup with its entry 70. Shard 3 was split off later.
	at := time.UnixMilli(1e12)
	recovered := DescribeRecoverySource(rpc.FromBackup, &rpc.RecoveryBackup{HistoryIndex: 70, HistoryMs: at.UnixMilli()})
	splits := []*rpc.Cut{{Id: 1, From: 1, To: 2, Split: true, Recovery: true}, {Id: 2, From: 2, To: 3, Split: true}}

	for name, c := range map[string]struct {
		history Part
		source  string // in the audit record
		want    bool
	}{
		"an earlier backup":   {Part{Shard: backup.Shard{Index: 60}, Time: at.Add(-time.Hour)}, recovered, false},
		"the same entry":      {Part{Shard: backup.Shard{Index: 70}, Time: at.Add(time.Hour)}, recovered, false},
		"a disk that went on": {Part{Shard: backup.Shard{Index: 80}, Time: at.Add(time.Hour)}, recovered, true},
		"after the recovery":  {Part{LastSplit: 1, Time: at.Add(time.Hour)}, recovered, false},
		"a record from 0.5.0": {Part{Shard: backup.Shard{Index: 70}, Time: at}, rpc.FromBackup, true},
	} {
		c.history.source = listedBackup("A", backup.All, 1)
		settings := &Part{LastSplit: 2, source: listedBackup("A", backup.Settings, 2)}
		settings.source.Shards[0].recoveries = []string{"shard 1 is replaced by shard 2 on c1; source: " + c.source}
		choice := Choice{ID: 3, history: &c.history, settings: settings}

		p := &Plan{splits: splits}
		p.markForks(&choice, nil)

		if choice.AcrossFork != c.want {
			t.Errorf("%s: got %t, want %t", name, choice.AcrossFork, c.want)
		}
	}
}
