package service_test

import (
	"fmt"
	"testing"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestDiffPolicies(t *testing.T) {
	old := []*rpc.Policy{{Pattern: "a", Hook: "open"}, {Pattern: "b"}, {Pattern: "c", UserRate: 1}, {Pattern: "d"}}
	next := []*rpc.Policy{{Pattern: "d"}, {Pattern: "b"}, {Pattern: "e"}, {Pattern: "c", UserRate: 2}}
	const want = `[{a removed 1 0 [{hook "open" }]} {d moved 4 1 []} {e added 0 3 []} {c changed 3 4 [{user_rate 1 2}]}]`
	if got := fmt.Sprint(service.DiffPolicies(old, next)); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
