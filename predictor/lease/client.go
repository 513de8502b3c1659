package lease

import (
	"context"
	"fmt"

	coordination "k8s.io/api/coordination/v1"
	core "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Pods reads and changes the pods in the namespace of the Lease. It uses plain
// requests, because client-go's typed client would register all types of Kubernetes
// in every process.
type Pods struct {
	api       rest.Interface
	namespace string
}

// Pods returns a client for the pods. It has its own rate limit, so that its requests
// do not delay the election.
func (c Config) Pods() (Pods, error) {
	cfg, err := c.rest()
	if err != nil {
		return Pods{}, err
	}
	namespace, err := c.namespace()
	if err != nil {
		return Pods{}, err
	}
	api, err := client(cfg, "/api", core.SchemeGroupVersion, core.AddToScheme)
	return Pods{api, namespace}, err
}

// List returns the selected pods.
func (p Pods) List(ctx context.Context, options metav1.ListOptions) (*core.PodList, error) {
	list := &core.PodList{}
	return list, p.api.Get().Namespace(p.namespace).Resource("pods").VersionedParams(&options, metav1.ParameterCodec).Do(ctx).Into(list)
}

// Patch changes one pod, and returns its new state.
// The last parameter, for subresources as in client-go's typed client, is ignored.
func (p Pods) Patch(ctx context.Context, name string, kind types.PatchType, patch []byte, options metav1.PatchOptions, _ ...string) (*core.Pod, error) {
	pod := &core.Pod{}
	return pod, p.api.Patch(kind).Namespace(p.namespace).Resource("pods").Name(name).VersionedParams(&options, metav1.ParameterCodec).Body(patch).Do(ctx).Into(pod)
}

// leases returns a client for Leases.
func (c Config) leases() (rest.Interface, error) {
	cfg, err := c.rest()
	if err != nil {
		return nil, err
	}
	cfg.QPS = -1 // no rate limit: the election sends few requests, and they must not wait
	return client(cfg, "/apis", coordination.SchemeGroupVersion, coordination.AddToScheme)
}

// client returns a client for one API group. It only knows the types of that group.
func client(cfg *rest.Config, path string, group schema.GroupVersion, register func(*runtime.Scheme) error) (rest.Interface, error) {
	scheme := runtime.NewScheme()
	if err := register(scheme); err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	cfg.APIPath, cfg.GroupVersion = path, &group
	cfg.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	api, err := rest.RESTClientFor(cfg)
	if err != nil {
		return nil, fmt.Errorf("lease: %w", err)
	}
	return api, nil
}

func (c Config) rest() (*rest.Config, error) {
	cfg, err := clientcmd.BuildConfigFromFlags("", c.Kubeconfig)
	if err != nil {
		return nil, fmt.Errorf("lease: run this in a cluster, or check lease.kubeconfig: %w", err)
	}
	cfg.Timeout = c.Duration / 3
	return cfg, nil
}
