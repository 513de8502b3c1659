package restore

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Newer settings name messages by their seqs: in retractions, and in pins. After a restore or a recovery, a cluster uses
// seqs again that its source had not reached. So those seqs mean nothing in a history that went on beyond that source.

// markForks sets AcrossFork in a choice, and warns of it.
func (p *Plan) markForks(c *Choice, sources []*Source) {
	if c.history == nil || c.history == c.settings {
		return
	}

	history := c.history.source
	settings := c.settings.source
	inherited := history.Cluster == settings.Cluster || readOrigins(sources).inherits(settings.Cluster, historyOf, history)
	c.AcrossFork = !inherited || diverged(history, settings) || p.recoveredWithout(c)

	if c.AcrossFork {
		p.Warnings = append(p.Warnings, fmt.Sprintf("shard %d: %s may have other messages than those that %s knows under the same seqs. "+
			"So its clearings and retractions of single messages are not repeated, and their text may be visible again. "+
			"Pins of other messages are removed. Erasures, purges and deletions are repeated", c.ID, history.Name, settings.Name))
	}
}

// recoveredWithout reports whether the settings are from after a recovery of the shard that may have lacked some of the
// history.
func (p *Plan) recoveredWithout(c *Choice) bool {
	shard := c.ID
	for _, split := range slices.Backward(p.splits) {
		if !split.GetSplit() || split.GetTo() != shard {
			continue
		}

		isBetween := c.history.LastSplit < split.GetId() && split.GetId() <= c.settings.LastSplit
		if split.GetRecovery() && isBetween && !recoveryHad(c.settings.source, shard, c.history) {
			return true
		}
		shard = split.GetFrom()
	}
	return false
}

// DescribeRecoverySource returns the source of a recovery for its audit record, from which a restore reads it.
func DescribeRecoverySource(source string, data *rpc.RecoveryBackup) string {
	if data.GetHistoryIndex() == 0 {
		return source
	}
	return fmt.Sprintf("%s, up to entry %d at %s", source, data.GetHistoryIndex(), time.UnixMilli(data.GetHistoryMs()).UTC().Format(time.RFC3339Nano))
}

// recoveryPattern matches the audit record of a recovery that had messages. Version 0.5.0 ended it after the source:
//
//	shard 1 is replaced by shard 3 on c1; source: backup, up to entry 70 at 2026-05-01T02:00:00.7Z
var recoveryPattern = regexp.MustCompile(`^shard \d+ is replaced by shard (\d+) on .*, up to entry (\d+) at (\S+)$`)

// recoveryHad reports whether s shows that the recovery which created a shard began with all of a history.
func recoveryHad(s *Source, shard uint32, history *Part) bool {
	for _, text := range slices.Backward(s.Shards[0].recoveries) {
		match := recoveryPattern.FindStringSubmatch(text)
		if match == nil || match[1] != fmt.Sprint(shard) {
			continue
		}

		// The indexes may be those of different logs, so only their equality counts.
		at, err := time.Parse(time.RFC3339Nano, match[3])
		return match[2] == strconv.FormatUint(history.Index, 10) || err == nil && history.Time.UnixMilli() <= at.UnixMilli()
	}
	return false
}
