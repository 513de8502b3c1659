// Package access gives the rollout controller its kubeconfig, with a ServiceAccount token for each
// cluster. It grants no rights: the roles are rendered, and Flux applies them.
package access

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
)

const (
	tokenSecret = "controller-token"
	// stalePodsAnnotation stores Kubeconfig.StalePods.
	stalePodsAnnotation = "barrage.im/stale-controllers"
	// Kubernetes fills in a token shortly after its Secret is created.
	tokenPoll, tokenTimeout = 200 * time.Millisecond, 30 * time.Second
	// podAccount is where a pod finds its own token.
	podAccount = "/var/run/secrets/kubernetes.io/serviceaccount/"
)

// A Kubeconfig is the controller's kubeconfig. It keeps earlier contexts, because a cluster
// may be unreachable for now, or may still have to be removed.
type Kubeconfig struct {
	// StalePods are the controllers that were running when an address or token last changed. They may report a cluster
	// that they have reached under the old one. They are saved with the address, so no interruption loses them.
	StalePods []string

	namespace string
	secrets   dynamic.ResourceInterface // in the controller's cluster
	config    *api.Config
	stored    []byte // the Secret's entry, when it was loaded
}

// ErrNoAccount means that Flux has not created the controller's account in a cluster.
var ErrNoAccount = errors.New("there is no ServiceAccount " + render.ControllerAccount + " yet")

// Load reads the kubeconfig from the controller's cluster, or begins a new one. In that cluster's
// context, the controller uses its pod's token.
func Load(ctx context.Context, admin *rest.Config, namespace, kubeContext string) (*Kubeconfig, error) {
	k := &Kubeconfig{namespace: namespace}
	var err error
	if k.secrets, err = k.resource(admin, "secrets"); err != nil {
		return nil, err
	}

	secret, err := k.secrets.Get(ctx, render.KubeconfigSecret, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		secret = &unstructured.Unstructured{}
	} else if err != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", render.KubeconfigSecret, err)
	}

	k.StalePods = strings.Fields(secret.GetAnnotations()[stalePodsAnnotation])
	if k.stored, err = decodeEntry(secret, render.KubeconfigEntry); err != nil {
		return nil, err
	}
	if k.config, err = clientcmd.Load(k.stored); err != nil {
		return nil, fmt.Errorf("the Secret %s is not a kubeconfig; delete it, and run this again", render.KubeconfigSecret)
	}

	k.set(kubeContext, &api.Cluster{Server: "https://kubernetes.default.svc", CertificateAuthority: podAccount + "ca.crt"}, &api.AuthInfo{TokenFile: podAccount + "token"})
	return k, nil
}

// Add adds the context of another cluster. Of admin, it copies only the server's address, CA and proxy.
func (k *Kubeconfig) Add(ctx context.Context, admin *rest.Config, kubeContext string) error {
	token, err := k.token(ctx, admin)
	if err != nil {
		return err
	}

	// Try the token without the user's own credentials, as the controller will use it.
	own := rest.AnonymousClientConfig(admin)
	own.BearerToken = token
	if err := rest.LoadTLSFiles(own); err != nil {
		return err
	}

	pods, err := k.resource(own, "pods")
	if err == nil {
		_, err = pods.List(ctx, metav1.ListOptions{Limit: 1})
	}
	if err != nil {
		return fmt.Errorf("try the controller's token: %w; if %s is a login proxy, use a kubeconfig with the API server's own address", err, own.Host)
	}

	cluster := &api.Cluster{Server: own.Host, TLSServerName: own.ServerName, CertificateAuthorityData: own.CAData, InsecureSkipTLSVerify: own.Insecure}
	if proxy := proxyOf(admin); proxy != nil && proxy.User == nil && !isLoopback(proxy) {
		cluster.ProxyURL = proxy.String()
	}

	// A way that works only on this machine must not replace one that pods can use.
	if OnlyFromHere(admin) != "" && k.AddressForPods(kubeContext) != "" {
		earlier := k.config.Clusters[kubeContext]
		cluster.Server = earlier.Server
		cluster.ProxyURL = earlier.ProxyURL
	}

	k.set(kubeContext, cluster, &api.AuthInfo{Token: token})
	return nil
}

// AddressForPods returns the address in a context. It is empty if there is none, or if it is a local one.
func (k *Kubeconfig) AddressForPods(kubeContext string) string {
	cluster := k.config.Clusters[kubeContext]
	if cluster == nil {
		return ""
	}
	if server, err := url.Parse(cluster.Server); err != nil || isLoopback(server) {
		return ""
	}
	return cluster.Server
}

// SetServer gives a context that has been added another address, without a proxy.
func (k *Kubeconfig) SetServer(kubeContext, server string) {
	k.config.Clusters[kubeContext].Server = server
	k.config.Clusters[kubeContext].ProxyURL = ""
}

// Server returns the address in a context. It is empty unless the context has the present token of admin's cluster.
func (k *Kubeconfig) Server(ctx context.Context, admin *rest.Config, kubeContext string) (string, error) {
	user := k.config.AuthInfos[kubeContext]
	cluster := k.config.Clusters[kubeContext]
	if user == nil || cluster == nil {
		return "", nil
	}

	secrets, err := k.resource(admin, "secrets")
	if err != nil {
		return "", err
	}
	token, err := readEntry(ctx, secrets, tokenSecret, corev1.ServiceAccountTokenKey)
	switch {
	case err != nil && !apierrors.IsNotFound(err):
		return "", err
	case len(token) == 0 || string(token) != user.Token:
		return "", nil
	}
	return cluster.Server, nil
}

