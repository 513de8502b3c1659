package observe

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// ControllerName is the name of the rollout controller's Lease, and of its application.
const ControllerName = "controller"

var leases = schema.GroupVersionResource{Group: "coordination.k8s.io", Version: "v1", Resource: "leases"}

// A Lease says which process leads.
type Lease struct {
	Holder      string // empty: none
	Renewed     time.Time
	Annotations map[string]string
}

// ControllerLease returns the rollout controller's Lease. It has no holder if no controller has ever run.
func (c *Cluster) ControllerLease(ctx context.Context) (Lease, error) {
	found, err := c.client.Resource(leases).Namespace(c.place.Namespace).Get(ctx, ControllerName, metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		return Lease{}, nil
	case apierrors.IsForbidden(err): // Kubernetes' role "view" does not cover Leases
		return Lease{}, fmt.Errorf("access denied; allow this user to get the Lease %s in %s", ControllerName, c.place.Namespace)
	case err != nil:
		return Lease{}, errors.New(c.explain(err))
	}

	renewed, _ := time.Parse(time.RFC3339, Text(found, "spec", "renewTime")) // zero if it was never renewed
	return Lease{Holder: Text(found, "spec", "holderIdentity"), Renewed: renewed, Annotations: found.GetAnnotations()}, nil
}

// ControllerTrouble says why a pod of the rollout controller does not run; empty if nothing is known.
func (c *Cluster) ControllerTrouble(ctx context.Context) string {
	pods, err := c.listPods(ctx, ControllerName)
	if err != nil {
		return c.explain(err)
	}
	if len(pods) == 0 {
		return "it has no pod"
	}

	for _, pod := range pods {
		for _, container := range pod.Status.ContainerStatuses {
			if why := whyStopped(container); why != "" {
				return pod.Name + ": " + oneLine(why)
			}
		}
	}
	return ""
}

func whyStopped(container corev1.ContainerStatus) string {
	if container.Ready {
		return ""
	}

	// The message is the end of the log, and the error is its last line.
	if exit := cmp.Or(container.State.Terminated, container.LastTerminationState.Terminated); exit != nil {
		message := strings.TrimSpace(exit.Message)
		return cmp.Or(message[strings.LastIndex(message, "\n")+1:], exit.Reason)
	}
	if waiting := container.State.Waiting; waiting != nil {
		return cmp.Or(waiting.Message, waiting.Reason)
	}
	return ""
}
