package fakekube

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"strings"
)

// A Request is a request to a cluster. Its URL lacks the cluster's name.
type Request struct {
	*http.Request
	Verb string // get, list, watch, create, update, patch, apply or delete

	// Resource is empty for the version and for discovery.
	Namespace, Resource, Name, Subresource string

	// Object is the decoded body, or nil. An interceptor answers a review by setting its status.
	Object Object

	apiVersion string
	kind       string
}

// Key returns the key of the object that the request is about.
func (r *Request) Key() string { return r.Namespace + "/" + r.Resource + "/" + r.Name }

// Decode returns the body of a request as a T.
func Decode[T any](c *Cluster, r *Request) T { return decode[T](c.t, r.Object) }

// Fail makes requests fail with an HTTP status, or succeed again if that is 0. The target is "*" for all
// requests, a resource such as "pods", an object such as "pods/core-0", or a path such as "/version".
func (c *Cluster) Fail(target string, status int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults[target] = status
}

// Intercept adds a function that sees each request before the cluster serves it, unless Fail or an earlier function has
// rejected it. The function returns an HTTP status to reject the request, or else 0. It may block, and change objects.
func (c *Cluster) Intercept(interceptor func(*Request) (status int)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.interceptors = append(c.interceptors, interceptor)
}

// ServeHTTP implements http.Handler.
func (c *Cluster) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	r := c.parse(request)
	w.Header().Set("Content-Type", "application/json")

	var response Object
	status := c.admit(r)
	switch {
	case status != 0:
	case r.Subresource == "portforward" && c.Has(r.Key()):
		c.Forward(w, request, r.Name)
		return
	case r.Verb == "watch":
		c.watch(w, r)
		return
	default:
		response, status = c.respond(r)
	}

	if status >= http.StatusBadRequest {
		response = failure(r, status)
	}
	w.WriteHeader(status)
	_ = json.NewEncoder(w).Encode(response) // the client may have gone
}

// parse reads a request with a path such as /apis/apps/v1/namespaces/barrage/deployments/edge/scale.
func (c *Cluster) parse(request *http.Request) *Request {
	r := &Request{Request: request}
	parts := strings.Split(strings.Trim(r.URL.Path, "/"), "/")
	next := func() (part string) {
		if len(parts) > 0 {
			part, parts = parts[0], parts[1:]
		}
		return part
	}

	if next() == "apis" {
		r.apiVersion = next() + "/"
	}
	r.apiVersion += next()
	if len(parts) > 2 && parts[0] == "namespaces" {
		next()
		r.Namespace = next()
	}
	r.Resource = next()
	r.Name = next()
	r.Subresource = next()

	// Port forwarding takes over the connection, and a request that no server has received may lack a body.
	if r.Subresource != "portforward" && r.Body != nil {
		if body, err := io.ReadAll(r.Body); err == nil && len(body) > 0 {
			r.Object = decode[Object](c.t, string(body))
		}
	}

	r.Verb = verbOf(r)
	if r.Verb == "create" {
		r.Name = cmp.Or(r.Name, text(r.Object, "metadata.name"))
	}
	return r
}

func verbOf(r *Request) string {
	switch {
	case r.Method == http.MethodPost:
		return "create"
	case r.Method == http.MethodPut:
		return "update"
	case strings.HasPrefix(r.Header.Get("Content-Type"), "application/apply-patch"):
		return "apply"
	case r.URL.Query().Get("watch") == "true":
		return "watch"
	case r.Method == http.MethodGet && r.Resource != "" && r.Name == "":
		return "list"
	}
	return strings.ToLower(r.Method)
}

// admit returns the status with which a request is rejected, or 0.
func (c *Cluster) admit(r *Request) (status int) {
	c.mu.Lock()
	status = cmp.Or(c.faults["*"], c.faults[r.URL.Path], c.faults[r.Resource], c.faults[r.Resource+"/"+r.Name])
	interceptors := c.interceptors
	c.mu.Unlock()

	for _, intercept := range interceptors {
		if status == 0 {
			status = intercept(r)
		}
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	r.kind = c.kinds[r.apiVersion][r.Resource]
	if status == 0 && r.Resource != "" && r.kind == "" {
		return http.StatusNotFound
	}
	return status
}

// failure returns the Status object of a failed request. For most reasons, clients fall back on the code.
func failure(r *Request, status int) Object {
	o := Object{"apiVersion": "v1", "kind": "Status", "status": "Failure", "code": status, "message": http.StatusText(status)}
	switch {
	case status == http.StatusNotFound:
		o["message"] = r.URL.Path + " not found"
	case status == http.StatusConflict && r.Verb == "create":
		o["reason"] = "AlreadyExists"
	}
	return o
}
