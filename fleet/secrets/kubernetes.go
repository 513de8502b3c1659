package secrets

import (
	"context"
	"crypto/rand"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
)

const requestTimeout = 20 * time.Second

type kubernetes struct{ secrets dynamic.ResourceInterface }

// Connect returns the Secrets of a namespace. Empty arguments have the defaults of kubectl.
func Connect(kubeconfig, namespace string) (Store, error) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	overrides := &clientcmd.ConfigOverrides{}
	rules.ExplicitPath = kubeconfig
	overrides.Context.Namespace = namespace
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, overrides)

	cfg, err := loader.ClientConfig()
	if err == nil {
		namespace, _, err = loader.Namespace()
	}
	if err != nil {
		return nil, fmt.Errorf("find the cluster: %w; run this in a pod, or pass --kubeconfig", err)
	}

	cfg.Timeout = requestTimeout
	cfg.QPS = -1 // no rate limit: there are few requests, and pods wait for them
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}
	return In(client, namespace), nil
}

// In returns the Secrets of a namespace in a client's cluster.
func In(client dynamic.Interface, namespace string) Store {
	return kubernetes{client.Resource(corev1.SchemeGroupVersion.WithResource("secrets")).Namespace(namespace)}
}

func (k kubernetes) Get(ctx context.Context, name string) (*corev1.Secret, error) {
	object, err := k.secrets.Get(ctx, name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", name, err)
	}

	s := &corev1.Secret{}
	return s, runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, s)
}

func (k kubernetes) Put(ctx context.Context, s *corev1.Secret) error {
	fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(s)
	if err != nil {
		return err
	}

	object := &unstructured.Unstructured{Object: fields}
	if s.ResourceVersion != "" {
		_, err = k.secrets.Update(ctx, object, metav1.UpdateOptions{})
	} else {
		// Create the Secret with server-side apply, because a Role can limit that to certain names, unlike a
		// plain create. The field manager is random, so if another run has just created the Secret, this
		// request fails with a conflict instead of overwriting it.
		_, err = k.secrets.Apply(ctx, s.Name, object, metav1.ApplyOptions{FieldManager: "barrage-" + rand.Text()})
	}

	switch {
	case apierrors.IsConflict(err):
		return fmt.Errorf("another process has just written the Secret %s; run this again", s.Name)
	case err != nil:
		return fmt.Errorf("write the Secret %s: %w", s.Name, err)
	}
	return nil
}
