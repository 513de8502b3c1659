//go:build !race

package adapter

// With the race detector, these clients of Kubernetes take minutes to compile. The
// other tests cover the adapter's own goroutines.

import (
	"encoding/json"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"
	external "k8s.io/metrics/pkg/client/external_metrics"
)

// The test uses the clients of the autoscaler and of kubectl.
func TestClientsOfKubernetes(t *testing.T) {
	known := true
	s := serve(t, Config{Open: true}, Published{Predicted: steady.Predicted, Load: func() (float64, bool) { return 7, known }})
	cfg := &rest.Config{Host: s.url, TLSClientConfig: rest.TLSClientConfig{Insecure: true}, ContentConfig: rest.ContentConfig{ContentType: "application/vnd.kubernetes.protobuf"}}
	scaler, err := external.NewForConfig(cfg)
	if err != nil {
		t.Fatal(err)
	}
	request := func(name, region string) (string, error) {
		list, err := scaler.NamespacedMetrics("live").List(name, labels.SelectorFromSet(labels.Set{RegionLabel: region}))
		if err != nil {
			return "", err
		}
		return list.Items[0].Value.String(), nil
	}
	if v, err := request(MetricName, "eu"); err != nil || v != "1500500m" {
		t.Errorf("the forecast is %s, %v", v, err)
	}
	if _, err := request(MetricName, "us"); !apierrors.IsNotFound(err) {
		t.Errorf("of another region: %v", err)
	}
	known = false
	if _, err := request(LoadName, "eu"); !apierrors.IsServiceUnavailable(err) {
		t.Errorf("a load that is not known: %v", err)
	}
	kubectl, err := discovery.NewDiscoveryClientForConfig(cfg)
	if err != nil {
		t.Fatal(err)
	}
	resources, err := kubectl.ServerPreferredResources()
	if err != nil || len(resources) != 1 || len(resources[0].APIResources) != 2 {
		t.Errorf("there is %+v, %v", resources, err)
	}
	schemas, err := kubectl.OpenAPIV3().Paths()
	if err != nil || schemas[groupPath[1:]] == nil {
		t.Fatalf("schemas: %v, %v", schemas, err)
	}
	if schema, err := schemas[groupPath[1:]].Schema("application/json"); err != nil || !json.Valid(schema) {
		t.Errorf("the schema is %s, %v", schema, err)
	}
}
