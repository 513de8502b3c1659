package chart_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/barrage-im/barrage/predictor/hpa"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// The published results apply only to the rules that are simulated. TestChartEqualsFleetOfOneCluster extends this to fleets.
func TestAutoscalerHasTheSimulatedRules(t *testing.T) {
	need.Tier(t, need.Slow)
	for mode, rules := range map[string]hpa.Rules{"forecast-only": hpa.Reactive(3, 70), "publish": hpa.Predictive(3, 70)} {
		all := objects(t, template(t, fmt.Sprintf("{edge: {minReplicas: 3, maxReplicas: 70}, predictor: {enabled: true, autoscaler: adapter, mode: %s}}", mode)))
		got := pathValues("", at(all["HorizontalPodAutoscaler/barrage-edge"], "spec", "behavior"))
		want := pathValues("", object{"scaleUp": behavior(rules.Up), "scaleDown": behavior(rules.Down)})
		if !slices.Equal(got, want) {
			t.Errorf("mode %s renders\n%s\nbut package hpa has\n%s", mode, strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	}
}

func behavior(d hpa.Direction) object {
	o := object{"stabilizationWindowSeconds": d.Window.Seconds(), "selectPolicy": "Max", "policies": []any{
		object{"type": "Percent", "value": d.Percent, "periodSeconds": d.Period.Seconds()},
		object{"type": "Pods", "value": d.Pods, "periodSeconds": d.Period.Seconds()},
	}}
	if d.SelectMin {
		o["selectPolicy"] = "Min"
	}
	if d.Tolerance != hpa.Default(1, 1).Up.Tolerance {
		o["tolerance"] = strconv.FormatFloat(d.Tolerance, 'g', -1, 64)
	}
	return o
}
