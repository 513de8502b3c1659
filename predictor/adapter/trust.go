package adapter

import (
	"context"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"time"

	core "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
)

// The ConfigMap in which Kubernetes' API server publishes the CAs that
// extension servers like this one must trust.
const (
	trustNamespace = "kube-system"
	trustName      = "extension-apiserver-authentication"
)

// How the ConfigMap is kept up to date.
const (
	watchFor    = 10 * time.Minute // then the map is read again, in case a change was missed
	readAgainIn = 5 * time.Second  // after the API server has ended the watch, or did not respond
)

// A trust is the content of the map at one time. It is never changed. The zero trust
// accepts no certificates.
type trust struct {
	clients    *x509.CertPool // CAs of users' certificates; nil: none
	proxies    *x509.CertPool // CAs of proxies, which may act for users; nil: none
	proxyNames []string       // the common names that a proxy's certificate may have; empty: any

	// The HTTP headers in which a proxy describes the user.
	userHeaders         []string
	uidHeaders          []string
	groupHeaders        []string
	extraHeaderPrefixes []string
}

// readTrust parses the map's data. If it has no CA for a purpose, no
// certificate is accepted for that purpose.
func readTrust(data map[string]string) (*trust, error) {
	t := &trust{}
	for key, into := range map[string]**x509.CertPool{"client-ca-file": &t.clients, "requestheader-client-ca-file": &t.proxies} {
		if data[key] == "" {
			continue
		}
		*into = x509.NewCertPool()
		if !(*into).AppendCertsFromPEM([]byte(data[key])) {
			return nil, fmt.Errorf("%s has no certificate", key)
		}
	}

	for key, into := range map[string]*[]string{
		"requestheader-allowed-names": &t.proxyNames, "requestheader-username-headers": &t.userHeaders, "requestheader-uid-headers": &t.uidHeaders,
		"requestheader-group-headers": &t.groupHeaders, "requestheader-extra-headers-prefix": &t.extraHeaderPrefixes,
	} {
		if data[key] == "" {
			continue
		}
		if err := json.Unmarshal([]byte(data[key]), into); err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
	}
	return t, nil
}

// readMap reads the map, and returns the version from which changes must be watched.
func (a *authoriser) readMap(ctx context.Context) (version string, err error) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()

	var list core.ConfigMapList
	switch err := a.api.configMaps.Get().Namespace(trustNamespace).Resource("configmaps").VersionedParams(selectMap(""), metav1.ParameterCodec).Do(ctx).Into(&list); {
	case apierrors.IsForbidden(err):
		return "", fmt.Errorf("bind this service account to the Role extension-apiserver-authentication-reader in %s: %w", trustNamespace, err)
	case err != nil:
		return "", fmt.Errorf("ConfigMap %s: %w", trustName, err)
	case len(list.Items) == 0:
		a.trust.Store(&trust{})
		a.log.Warn("the cluster publishes no trusted authorities, so only tokens are accepted", "configmap", trustName)
		return list.ResourceVersion, nil
	}
	return list.ResourceVersion, a.setTrust(&list.Items[0])
}

// selectMap selects the one ConfigMap.
func selectMap(version string) *metav1.ListOptions {
	return &metav1.ListOptions{FieldSelector: "metadata.name=" + trustName, ResourceVersion: version}
}

// setTrust uses the content of a map. If it is invalid, the old content stays in use.
func (a *authoriser) setTrust(m *core.ConfigMap) error {
	t, err := readTrust(m.Data)
	if err != nil {
		return fmt.Errorf("ConfigMap %s: %w", trustName, err)
	}
	a.trust.Store(t)
	return nil
}

// follow keeps the trusted CAs up to date until ctx ends.
func (a *authoriser) follow(ctx context.Context) {
	for {
		err := a.watch(ctx)
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			a.outageLog.Do(func() {
				a.log.Error("could not read the cluster's trusted authorities; still using the previous ones", "error", err)
			})
		}

		select {
		case <-ctx.Done():
			return
		case <-time.After(readAgainIn):
		}
	}
}

// watch reads the map and its changes, until the API server ends the watch.
func (a *authoriser) watch(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, watchFor)
	defer cancel()
	version, err := a.readMap(ctx)
	if err != nil {
		return err
	}

	options := selectMap(version)
	options.Watch = true
	changes, err := a.api.configMaps.Get().Namespace(trustNamespace).Resource("configmaps").VersionedParams(options, metav1.ParameterCodec).Watch(ctx)
	if err != nil {
		return fmt.Errorf("watch ConfigMap %s: %w", trustName, err)
	}
	defer changes.Stop()

	for change := range changes.ResultChan() {
		m, ok := change.Object.(*core.ConfigMap)
		if !ok {
			return fmt.Errorf("watch ConfigMap %s: %w", trustName, apierrors.FromObject(change.Object))
		}
		if change.Type == watch.Deleted {
			m = &core.ConfigMap{}
		}
		if err := a.setTrust(m); err != nil {
			return err
		}
	}
	return nil
}
