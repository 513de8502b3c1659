package restore

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

const (
	requestTimeout = 20 * time.Second
	fieldManager   = "barrage-restore"
	partLabel      = "app.kubernetes.io/name"
)

var (
	pods         = corev1.SchemeGroupVersion.WithResource("pods")
	claims       = corev1.SchemeGroupVersion.WithResource("persistentvolumeclaims")
	configMaps   = corev1.SchemeGroupVersion.WithResource("configmaps")
	statefulSets = appsv1.SchemeGroupVersion.WithResource("statefulsets")
	cronJobs     = batchv1.SchemeGroupVersion.WithResource("cronjobs")
)

type object = map[string]any

// A Cluster is a cluster of a fleet, or the one of a Helm release.
type Cluster struct {
	Name      string
	Namespace string            // empty: that of the kubeconfig's context
	Release   string            // empty for a fleet
	Addresses map[string]string // of a fleet's core nodes in this cluster, by name

	client dynamic.Interface
	inside podAccess
	sets   []appsv1.StatefulSet
}

// podAccess reaches the processes in pods.
type podAccess interface {
	// exec runs barrage. stdin may be nil.
	exec(ctx context.Context, pod string, args []string, stdin io.Reader, stdout, stderr io.Writer) error
	// serves returns the reason why a server is not ready, or nil.
	serves(ctx context.Context, pod string) error
}

// Open prepares the connection. Empty arguments have the defaults of kubectl.
func (c *Cluster) Open(kubeconfig, kubeContext string) error {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = kubeconfig
	overrides := &clientcmd.ConfigOverrides{CurrentContext: kubeContext}
	overrides.Context.Namespace = c.Namespace

	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)
	cfg, err := loader.ClientConfig()
	if err == nil {
		c.Namespace, _, err = loader.Namespace()
	}
	if err != nil {
		return fmt.Errorf("find cluster %s in the kubeconfig: %w", c.Name, err)
	}

	c.inside = streams{rest.CopyConfig(cfg), c.Namespace}
	cfg.Timeout = requestTimeout
	cfg.QPS = -1 // no rate limit, because requests are made one at a time
	c.client, err = dynamic.NewForConfig(cfg)
	return err
}

// list returns the objects of some parts, such as "edge,federation".
func list[T any](ctx context.Context, c *Cluster, kind schema.GroupVersionResource, parts string) ([]T, error) {
	owner := "barrage.im/cluster=" + c.Name
	if c.Release != "" {
		owner = "barrage.im/release,app.kubernetes.io/instance=" + c.Release
	}
	found, err := c.api(kind).List(ctx, metav1.ListOptions{LabelSelector: fmt.Sprintf("%s,%s in (%s)", owner, partLabel, parts)})
	if err != nil {
		return nil, err
	}

	items := make([]T, len(found.Items))
	for i, item := range found.Items {
		if err := runtime.DefaultUnstructuredConverter.FromUnstructured(item.Object, &items[i]); err != nil {
			return nil, err
		}
	}
	return items, nil
}

// get returns an object; the zero value if it does not exist.
func get[T any](ctx context.Context, c *Cluster, kind schema.GroupVersionResource, name string) (o T, _ error) {
	found, err := c.api(kind).Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return o, nil
	}
	if err == nil {
		err = runtime.DefaultUnstructuredConverter.FromUnstructured(found.Object, &o)
	}
	return o, err
}

// create creates an object of the API group v1, and updates o with what the server has added.
func (c *Cluster) create(ctx context.Context, kind schema.GroupVersionResource, kindName string, o any) error {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(o)
	if err != nil {
		return err
	}
	fields["apiVersion"] = "v1"
	fields["kind"] = kindName

	created, err := c.api(kind).Create(ctx, &unstructured.Unstructured{Object: fields}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create a %s in cluster %s: %w", kindName, c.Name, err)
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(created.Object, o)
}

func (c *Cluster) patch(ctx context.Context, kind schema.GroupVersionResource, name string, fields object) (*unstructured.Unstructured, error) {
	body, err := json.Marshal(fields)
	if err != nil {
		return nil, err
	}
	return c.api(kind).Patch(ctx, name, types.MergePatchType, body, metav1.PatchOptions{FieldManager: fieldManager})
}

func (c *Cluster) remove(ctx context.Context, kind schema.GroupVersionResource, name string) error {
	if err := c.api(kind).Delete(ctx, name, metav1.DeleteOptions{}); !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

func (c *Cluster) api(kind schema.GroupVersionResource) dynamic.ResourceInterface {
	return c.client.Resource(kind).Namespace(c.Namespace)
}
