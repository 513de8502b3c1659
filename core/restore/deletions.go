package restore

import (
	"fmt"
	"slices"
	"time"

	"github.com/barrage-im/barrage/core/control"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Deletions returns the deletions of rooms that any of the sources has recorded, each once.
func (all *Sources) Deletions() (list []*rpc.RoomDeletion) {
	seen := map[string]bool{}
	for _, s := range all.List {
		for _, d := range s.Shards[0].deletions.Records {
			if id := fmt.Sprintln(d.GetRoom(), d.GetShardTimeMs()); !seen[id] {
				seen[id], list = true, append(list, d)
			}
		}
	}
	return list
}

// warnOfDroppedDeletions adds a warning if a history is older than the deletions that control still knows.
func (p *Plan) warnOfDroppedDeletions() {
	known := p.control().deletions
	if !known.Dropped {
		return
	}
	since := time.UnixMilli(known.Records[0].GetTimeMs())
	if slices.ContainsFunc(p.Shards, func(c Choice) bool { return c.history != nil && c.HistoryTime.Before(since) }) {
		p.Warnings = append(p.Warnings, fmt.Sprintf("rooms that were deleted before %s may come back, because a backup has only the newest %d deletions: "+
			"use newer history, or make sure that the sources include settings backups from the time in between", human.Time(since), control.MaxDeletions))
	}
}
