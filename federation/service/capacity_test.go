package service

import (
	"slices"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/federation/region"
	"github.com/barrage-im/barrage/protocol/rpc"
)

func TestCapacityShowsNewestForecastOfEachCluster(t *testing.T) {
	good := []byte(`{"load":5,"forecast":[{"median":6}]}`)
	view := &region.View{Regions: []region.Region{{Name: "eu"}, {Name: "us"}}}
	copies := []*rpc.Forecast{
		{Region: "eu", Cluster: "b", Report: good, AgeMs: 31_000},
		{Region: "eu", Cluster: "a", Report: good, AgeMs: 90_000},
		{Region: "eu", Cluster: "a", Report: good, AgeMs: 1000},
		{Region: "eu", Cluster: "c", Report: []byte(`{"forecast":[{"median":6}]}`)},
		{Region: "eu", Cluster: "d", Report: []byte(`{"load":5}`)},
		{Region: "eu", Cluster: "e", Report: []byte(`[`)},
		{Region: "ue", Report: good},
	}
	problems := []string{"", "no longer reports", "cannot measure", "too little history", "cannot be read"}
	got := Capacity(view, copies)
	if len(got[0].Predictors) != len(problems) || len(got[1].Predictors) != 0 {
		t.Fatalf("got %+v", got)
	}
	for i, p := range got[0].Predictors {
		if !strings.Contains(p.Problem, problems[i]) || (p.Problem == "") != (i == 0) {
			t.Errorf("cluster %s has the problem %q, want %q", p.Cluster, p.Problem, problems[i])
		}
	}
	if stray := StrayForecasts(view, copies); !slices.Equal(stray, []string{"ue"}) {
		t.Errorf("unknown regions: %v", stray)
	}
}
