package status

import (
	"strings"
	"testing"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
	"github.com/barrage-im/barrage/protocol/cluster/problem"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestTableCountsPeople(t *testing.T) {
	regions := []experience.RegionService{
		{Region: "ap", Figures: experience.Figures{State: experience.Unknown}},
		{Region: "eu", Figures: experience.Figures{
			State: experience.Degraded, Users: 224,
			Entering: experience.Turnout{Tried: 30},
			Speaking: experience.Turnout{Tried: 224, Failed: 224, Refusal: "forbidden"},
		}},
		{Region: "us", Figures: experience.Figures{State: experience.Good, Users: 4, AckMS: 200, AgeMS: 300}},
	}

	got := formatService(regions)

	want := `REGION  SERVICE   USERS  CANNOT ENTER  CANNOT SPEAK            ACK P90  CHAT AGE P90
ap      unknown   -      -             -                       -        -
eu      degraded  224    0 of 30       224 of 224 (forbidden)  -        -
us      good      4      -             -                       200ms    300ms

`
	if got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestRegionsOutOfServiceAreShown(t *testing.T) {
	st := &rpc.ClusterStatusResponse{State: &rpc.ControlState{Regions: []*rpc.Region{
		{Name: "ap", State: rpc.RegionDraining},
		{Name: "closed", State: rpc.RegionDrained},
		{Name: "eu", State: rpc.RegionLost, Reason: "bad tunnel"},
		{Name: "us", State: rpc.RegionDrained},
	}}}
	rows := []experience.RegionService{{Region: "ap"}, {Region: "eu"}, {Region: "us"}}

	got := format(st, problem.Summary{Service: rows, Survives: "nothing"})

	want := `survives  nothing
region    ap is draining, so its clients move as far as other regions have spare capacity; barrage region return ap ends that
region    eu is lost (bad tunnel), so it gets no clients; barrage region return eu ends that
region    us is drained, so it gets no clients; barrage region return us ends that

`
	if !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant in it:\n%s", got, want)
	}
}

func TestDrainedRegionServesWithoutActiveEdges(t *testing.T) {
	st := &rpc.ClusterStatusResponse{State: &rpc.ControlState{
		Regions: []*rpc.Region{{Name: "us", State: rpc.RegionDrained}},
		Edges:   []*rpc.Edge{{Region: "us"}},
	}}

	got := format(st, problem.Summary{Service: []experience.RegionService{{Region: "us"}}})

	if want := "us is drained, but its edges accept clients, because no active region has an edge;"; !strings.Contains(got, want) {
		t.Errorf("got:\n%s\nwant in it:\n%s", got, want)
	}
}
