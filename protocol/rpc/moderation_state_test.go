package rpc_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func pages(from, to *rpc.ModerationState, limit int) (list []*rpc.ModerationChanges) {
	var last *rpc.Sanction
	for len(list) == 0 || list[len(list)-1].GetMore() {
		var page *rpc.ModerationChanges
		page, last = to.Page(from, last, limit)
		list = append(list, page)
	}
	return list
}

func TestModerationStateIsLikeASortedList(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 2))
	model := map[string]*rpc.Sanction{}
	states := []*rpc.ModerationState{nil}
	for range 2000 {
		state := states[len(states)-1]
		s := &rpc.Sanction{User: fmt.Sprintf("u%02d", dice.IntN(40)), Action: []string{"ban", "mute"}[dice.IntN(2)], UntilMs: dice.Int64N(50)}
		if dice.IntN(3) == 0 {
			state = state.Without(s)
			delete(model, s.User+s.Action)
		} else {
			state, model[s.User+s.Action] = state.With(s), s
		}
		states = append(states, state)

		want, next := &rpc.Moderation{}, int64(0)
		for _, key := range slices.Sorted(maps.Keys(model)) {
			want.Sanctions = append(want.Sanctions, model[key])
			if end := model[key].End(); end != 0 && (next == 0 || end < next) {
				next = end
			}
		}
		built := rpc.NewModerationState(want)
		ended := slices.DeleteFunc(slices.Clone(want.Sanctions), func(s *rpc.Sanction) bool { return s.End() == 0 || s.End() > 10 })
		for _, got := range []*rpc.ModerationState{state, built} {
			if !proto.Equal(got.Whole(), want) || got.Len() != len(model) || got.Digest() != built.Digest() || got.NextEnd() != next || !slices.Equal(got.Ended(10), ended) {
				t.Fatalf("got %v, want %v", got.Whole(), want)
			}
		}
		earlier := states[dice.IntN(len(states))]
		if got, ok := earlier.Apply(pages(earlier, built, 1+dice.IntN(9))); !ok || !proto.Equal(got.Whole(), want) {
			t.Fatalf("the pages lead to %v, want %v", got.Whole(), want)
		}
	}
}

func TestChangesForAnotherStateAreNoticed(t *testing.T) {
	var none *rpc.ModerationState
	ann := none.With(&rpc.Sanction{User: "ann", Action: "ban"})
	if _, ok := none.Apply(pages(ann, ann.With(&rpc.Sanction{User: "bob", Action: "ban"}), 10)); ok {
		t.Error("a sanction is missing, but the changes fit")
	}
}

func TestOneChangeAmongManySanctionsIsCheap(t *testing.T) {
	all := &rpc.Moderation{}
	for i := range 100_000 {
		all.Sanctions = append(all.Sanctions, &rpc.Sanction{User: fmt.Sprintf("u%06d", i), Action: "mute"})
	}
	was, s := rpc.NewModerationState(all), &rpc.Sanction{User: "u050000x", Action: "ban"}
	objects := testing.AllocsPerRun(1, func() {
		list := pages(was, was.With(s), 10)
		if is, ok := was.Apply(list); !ok || len(list[0].GetGiven()) != 1 || is.Without(s).Digest() != was.Digest() {
			t.Errorf("the pages are %v", list)
		}
	})
	if objects > 500 {
		t.Errorf("one change allocates %.0f objects", objects)
	}
}
