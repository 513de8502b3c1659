//go:build linux

package control

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"time"

	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/util/jsonpath"

	"github.com/barrage-im/barrage/fleet/test/lab/netns"
)

// requestTimeout is the timeout of one request to the API server.
const requestTimeout = 30 * time.Second

// Get requests a path from the API server. Like Kubectl, it acts as the region's
// administrator and connects from the router. Use it for polling, because starting
// kubectl takes far more CPU time than a request.
func (p Plane) Get(ctx context.Context, path string) ([]byte, error) {
	config, err := clientcmd.BuildConfigFromFlags("", p.Kubeconfig())
	if err != nil {
		return nil, err
	}
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	settings, err := rest.TLSConfigFor(config)
	if err != nil {
		return nil, err
	}

	// Use our own client, because client-go keeps its clients and their connections until
	// the process ends.
	client, err := rest.UnversionedRESTClientForConfigAndClient(config, &http.Client{Timeout: requestTimeout, Transport: &http.Transport{
		TLSClientConfig:   settings,
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
			err = netns.Do(p.Region.Namespace(), func() error {
				// Without a fallback, the dialer starts no goroutine, which would run outside the namespace.
				conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, addr)
				return err
			})
			return conn, err
		},
	}})
	if err != nil {
		return nil, err
	}

	body, err := client.Get().RequestURI(path).DoRaw(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w", path, p.Region.Name, err)
	}
	return body, nil
}

// Read requests an object or a list like Get, and formats it like kubectl with
// --output=jsonpath=TEMPLATE.
func (p Plane) Read(ctx context.Context, path, template string) (string, error) {
	printer := jsonpath.New(path).AllowMissingKeys(true)
	if err := printer.Parse(template); err != nil {
		return "", err
	}

	body, err := p.Get(ctx, path)
	if err != nil {
		return "", err
	}
	var object any
	if err := json.Unmarshal(body, &object); err != nil {
		return "", fmt.Errorf("%s in %s: %w", path, p.Region.Name, err)
	}

	var out bytes.Buffer
	if err := printer.Execute(&out, object); err != nil {
		return "", fmt.Errorf("%s in %s: %w", path, p.Region.Name, err)
	}
	return out.String(), nil
}
