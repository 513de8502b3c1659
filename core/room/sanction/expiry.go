package sanction

import (
	"cmp"

	"github.com/barrage-im/barrage/core/room/txn"
)

// maxExpired bounds the names whose sanctions one entry removes. That takes a few hundred microseconds.
const maxExpired = 64

// ExpireDue removes ended sanctions for all names, at most maxExpired names per entry.
func (t *Table) ExpireDue() {
	for range maxExpired {
		if t.Due() > t.tx.Time {
			return
		}
		t.Expire(t.expiries.First().name)
	}
}

// Expire removes the sanctions of a name that have ended.
func (t *Table) Expire(room string) {
	m := t.byName[room]
	if m == nil || t.tx.Time < m.due {
		return
	}

	state := m.state
	for _, ended := range state.Ended(t.tx.Time) {
		t.tx.Batch.Delete(sanctionKey(m.name, ended))
		t.observer.SanctionChanged(m.name, ended, false, "", "")
		state = state.Without(ended)
	}
	t.setModeration(m, state)
}

// Due returns when the next sanction ends.
func (t *Table) Due() int64 {
	if t.expiries.Len() == 0 {
		return txn.Never
	}
	return t.expiries.First().due
}

// schedule moves a name in the heap after its sanctions have changed.
func (t *Table) schedule(m *moderation) {
	m.due = cmp.Or(m.state.NextEnd(), txn.Never)
	if m.due == txn.Never {
		t.expiries.Remove(m)
	} else {
		t.expiries.Set(m)
	}
}

func (m *moderation) Before(other *moderation) bool {
	return m.due < other.due || m.due == other.due && m.name < other.name
}
