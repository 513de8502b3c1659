package controller

import (
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

func TestCauseOfRollout(t *testing.T) {
	for _, c := range []struct {
		record rollout.Record
		want   string
	}{
		{rollout.Record{}, ""},
		{rollout.Record{Done: "a"}, ""},
		{rollout.Record{Reverting: "a"}, "withdrawn"},
		{rollout.Record{Reverting: "a", Retried: true}, "retried"},
		{rollout.Record{Reverting: "a", Failed: true}, "failed"},
		{rollout.Record{Reverting: "a", Failed: true, Unproven: true}, "unproven"},
		{rollout.Record{Done: "a", Reverting: "b", Failed: true, ByHand: true}, "by hand"},
		{rollout.Record{Done: "a", Kept: true, Failed: true}, "failed"},
		{rollout.Record{Done: "a", Kept: true}, "withdrawn"},
	} {
		if got := Cause(&c.record); got != c.want {
			t.Errorf("%+v: got %q, want %q", c.record, got, c.want)
		}
	}
}
