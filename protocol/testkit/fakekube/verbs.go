package fakekube

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// respond serves a request that has one response.
func (c *Cluster) respond(r *Request) (response Object, status int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	old := c.objects[r.Key()]
	switch {
	case r.Resource == "":
		if document := c.discover(r); document != nil {
			return document, http.StatusOK
		}
		return nil, http.StatusNotFound
	case r.Verb == "list":
		return c.list(r), http.StatusOK
	case strings.HasSuffix(r.Resource, "reviews"):
		return r.typed(r.Object), http.StatusCreated // unless an interceptor has set its status, it allows nothing
	case old == nil && r.Verb != "create" && r.Verb != "apply":
		return nil, http.StatusNotFound
	case old != nil && r.Verb == "create":
		return nil, http.StatusConflict
	case r.Verb == "update" && text(r.Object, "metadata.resourceVersion") != text(old, "metadata.resourceVersion"):
		return nil, http.StatusConflict
	case r.Verb == "delete":
		c.remove(r.Key())
		return r.typed(old), http.StatusOK
	case r.Verb != "get":
		c.write(r, old)
	}

	current := c.objects[r.Key()]
	if r.Subresource == "scale" {
		return merge(replicasOf(current), Object{"apiVersion": "autoscaling/v1", "kind": "Scale", "metadata": current["metadata"]}), http.StatusOK
	}
	return r.typed(current), http.StatusOK
}

// typed returns an object with the API version and the kind of the request.
func (r *Request) typed(o Object) Object {
	return merge(o, Object{"apiVersion": r.apiVersion, "kind": r.kind})
}

func replicasOf(o Object) Object {
	return Object{"spec": Object{"replicas": lookup(o, "spec.replicas")}}
}

// write stores the object of a request. Server-side apply is a merge patch here: fields have no managers.
func (c *Cluster) write(r *Request, old Object) {
	o := r.Object
	if r.Subresource == "scale" {
		o = merge(old, replicasOf(o))
	} else if r.Method == http.MethodPatch {
		o = merge(old, o)
	}

	// Two of Kubernetes' own controllers act at once.
	if text(o, "type") == "kubernetes.io/service-account-token" {
		o = merge(o, Object{"data": Object{"token": base64.StdEncoding.EncodeToString([]byte(c.Token))}})
	}
	if r.kind == "CustomResourceDefinition" {
		versions, _ := lookup(o, "spec.versions").([]any)
		for _, version := range versions {
			c.install(text(o, "spec.group")+"/"+text(version, "name"), text(o, "spec.names.kind"))
		}
	}
	c.store(r.Key(), o)
}

// list returns a page of objects, sorted by their keys. The token for the next page is the last key of this one.
func (c *Cluster) list(r *Request) Object {
	query := r.URL.Query()
	limit, _ := strconv.Atoi(query.Get("limit"))
	if limit > 0 && c.PageSize > 0 {
		limit = min(limit, c.PageSize)
	}

	keys := slices.DeleteFunc(c.keys(r.pattern()), func(key string) bool {
		return key <= query.Get("continue") || !c.selects(r, c.objects[key])
	})
	metadata := Object{"resourceVersion": strconv.Itoa(len(c.history))}
	if limit > 0 && len(keys) > limit {
		keys = keys[:limit]
		metadata["continue"] = keys[limit-1]
	}

	items := []Object{}
	for _, key := range keys {
		items = append(items, r.typed(c.objects[key]))
	}
	return Object{"apiVersion": r.apiVersion, "kind": r.kind + "List", "metadata": metadata, "items": items}
}

// watch streams the changes after the request's resource version, until the request ends.
func (c *Cluster) watch(w http.ResponseWriter, r *Request) {
	seen, err := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	if err != nil {
		c.t.Errorf("a watch has no start version: %v", err)
	}

	for {
		c.mu.Lock()
		events := c.history[seen:]
		changed := c.changed
		c.mu.Unlock()
		seen += len(events)

		for _, e := range events {
			if matches, _ := path.Match(r.pattern(), e.key); matches && c.selects(r, e.object) {
				_ = json.NewEncoder(w).Encode(Object{"type": e.change, "object": r.typed(e.object)}) // an error ends the request
			}
		}
		_ = http.NewResponseController(w).Flush()

		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

// pattern matches the keys of a list or a watch.
func (r *Request) pattern() string { return cmp.Or(r.Namespace, "*") + "/" + r.Resource + "/*" }

// requirement matches the first part of a selector such as "app=edge,tier in (a,b)".
var requirement = regexp.MustCompile(`^([\w./-]+)(?:=([\w.-]*)| in \(([\w.,-]*)\))(?:,|$)`)

// selects reports whether an object matches the label selector and the field selector of a request.
func (c *Cluster) selects(r *Request, o Object) bool {
	labels, _ := lookup(o, "metadata.labels").(Object)
	label := func(name string) any { return labels[name] }
	field := func(name string) any { return lookup(o, name) }
	return c.satisfies(r.URL.Query().Get("labelSelector"), label) && c.satisfies(r.URL.Query().Get("fieldSelector"), field)
}

func (c *Cluster) satisfies(selector string, valueOf func(name string) any) bool {
	for selector != "" {
		match := requirement.FindStringSubmatch(selector)
		if match == nil {
			c.t.Errorf("the selector %q is not supported", selector)
			return false
		}

		value, isSet := valueOf(match[1]).(string)
		if allowed := strings.Split(match[2]+match[3], ","); !isSet || !slices.Contains(allowed, value) {
			return false
		}
		selector = selector[len(match[0]):]
	}
	return true
}
