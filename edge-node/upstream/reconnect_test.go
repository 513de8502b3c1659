package upstream

import (
	"testing"
	"time"
)

// abroad puts a node into another region than the edge's.
func abroad(id string) func(*fakeCluster) {
	return func(f *fakeCluster) {
		for _, core := range f.core {
			core.MoveNode(id, "us")
		}
	}
}

func TestEdgeReturnsSoonAfterAnElection(t *testing.T) {
	inCluster(t, "ab", abroad("b"), func(f *fakeCluster) {
		longElection := func() {
			f.core["a"].Problems(1)
			f.isAt(3*time.Second, "b")
			f.core["a"].Problems()
		}
		f.isAt(time.Minute, "a")

		longElection()
		f.isAt(5*time.Second, "a")

		// A node that fails again must not get the edge back as quickly.
		longElection()
		f.isAt(20*time.Second, "b")
		f.isAt(10*time.Second, "a")
	})
}

func TestEdgeReturnsToAnyNodeOfItsRegion(t *testing.T) {
	inCluster(t, "abc", abroad("c"), func(f *fakeCluster) {
		f.core["b"].Problems(1)
		f.servers["a"].Stop()
		f.isAt(time.Minute, "c")

		f.core["b"].Problems()

		f.isAt(homeEvery, "b")
	})
}

func TestEdgeStaysAbroadIfConfiguredSo(t *testing.T) {
	inCluster(t, "ab", abroad("a"), func(f *fakeCluster) { f.isAt(2*homeEvery, "a") })
}
