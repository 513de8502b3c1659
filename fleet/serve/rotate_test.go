package serve

import (
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/protocol/cluster/access"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestFinishWaitsUntilTheBackEndHasSwitched(t *testing.T) {
	now := time.Now()
	usedAt := func(minutesAgo int) access.Usage {
		at := now.Add(-time.Duration(minutesAgo) * time.Minute)
		return access.Usage{Fingerprints: []string{"key"}, First: at, Last: at}
	}
	unused := access.Usage{Fingerprints: []string{"key"}}

	for name, tc := range map[string]struct {
		oldKey, newKey access.Usage
		allowed        bool
	}{
		"no reports":                       {access.Usage{}, access.Usage{}, false},
		"the new key is unused":            {usedAt(60), unused, false},
		"the back end has just switched":   {usedAt(2), usedAt(1), true},
		"the new key was only tried":       {usedAt(1), usedAt(30), false},
		"the old key's tokens have ceased": {usedAt(6), usedAt(30), true},
	} {
		if err := checkKeyUsage(tc.oldKey, tc.newKey, now); (err == nil) != tc.allowed {
			t.Errorf("%s: got %v, want allowed: %t", name, err, tc.allowed)
		}
	}
}

func TestConsoleRotationNamesMachinesOfAnOlderRelease(t *testing.T) {
	state := &rpc.ControlState{Level: 5, Nodes: []*rpc.Node{
		{Id: "upgraded", Level: 6},
		{Id: "removed", Level: 5, Removed: true},
	}}
	succeed(t, checkConsolesFollow(state))

	state.Nodes = append(state.Nodes, &rpc.Node{Id: "old.2", Level: 5})
	if err := checkConsolesFollow(state); err == nil || !strings.Contains(err.Error(), "runs on old;") {
		t.Errorf("got %v, want a refusal that names only the machine old", err)
	}
}
