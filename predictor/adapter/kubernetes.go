package adapter

import (
	"context"
	"errors"
	"fmt"
	"time"

	authentication "k8s.io/api/authentication/v1"
	authorisation "k8s.io/api/authorization/v1"
	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// Limits of the requests to the Kubernetes API. Unauthenticated clients can cause
// such requests.
const (
	requestTimeout = 10 * time.Second
	requestRate    = 100 // per second, for each kind of request
	requestBurst   = 200
)

// kubernetes queries the Kubernetes API for the user of a token, for permissions, and
// for the trusted CAs. Each kind of request has its own rate limit, so that
// unknown tokens do not delay known users.
type kubernetes struct {
	tokenReviews  rest.Interface
	accessReviews rest.Interface
	configMaps    rest.Interface
}

// dial creates the clients, without sending a request. They only know the types that
// they need. The full client-go would register all types of Kubernetes in every
// process.
func dial(kubeconfig string) (*kubernetes, error) {
	read := rest.InClusterConfig
	if kubeconfig != "" {
		read = func() (*rest.Config, error) { return clientcmd.BuildConfigFromFlags("", kubeconfig) }
	}
	cfg, err := read()
	if err != nil {
		return nil, fmt.Errorf("connect to Kubernetes for permissions: run this in a cluster, or check adapter.kubeconfig: %w", err)
	}

	scheme := runtime.NewScheme()
	if err := errors.Join(authentication.AddToScheme(scheme), authorisation.AddToScheme(scheme), core.AddToScheme(scheme)); err != nil {
		return nil, err
	}
	cfg.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	cfg.QPS, cfg.Burst = requestRate, requestBurst

	client := func(path string, version schema.GroupVersion) rest.Interface {
		one := rest.CopyConfig(cfg)
		one.APIPath, one.GroupVersion = path, &version
		c, e := rest.RESTClientFor(one)
		err = errors.Join(err, e)
		return c
	}
	k := &kubernetes{client("/apis", authentication.SchemeGroupVersion), client("/apis", authorisation.SchemeGroupVersion), client("/api", core.SchemeGroupVersion)}
	if err != nil {
		return nil, fmt.Errorf("connect to Kubernetes for permissions: %w", err)
	}
	return k, nil
}

// review sends a question to the Kubernetes API, which fills in its status. The
// request changes nothing there, so it is repeated once if the connection breaks.
// That happens whenever an API server is updated.
func review(ctx context.Context, client rest.Interface, resource string, question runtime.Object) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	request := func() error { return client.Post().Resource(resource).Body(question).Do(ctx).Into(question) }
	err := request()
	var apiStatus apierrors.APIStatus
	if err != nil && !errors.As(err, &apiStatus) && ctx.Err() == nil {
		err = request()
	}
	return err
}
