package reach

import (
	"context"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"
)

// A cluster says where to look for core pods.
type cluster struct{ name, kubeconfig, context, namespace, selector string }

// A pod may run a core node.
type pod struct {
	cfg             *rest.Config
	namespace, name string
	ready           bool
}

// pods returns at least one pod, or an error. Pods that are not ready count too: without a
// quorum none is ready, and that is when an operator needs them most.
func (c cluster) pods(ctx context.Context, only func(string) bool) (pods []pod, err error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = c.kubeconfig
	overrides := &clientcmd.ConfigOverrides{CurrentContext: c.context}
	overrides.Context.Namespace = c.namespace

	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)
	cfg, err := loader.ClientConfig()
	if err == nil {
		c.namespace, _, err = loader.Namespace()
	}
	if err != nil {
		return nil, fmt.Errorf("read the kubeconfig: %w", err)
	}

	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}

	ctx = klog.NewContext(ctx, klog.Logger{}) // or the library prints an error when a faster cluster cancels this search
	list, err := client.Resource(corev1.SchemeGroupVersion.WithResource("pods")).Namespace(c.namespace).List(ctx, metav1.ListOptions{LabelSelector: c.selector})
	if err != nil {
		return nil, withRemedy(err, "list on pods", c.namespace)
	}

	for _, item := range list.Items {
		var p corev1.Pod
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &p); err != nil {
			return nil, err
		}
		if p.Status.PodIP == "" || only != nil && !only(p.Name) {
			continue
		}

		ready := p.DeletionTimestamp == nil && slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
			return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
		})
		pods = append(pods, pod{cfg, c.namespace, p.Name, ready})
	}

	if len(pods) == 0 {
		return nil, fmt.Errorf("no matching pod has started; see kubectl -n %s get pods -l %s", c.namespace, c.selector)
	}
	return pods, nil
}

// withRemedy explains why an API server refused a request that needs this right. It does not
// wrap such an error, so that callers add no second remedy.
func withRemedy(err error, right, namespace string) error {
	switch {
	case apierrors.IsForbidden(err):
		return fmt.Errorf("the kubeconfig's user needs %s in the namespace %s: %s", right, namespace, err.Error())
	case apierrors.IsUnauthorized(err):
		return fmt.Errorf("the API server rejected the credentials of the kubeconfig; renew them if they have expired: %s", err.Error())
	}
	return err
}
