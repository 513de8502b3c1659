package sanction

import (
	"errors"
	"fmt"

	"github.com/barrage-im/barrage/core/machine"
	"github.com/barrage-im/barrage/core/room/txn"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// CheckInvariants is for tests. It compares the table with its limits, and with a store that has stored sanctions.
func (t *Table) CheckInvariants(store machine.Reader, stored int) error {
	all, timed := 0, 0
	for name, m := range t.byName {
		list := m.state.Whole().Sanctions
		if len(list) == 0 && m.slow() == 0 || len(list) != m.state.Len() || len(list) > t.maxSanctions() || m.name != name {
			return fmt.Errorf("moderation of %s: %v", name, m.state)
		}
		due := txn.Never
		for _, x := range list {
			if x.UntilMs != 0 {
				due = min(due, x.End())
			}
			if rpc.FindSanction(m.state, x.User, x.Action) != x {
				return fmt.Errorf("moderation of %s is not in order: %v", name, m.state)
			}
			if _, ok, _ := store.Get(sanctionKey(name, x)); !ok {
				return fmt.Errorf("not stored: %v of %s", x, name)
			}
		}
		if due != m.due || (due == txn.Never) == m.InHeap() {
			return fmt.Errorf("moderation of %s is due at %d, not %d", name, due, m.due)
		}
		if m.InHeap() {
			timed++
		}
		all += len(list)
	}
	if !t.expiries.Valid() {
		return errors.New("the expiries are out of order")
	}
	if all != t.count || all != stored || all > t.ShardLimit || timed != t.expiries.Len() || len(t.byName) > t.NameLimit {
		return fmt.Errorf("%d sanctions, %d counted, %d stored; %d of %d names end", all, t.count, stored, timed, t.expiries.Len())
	}
	return nil
}
