package hub

import (
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/wire"
)

// pushDenials tells the authors among the members that their held messages were denied. A worker does that, because the
// feed must not wait for a session.
func (r *Room) pushDenials(list []*rpc.Denial) {
	if len(list) == 0 {
		return
	}

	byUser := map[string][]*wire.Denied{}
	for _, d := range list {
		byUser[d.GetUser()] = append(byUser[d.GetUser()], d.GetNotice())
	}

	r.hub.work.put(task{do: func() {
		for _, m := range r.matching(func(m *Member) bool { return byUser[m.user] != nil }) {
			for _, notice := range byUser[m.user] {
				m.owner.Denied(notice)
			}
		}
	}})
}
