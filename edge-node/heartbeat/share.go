package heartbeat

import (
	"cmp"
	"slices"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/idle"
)

// An Entry has the counts of one class.
type Entry struct {
	Class  idle.Class
	Counts idle.Counts
}

// Take returns the counts that were added here since the last call, for at most limit
// classes; those with the highest counts come first. If they cannot be delivered, call
// Return.
func (t *Classes) Take(limit int, now time.Time) []Entry {
	t.mu.Lock()
	defer t.mu.Unlock()

	type fresh struct {
		Entry
		amount float64
	}
	var all []fresh
	for c, k := range t.known {
		if k.members == 0 && now.Unix()-int64(k.used) > int64(MaxAge/time.Second) {
			delete(t.known, c)
			continue
		}

		// An epoch without counts tells other edges that the class has restarted.
		restarted := k.unsent.Epoch > k.fromCore.Epoch && k.unsent.Epoch > k.sent.Epoch
		if alive, dead := k.unsent.Total(); alive+dead > 0 || restarted {
			all = append(all, fresh{Entry{c, k.unsent}, alive + dead})
		}
	}

	slices.SortFunc(all, func(a, b fresh) int {
		return cmp.Or(cmp.Compare(b.amount, a.amount), cmp.Compare(a.Class.String(), b.Class.String()))
	})

	entries := make([]Entry, min(len(all), limit))
	for i := range entries {
		entries[i] = Entry{all[i].Class, all[i].Counts.Clone()}
		k := t.known[all[i].Class]
		k.sent.Add(k.unsent, now)
		k.unsent = idle.Counts{Epoch: k.unsent.Epoch}
	}
	return entries
}

// Return adds the entries from Take again, because they could not be delivered.
func (t *Classes) Return(entries []Entry, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range entries {
		if k := t.known[e.Class]; k != nil {
			k.unsent.Add(e.Counts, now)
			k.sent = idle.Counts{} // counts that were delivered earlier are in the totals of the next Put
			k.update(now)
		}
	}
}

// Put sets the totals of all edges and regions, as core has them. They include the counts
// that this edge has sent; newer ones are kept in addition. alarm is true if another edge
// has raised the alarm of a class with members here: those must call Plan again.
func (t *Classes) Put(totals []Entry, now time.Time) (alarm bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, e := range totals {
		k := t.known[e.Class]
		if k == nil {
			k = t.get(e.Class, now)
			if k == nil {
				continue
			}
		}

		epoch := k.sum.Epoch
		k.fromCore = e.Counts.Clone()
		k.sent = idle.Counts{}
		k.update(now)
		alarm = alarm || k.members > 0 && k.sum.Epoch > epoch
	}
	return alarm
}
