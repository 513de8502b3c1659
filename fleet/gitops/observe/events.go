package observe

import (
	"cmp"
	"context"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// eventsPerPage limits one response of the API server.
const eventsPerPage = 500

// An event is an Event of Kubernetes.
type event struct {
	at              time.Time
	object, message string
	warning         bool
}

func (e event) String() string {
	switch at := e.at.UTC().Format(time.RFC3339); {
	case e.at.IsZero():
		return ""
	case e.warning:
		return at + " warning: " + e.object + ": " + e.message
	default:
		return at + " " + e.object + ": " + e.message
	}
}

// newestEvent returns the newest event that matches a field selector and is wanted.
// It reads all pages, because the API server sorts events by name.
func (c *Cluster) newestEvent(ctx context.Context, namespace, selector string, wanted func(event) bool) (newest event, err error) {
	page := metav1.ListOptions{FieldSelector: selector, Limit: eventsPerPage}
	for {
		list, err := c.client.Resource(events).Namespace(namespace).List(ctx, page)
		if err != nil {
			return event{}, err
		}

		for i := range list.Items {
			e := &list.Items[i]
			at, err := time.Parse(time.RFC3339, cmp.Or(Text(e, "series", "lastObservedTime"), Text(e, "lastTimestamp"), Text(e, "eventTime")))
			found := event{at, Text(e, "involvedObject", "name"), oneLine(Text(e, "message")), Text(e, "type") == corev1.EventTypeWarning}
			if err == nil && at.After(newest.at) && wanted(found) {
				newest = found
			}
		}

		page.Continue = list.GetContinue()
		if page.Continue == "" {
			return newest, nil
		}
	}
}
