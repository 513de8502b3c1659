package survey

import (
	"testing"

	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestWriteIsShownOnlyIfSlow(t *testing.T) {
	for want, st := range map[string]*rpc.NodeStatus{
		"":                                       {WriteMs: 399},
		"its latest write to the log took 400ms": {WriteMs: 400},
		"the disk is slow; its latest write to the log took 2.5s": {WriteMs: 2500, Problem: "the disk is slow"},
	} {
		if got := Problems(st); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