// OnlyFromHere says why a pod cannot use the way in which admin reaches its cluster; empty if it may.
func OnlyFromHere(admin *rest.Config) string {
	proxy := proxyOf(admin)
	server, err := url.Parse(admin.Host)
	switch {
	case proxy != nil && isLoopback(proxy):
		return "your kubeconfig uses a proxy on this machine"
	case proxy != nil && proxy.User != nil:
		return "your kubeconfig uses a proxy with your own credentials"
	case proxy == nil && err == nil && isLoopback(server):
		return "your kubeconfig has the local address " + admin.Host
	}
	return ""
}

// proxyOf returns the proxy-url of a kubeconfig; nil if it has none.
func proxyOf(admin *rest.Config) *url.URL {
	if admin.Proxy == nil {
		return nil
	}
	proxy, _ := admin.Proxy(&http.Request{URL: &url.URL{}}) // it is the same for all requests
	return proxy
}

func isLoopback(u *url.URL) bool {
	ip, _ := netip.ParseAddr(u.Hostname())
	return u.Hostname() == "localhost" || ip.IsLoopback() || ip.IsUnspecified()
}

// IsSaved reports whether the Secret had this content when it was loaded.
func (k *Kubeconfig) IsSaved() bool {
	text, err := clientcmd.Write(*k.config)
	return err == nil && bytes.Equal(text, k.stored)
}

// Save writes the Secret that the controller mounts.
func (k *Kubeconfig) Save(ctx context.Context) error {
	text, err := clientcmd.Write(*k.config)
	if err != nil {
		return err
	}

	fields := map[string]any{"data": map[string]any{render.KubeconfigEntry: base64.StdEncoding.EncodeToString(text)}}
	if len(k.StalePods) > 0 {
		fields["metadata"] = map[string]any{"annotations": map[string]any{stalePodsAnnotation: strings.Join(k.StalePods, " ")}}
	}
	return apply(ctx, k.secrets, render.KubeconfigSecret, fields)
}

func (k *Kubeconfig) set(name string, cluster *api.Cluster, user *api.AuthInfo) {
	k.config.Clusters[name] = cluster
	k.config.AuthInfos[name] = user
	k.config.Contexts[name] = &api.Context{Cluster: name, AuthInfo: name}
}

// token returns the token of the controller's account in a cluster, and creates it if necessary.
func (k *Kubeconfig) token(ctx context.Context, admin *rest.Config) (string, error) {
	accounts, err := k.resource(admin, "serviceaccounts")
	if err == nil {
		_, err = accounts.Get(ctx, render.ControllerAccount, metav1.GetOptions{})
	}
	if apierrors.IsNotFound(err) {
		return "", fmt.Errorf("%w; first run barrage fleet rollout with this fleet file", ErrNoAccount)
	} else if err != nil {
		return "", err
	}

	secrets, err := k.resource(admin, "secrets")
	if err != nil {
		return "", err
	}
	if err := apply(ctx, secrets, tokenSecret, map[string]any{
		"type":     string(corev1.SecretTypeServiceAccountToken),
		"metadata": map[string]any{"annotations": map[string]any{corev1.ServiceAccountNameKey: render.ControllerAccount}},
	}); err != nil {
		return "", err
	}

	var token []byte
	if err := wait.PollUntilContextTimeout(ctx, tokenPoll, tokenTimeout, true, func(ctx context.Context) (bool, error) {
		token, err = readEntry(ctx, secrets, tokenSecret, corev1.ServiceAccountTokenKey)
		return len(token) > 0, err
	}); err != nil {
		return "", fmt.Errorf("wait for Kubernetes to put a token into the Secret %s: %w", tokenSecret, err)
	}
	return string(token), nil
}

func (k *Kubeconfig) resource(cfg *rest.Config, name string) (dynamic.ResourceInterface, error) {
	client, err := dynamic.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}
	return client.Resource(corev1.SchemeGroupVersion.WithResource(name)).Namespace(k.namespace), nil
}

func readEntry(ctx context.Context, secrets dynamic.ResourceInterface, name, entry string) ([]byte, error) {
	secret, err := secrets.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, fmt.Errorf("read the Secret %s: %w", name, err)
	}
	return decodeEntry(secret, entry)
}

func decodeEntry(secret *unstructured.Unstructured, entry string) ([]byte, error) {
	return base64.StdEncoding.DecodeString(observe.Text(secret, "data", entry))
}

func apply(ctx context.Context, secrets dynamic.ResourceInterface, name string, fields map[string]any) error {
	secret := &unstructured.Unstructured{Object: fields}
	secret.SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
	secret.SetName(name)
	if _, err := secrets.Apply(ctx, name, secret, metav1.ApplyOptions{FieldManager: "barrage", Force: true}); err != nil {
		return fmt.Errorf("write the Secret %s: %w", name, err)
	}
	return nil
}
