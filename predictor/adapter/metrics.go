package adapter

import (
	"math"
	"net/http"
	"net/url"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/metrics/pkg/apis/external_metrics/v1beta1"
)

// metrics are the two metrics of a region. They are the same in every namespace.
type metrics struct {
	region    string
	published Published
}

// respond returns one of the metrics. For the predicted load, 0 means that there is no
// forecast, so the autoscaler's other metrics decide.
func (m metrics) respond(name, query string) ([]byte, error) {
	selector, err := selectorOf(query)
	if err != nil {
		return nil, err
	}

	metricLabels := labels.Set{RegionLabel: m.region}
	if name != MetricName && name != LoadName || !selector.Matches(metricLabels) {
		return nil, refusal(http.StatusNotFound, metav1.StatusReasonNotFound,
			"there is no metric %s with the labels %q; there are %s and %s with %q", name, selector.String(), MetricName, LoadName, metricLabels.String())
	}

	var load float64
	if name == MetricName {
		load = m.published.Predicted()
	} else {
		var known bool
		load, known = m.published.Load()
		if !known {
			return nil, refusal(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable, "the load of region %s is not known at present", m.region)
		}
	}

	load = min(load, maxLoad)
	return encode(v1beta1.ExternalMetricValueList{
		TypeMeta: metav1.TypeMeta{Kind: listKind, APIVersion: v1beta1.SchemeGroupVersion.String()},
		Items: []v1beta1.ExternalMetricValue{{
			MetricName: name, MetricLabels: metricLabels, Timestamp: metav1.Now(),
			Value: *resource.NewMilliQuantity(int64(math.Ceil(load*1000)), resource.DecimalSI),
		}},
	}), nil
}

// selectorOf parses the labels that a metric must have.
func selectorOf(query string) (labels.Selector, error) {
	values, err := url.ParseQuery(query)
	if err != nil {
		return nil, refusal(http.StatusBadRequest, metav1.StatusReasonBadRequest, "the query of the URL: %s", err)
	}
	switch values.Get("watch") {
	case "", "0", "false":
	default:
		return nil, refusal(http.StatusMethodNotAllowed, metav1.StatusReasonMethodNotAllowed, "metrics cannot be watched: ask again")
	}
	selector, err := labels.Parse(values.Get("labelSelector"))
	if err != nil {
		return nil, refusal(http.StatusBadRequest, metav1.StatusReasonBadRequest, "labelSelector: %s", err)
	}
	return selector, nil
}
