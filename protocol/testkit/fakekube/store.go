// Package fakekube is a Kubernetes API server for tests. It keeps objects in memory, and serves discovery, get, list,
// watch, create, update, patch and delete, reviews, and the subresources scale and portforward. It validates nothing,
// and runs no workloads: a test plays the controllers that it needs, and injects faults with Fail and Intercept.
//
// The key of an object is NAMESPACE/RESOURCE/NAME, such as "barrage/secrets/ca" or "/namespaces/barrage". A pattern is
// a key with the wildcards of path.Match. Where a function takes an object, that is JSON text or any value to encode.
//
// The package uses no Kubernetes library, so that it adds nothing to the build of a test.
package fakekube

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
)

// An Object is a decoded JSON object.
type Object = map[string]any

// A Cluster is the API server of one cluster. Its methods are safe for concurrent use, also in interceptors.
type Cluster struct {
	Name string
	URL  string // set by Serve

	// Set these before the first request.
	Version  string // of Kubernetes
	Token    string // that the Secrets of service accounts get
	PageSize int    // the most items in a page of a list, if the client asks for pages; 0: the client's limit
	// Forward serves a request to forward a port of a pod that exists.
	Forward func(w http.ResponseWriter, r *http.Request, pod string)

	t testing.TB

	mu           sync.Mutex                   // guards the fields below
	objects      map[string]Object            // by key; a change replaces the whole object
	history      []event                      // its length is the cluster's resource version
	changed      chan struct{}                // closed by the next change
	kinds        map[string]map[string]string // by API version and resource
	faults       map[string]int               // see Fail
	interceptors []func(*Request) int
}

// An event is a change of an object, as a watch reports it.
type event struct {
	change string // ADDED, MODIFIED or DELETED
	key    string
	object Object
}

// New returns a cluster with the built-in kinds, and no object but the namespace kube-system. It does not listen.
func New(t testing.TB, name string) *Cluster {
	c := &Cluster{
		Name: name, Version: "v1.34.1", Token: "token-of-" + name, t: t,
		objects: map[string]Object{}, changed: make(chan struct{}), kinds: map[string]map[string]string{}, faults: map[string]int{},
	}
	for apiVersion, kinds := range builtIn {
		c.Install(apiVersion, strings.Fields(kinds)...)
	}
	c.Put("/namespaces/kube-system", "{}")
	return c
}

// Put creates or replaces an object. The key sets its name and namespace. If it names its apiVersion and kind,
// the cluster serves that kind from now on.
func (c *Cluster) Put(key string, object any) { c.Replace("", map[string]any{key: object}) }

// Delete deletes the objects that match a pattern.
func (c *Cluster) Delete(pattern string) { c.Replace(pattern, nil) }

// Replace puts objects by their keys, and deletes all others that match a pattern, in one step.
func (c *Cluster) Replace(pattern string, objects map[string]any) {
	c.mu.Lock()
	defer c.mu.Unlock()

	for _, key := range c.keys(pattern) {
		if objects[key] == nil {
			c.remove(key)
		}
	}
	for key, object := range objects {
		c.store(key, decode[Object](c.t, object))
	}
}

// Patch applies a JSON merge patch to an object, which must exist.
func (c *Cluster) Patch(key string, patch any) {
	Update(c, key, func(o *Object) { *o = merge(*o, decode[Object](c.t, patch)) })
}

// Update changes an object, which must exist, in one step. change must not call the cluster.
func Update[T any](c *Cluster, key string, change func(*T)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.objects[key] == nil {
		c.t.Errorf("%s has no object %s to change", c.Name, key)
		return
	}

	object := decode[T](c.t, c.objects[key])
	change(&object)
	c.store(key, decode[Object](c.t, object))
}

// Get returns a copy of an object, or the zero value if there is none.
func Get[T any](c *Cluster, key string) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	return decode[T](c.t, c.objects[key])
}

// Keys returns the sorted keys of the objects that match a pattern.
func (c *Cluster) Keys(pattern string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.keys(pattern)
}

// Has reports whether any object matches a pattern.
func (c *Cluster) Has(pattern string) bool { return len(c.Keys(pattern)) > 0 }

func (c *Cluster) keys(pattern string) (keys []string) {
	for key := range c.objects {
		if matches, _ := path.Match(pattern, key); matches {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// store adds the metadata that an API server sets, and stores the object unless nothing has changed.
func (c *Cluster) store(key string, o Object) {
	old := c.objects[key]
	namespace, _, _ := strings.Cut(key, "/")
	metadata := Object{
		"name":            path.Base(key),
		"uid":             cmp.Or(text(o, "metadata.uid"), text(old, "metadata.uid"), fmt.Sprint(c.Name, "-", len(c.history))),
		"resourceVersion": text(old, "metadata.resourceVersion"),
	}
	if namespace != "" {
		metadata["namespace"] = namespace
	}
	o = merge(o, Object{"metadata": metadata})
	if reflect.DeepEqual(o, old) {
		return
	}

	if apiVersion := text(o, "apiVersion"); apiVersion != "" {
		c.install(apiVersion, text(o, "kind"))
	}
	change := "MODIFIED"
	if old == nil {
		change = "ADDED"
	}
	c.objects[key] = c.record(change, key, o)
}

func (c *Cluster) remove(key string) {
	c.record("DELETED", key, c.objects[key])
	delete(c.objects, key)
}

// record adds a change to the history, and returns the object with its new resource version.
func (c *Cluster) record(change, key string, o Object) Object {
	o = merge(o, Object{"metadata": Object{"resourceVersion": strconv.Itoa(len(c.history) + 1)}})
	c.history = append(c.history, event{change, key, o})

	close(c.changed)
	c.changed = make(chan struct{})
	return o
}

// decode converts JSON text, or any value, to a T that shares no memory with it.
func decode[T any](t testing.TB, from any) (to T) {
	data, err := json.Marshal(from)
	if literal, isText := from.(string); isText {
		data = []byte(literal)
	}
	if err == nil {
		err = json.Unmarshal(data, &to)
	}
	if err != nil {
		t.Errorf("decode %s: %v", data, err)
	}
	return to
}

// merge returns the result of a JSON merge patch (RFC 7386). It changes neither argument.
func merge(base, patch Object) Object {
	merged := Object{}
	maps.Copy(merged, base)
	for name, value := range patch {
		switch value := value.(type) {
		case nil:
			delete(merged, name)
		case Object:
			below, _ := base[name].(Object)
			merged[name] = merge(below, value)
		default:
			merged[name] = value
		}
	}
	return merged
}

// lookup returns the value at a path such as "metadata.name", or nil.
func lookup(value any, fieldPath string) any {
	for name := range strings.SplitSeq(fieldPath, ".") {
		object, _ := value.(Object)
		value = object[name]
	}
	return value
}

// text is like lookup, for a string.
func text(value any, fieldPath string) string {
	s, _ := lookup(value, fieldPath).(string)
	return s
}
