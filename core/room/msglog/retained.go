package msglog

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Retained describes a room's history, to compute what another retention would leave of it.
type Retained struct {
	Room string
	Kept bool // the stored flag, for rpc.KeepsForever

	view      View
	frontTime int64
}

// Retained describes the current history.
func (l *Log) Retained() Retained {
	view := View{Room: l.name, Epoch: l.epoch, First: l.first, Head: l.head, Bytes: l.bytes, backlog: l.backlog}
	if l.Emptied() { // the notice of a deletion is no loss
		view.First = l.head + 1
	}
	return Retained{Room: l.name, Kept: l.kept, view: view, frontTime: l.frontTime}
}

// Under returns how many messages the limits of an effective policy leave at the shard's time now. A nil policy has no
// limits. It reads from the store only if the age or the size is exceeded.
func (h Retained) Under(store machine.Reader, p *rpc.Policy, now int64) (uint64, error) {
	view := h.view
	if p != nil {
		view.backlog.extend(p, view.Head, view.Bytes, now)
	}
	view.First = max(view.First, view.backlog.first)

	exceedsAgeOrSize := h.frontTime < view.backlog.cutoffTime || view.backlog.bytes > 0
	if view.First <= view.Head && exceedsAgeOrSize {
		trimmed, err := skipBacklog(store, view, 0)
		if err != nil {
			return 0, err
		}
		view = trimmed
	}
	return view.Head + 1 - view.First, nil
}
