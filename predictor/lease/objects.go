package lease

import (
	"context"
	"encoding/json"
	"fmt"

	core "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
)

// Objects reads and replaces objects in the namespace of the Lease. In its methods, group is a path such as
// /apis/apps/v1, and name is one such as deployments/edge/scale.
type Objects struct {
	api       rest.Interface
	namespace string
}

// Objects returns a client with its own rate limit.
func (c Config) Objects() (Objects, error) {
	// The client for pods works for any API group, because the methods below use absolute paths.
	pods, err := c.Pods()
	return Objects(pods), err
}

// Get reads an object.
func (o Objects) Get(ctx context.Context, group, name string, into any) error {
	result := o.api.Get().AbsPath(group, "namespaces", o.namespace, name).Do(ctx)
	if err := result.Error(); err != nil {
		return fmt.Errorf("get %s: %w", name, err)
	}
	body, _ := result.Raw() // the same error was checked above, where it includes the server's message
	return json.Unmarshal(body, into)
}

// Update replaces an object. It fails with a conflict if the object has changed since it was read.
func (o Objects) Update(ctx context.Context, group, name string, object any) error {
	body, err := json.Marshal(object)
	if err == nil {
		err = o.api.Put().AbsPath(group, "namespaces", o.namespace, name).Param("fieldManager", "barrage-predictor").
			SetHeader("Content-Type", "application/json").Body(body).Do(ctx).Error()
	}
	if err != nil {
		return fmt.Errorf("update %s: %w", name, err)
	}
	return nil
}

// EditConfigMap passes the binary data of a ConfigMap to edit, and writes it back if edit returns true.
func (o Objects) EditConfigMap(ctx context.Context, name string, edit func(data map[string][]byte) bool) error {
	m := core.ConfigMap{BinaryData: map[string][]byte{}}
	if err := o.Get(ctx, "/api/v1", "configmaps/"+name, &m); err != nil {
		return err
	}
	if !edit(m.BinaryData) {
		return nil
	}
	return o.Update(ctx, "/api/v1", "configmaps/"+name, &m)
}
