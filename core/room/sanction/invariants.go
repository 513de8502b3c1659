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
	total, timed := 0, 0
	for name, m := range t.byName {
		list := m.state.Whole().Sanctions
		empty := len(list) == 0 && m.slow() == 0
		if empty || len(list) != m.state.Len() || len(list) > t.maxSanctions() || m.name != name {
			return fmt.Errorf("moderation of %s: %v", name, m.state)
		}

		due := txn.Never
		for _, sanction := range list {
			if sanction.UntilMs != 0 {
				due = min(due, sanction.End())
			}
			if rpc.FindSanction(m.state, sanction.User, sanction.Action) != sanction {
				return fmt.Errorf("moderation of %s is not in order: %v", name, m.state)
			}
			if _, ok, _ := store.Get(sanctionKey(name, sanction)); !ok {
				return fmt.Errorf("not stored: %v of %s", sanction, name)
			}
		}

		shouldBeInHeap := due != txn.Never
		if due != m.due || m.InHeap() != shouldBeInHeap {
			return fmt.Errorf("moderation of %s is due at %d, not %d", name, due, m.due)
		}
		if m.InHeap() {
			timed++
		}
		total += len(list)
	}

	if !t.expiries.Valid() {
		return errors.New("the expiries are out of order")
	}
	if total != t.count || total != stored || total > t.ShardLimit || timed != t.expiries.Len() || len(t.byName) > t.NameLimit {
		return fmt.Errorf("%d sanctions, %d counted, %d stored; %d of %d names end", total, t.count, stored, timed, t.expiries.Len())
	}
	return nil
}
