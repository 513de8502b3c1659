package observe

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/barrage-im/barrage/fleet/gitops/rollout"
)

// secretNotFound matches messages of the kubelet, such as
//
//	MountVolume.SetUp failed for volume "hook" : secret "hook" not found
var secretNotFound = regexp.MustCompile(`secret "([^"]+)" not found`)

// withMissingSecret adds to a part that is not ready which Secret one of its pods waits for. It reads no Secret.
func (c *Cluster) withMissingSecret(ctx context.Context, p rollout.Part) rollout.Part {
	if p.Ready || p.Queued || p.Suspended {
		return p
	}

	pods, _ := c.listPods(ctx, strings.TrimPrefix(p.Name, partPrefix)) // without them, Flux's message has to do
	for i := range pods {
		if match := secretNotFound.FindStringSubmatch(c.whyPending(ctx, &pods[i])); match != nil {
			p.NoSecret = true
			p.Message = fmt.Sprintf("%s needs the Secret %s, which does not exist; run barrage fleet bootstrap, create it, or revert the change", pods[i].Name, match[1])
			break
		}
	}
	return p
}

// whyPending returns a message about a missing Secret for which a pod's containers wait; empty if there is none.
func (c *Cluster) whyPending(ctx context.Context, pod *corev1.Pod) string {
	if ended(pod) || pod.Status.Phase != corev1.PodPending {
		return ""
	}

	mounting := true
	for _, container := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		waiting := container.State.Waiting
		if waiting != nil && secretNotFound.MatchString(waiting.Message) {
			return waiting.Message
		}
		mounting = mounting && waiting != nil && (waiting.Reason == "ContainerCreating" || waiting.Reason == "PodInitializing")
	}
	if !mounting {
		return ""
	}

	// Only an event says why a volume cannot be mounted. After an error, its message is empty.
	found, _ := c.newestEvent(ctx, c.place.Namespace, "involvedObject.kind=Pod,involvedObject.name="+pod.Name, func(e event) bool {
		return secretNotFound.MatchString(e.message)
	})
	return found.message
}
