package chart_test

import (
	"reflect"
	"slices"
	"testing"

	"github.com/barrage-im/barrage/protocol/testkit/need"
)

func TestScalingRestartsNothing(t *testing.T) {
	need.Tier(t, need.Slow)
	before, after := objects(t, template(t, "edge: {autoscaling: false, minReplicas: 6}")), objects(t, template(t, "core: {replicas: 7}"))
	for _, name := range []string{"StatefulSet/barrage-core", "Deployment/barrage-edge", "Deployment/barrage-federation"} {
		if !reflect.DeepEqual(at(before[name], "spec", "template"), at(after[name], "spec", "template")) {
			t.Errorf("%s restarts", name)
		}
	}
	hpa := before["HorizontalPodAutoscaler/barrage-edge"]["spec"]
	if n := at(before["Deployment/barrage-edge"], "spec", "replicas"); n != nil || at(hpa, "minReplicas") != 6.0 || at(hpa, "maxReplicas") != 6.0 {
		t.Errorf("a fixed number of edges has the replicas %v, and the autoscaler %v", n, hpa)
	}
}

func TestServiceFieldsArePassedOn(t *testing.T) {
	need.Tier(t, need.Slow)
	all := objects(t, template(t, "edge: {service: {type: NodePort, externalTrafficPolicy: Cluster, ipFamilies: [IPv6], appProtocol: kubernetes.io/ws}}"))
	got := pathValues("", all["Service/barrage-edge"]["spec"])
	for _, want := range []string{".externalTrafficPolicy=Cluster", ".ipFamilies.0=IPv6", ".ports.http-ws.appProtocol=kubernetes.io/ws"} {
		if !slices.Contains(got, want) {
			t.Errorf("want %s in %s", want, got)
		}
	}
}

func TestExternalAutoscalerIsTheOnlyOne(t *testing.T) {
	need.Tier(t, need.Slow)
	all := objects(t, template(t, "edge: {autoscaling: false, externalAutoscaler: true}"))
	if hpa, n := all["HorizontalPodAutoscaler/barrage-edge"], at(all["Deployment/barrage-edge"], "spec", "replicas"); hpa != nil || n != nil {
		t.Errorf("the replicas %v, and the autoscaler %v", n, hpa)
	}
}
