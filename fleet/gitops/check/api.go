package check

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
)

type object = unstructured.Unstructured

// connect returns the API server's version. It uses the REST client below the dynamic
// one, because the discovery client would add every API group to the program (ADR 33).
func (c *cluster) connect(ctx context.Context) (version string, err error) {
	if c.observed, err = c.options.Open(c.Name); err != nil {
		return "", err
	}
	if c.api, err = rest.UnversionedRESTClientFor(dynamic.ConfigFor(c.observed.Config())); err != nil {
		return "", err
	}

	server, err := c.get(ctx, "/version")
	if err != nil {
		return "", err
	}
	return observe.Text(server, "gitVersion"), nil
}

func send(ctx context.Context, r *rest.Request) (*object, error) {
	response := r.Do(ctx)
	body, err := response.Raw()
	if err != nil {
		return nil, response.Error() // it has the API server's own message
	}

	o := &object{}
	if err := json.Unmarshal(body, &o.Object); err != nil {
		return nil, fmt.Errorf("read %s: %w", r.URL().Path, err)
	}
	return o, nil
}

// get reads a path, which may end with ?KEY=VALUE.
func (c *cluster) get(ctx context.Context, path string) (*object, error) {
	path, query, _ := strings.Cut(path, "?")
	r := c.api.Get().AbsPath(path)
	if key, value, has := strings.Cut(query, "="); has {
		r.Param(key, value)
	}
	return send(ctx, r)
}

// list returns nothing for a resource that the cluster does not know.
func (c *cluster) list(ctx context.Context, path string) ([]*object, error) {
	list, err := c.get(ctx, path)
	if err != nil {
		return nil, unlessMissing(err)
	}
	return observe.Objects(list, "items"), nil
}

// exists fetches only metadata, so that the data of a Secret stay in the cluster.
func (c *cluster) exists(ctx context.Context, path string) (bool, error) {
	_, err := send(ctx, c.api.Get().AbsPath(path).SetHeader("Accept", "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"))
	return err == nil, unlessMissing(err)
}

func unlessMissing(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// condition returns whether a condition of an object is true, and its message.
func condition(o *object, kind string) (bool, string) {
	for _, c := range observe.Objects(o, "status", "conditions") {
		if observe.Text(c, "type") == kind {
			return observe.Text(c, "status") == "True", observe.Text(c, "message")
		}
	}
	return false, "it has no status yet"
}
