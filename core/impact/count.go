package impact

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// maxExamples bounds the rooms that one effect names.
const maxExamples = 10

// A History returns how many of a room's messages an effective policy retains. A nil policy has no limits.
type History func(*rpc.Policy) (uint64, error)

// Count adds the effect on one room to a tally. keptForever says whether retention has been off in the room until now.
func (c *Change) Count(tally Tally, name string, keptForever bool, retained History) error {
	e, t := c.effectOn(name, keptForever)
	if e == nil {
		return nil
	}
	if shortens(e) {
		if err := t.countLoss(e, retained); err != nil {
			return err
		}
	}

	e.Rooms = 1
	e.Examples = []*rpc.RoomLoss{{Room: name, LostMessages: e.LostMessages}}
	tally.add(e)
	return nil
}

// countLoss sets how many messages a room loses through e, and whether the operator must confirm that.
func (t *transition) countLoss(e *rpc.PolicyEffect, retained History) error {
	old := t.old
	if e.EndsForever {
		old = nil // no limits have applied to the room so far
	}

	retainedBefore, err := retained(old)
	if err != nil || retainedBefore == 0 {
		return err
	}
	retainedAfter, err := retained(t.next)
	if err != nil {
		return err
	}
	e.LostMessages = retainedBefore - min(retainedBefore, retainedAfter)

	switch {
	case !t.mayNeedConfirmation(e):
		// The operator has explicitly requested any loss.
	case e.EndsForever || t.fallsThrough(): // even if nothing is lost now, messages will expire later
		e.NeedsConfirmation = true
	case e.LostMessages > 0:
		// Confirmation is needed if the room loses more than the explicitly lowered limits alone would delete.
		retainedAsRequested, err := retained(t.requested)
		if err != nil {
			return err
		}
		e.NeedsConfirmation = e.NeedsConfirmation || retainedAfter < retainedAsRequested
	}
	return nil
}

// A Tally sums up the effects of the same kind.
type Tally map[string]*rpc.PolicyEffect

// add adds e to the sum of the effects that differ from it only in their rooms. It takes ownership of e.
func (t Tally) add(e *rpc.PolicyEffect) {
	kind := slices.Concat([]string{e.FromPattern, e.ToPattern, e.FromPlacement, e.ToPlacement}, e.LowerLimits, e.LostChecks)
	if e.EndsForever {
		kind = append(kind, "keep")
	}
	key := strings.Join(kind, "\x00")

	sum := t[key]
	if sum == nil {
		t[key] = e
		return
	}

	sum.Rooms += e.Rooms
	sum.LostMessages += e.LostMessages
	sum.NeedsConfirmation = sum.NeedsConfirmation || e.NeedsConfirmation
	sum.Incomplete = sum.Incomplete || e.Incomplete

	sum.Examples = append(sum.Examples, e.Examples...)
	slices.SortFunc(sum.Examples, func(a, b *rpc.RoomLoss) int {
		return cmp.Or(cmp.Compare(b.LostMessages, a.LostMessages), cmp.Compare(a.Room, b.Room))
	})
	sum.Examples = sum.Examples[:min(len(sum.Examples), maxExamples)]
}

// Effects returns the sums, the most serious first.
func (t Tally) Effects() (all []*rpc.PolicyEffect) {
	for _, key := range slices.Sorted(maps.Keys(t)) {
		all = append(all, t[key])
	}
	slices.SortStableFunc(all, func(a, b *rpc.PolicyEffect) int {
		switch {
		case a.NeedsConfirmation == b.NeedsConfirmation:
			return cmp.Or(cmp.Compare(b.LostMessages, a.LostMessages), cmp.Compare(b.Rooms, a.Rooms))
		case a.NeedsConfirmation:
			return -1
		}
		return 1
	})
	return all
}
