package controller

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

func TestDuplicateClustersWithoutParts(t *testing.T) {
	seen := func(cluster, uid string, parts ...rollout.Part) ClusterStatus {
		return ClusterStatus{Cluster: cluster, Status: observe.Status{Known: true, UID: uid, Parts: parts}}
	}
	rows := []ClusterStatus{seen("a", "1", rollout.Part{Name: "barrage-core"}), seen("b", "1"), seen("c", "2"), seen("d", ""), seen("e", "")}
	markDuplicates(rows)
	for i, known := range []bool{true, false, true, true, true} {
		if rows[i].Known != known {
			t.Errorf("%s: %+v", rows[i].Cluster, rows[i].Status)
		}
	}
	if want := "the contexts of a and b lead to the same cluster"; !strings.Contains(rows[1].Why, want) {
		t.Errorf("%s", rows[1].Why)
	}
}
