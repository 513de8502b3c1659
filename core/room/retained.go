package room

import (
	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// Retained describes a room's history, to compute what another retention would leave of it.
type Retained struct {
	Room string
	Kept bool // the stored flag, for rpc.KeepsForever

	info      Info
	frontTime int64
}

// ListRetained returns at most limit rooms after the name after, sorted by name.
func ListRetained(s *Shard, after string, limit int) (out []Retained) {
	s.order.after(after, func(r *room) bool {
		info := Info{Room: r.name, Epoch: r.epoch, First: r.first, Head: r.head, Bytes: r.bytes, backlog: r.backlog}
		if r.emptied() { // the notice of a deletion is no loss
			info.First = r.head + 1
		}
		out = append(out, Retained{Room: r.name, Kept: r.kept, info: info, frontTime: r.frontTime})
		return len(out) < limit
	})
	return out
}

// Under returns how many messages the limits of an effective policy leave at the shard's time now. A nil policy has no
// limits. It reads from the store only if the age or the size is exceeded.
func (h Retained) Under(store machine.Reader, p *rpc.Policy, now int64) (uint64, error) {
	info := h.info
	if p != nil {
		info.backlog.extend(p, info.Head, info.Bytes, now)
	}
	info.First = max(info.First, info.backlog.first)
	if info.First <= info.Head && (h.frontTime < info.backlog.time || info.backlog.bytes > 0) {
		trimmed, err := skipBacklog(store, info, 0)
		if err != nil {
			return 0, err
		}
		info = trimmed
	}
	return info.Head + 1 - info.First, nil
}
