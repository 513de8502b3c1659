package rest

import (
	"net/http"
	"reflect"
	"strconv"
	"strings"
)

// An API contains the parts of an OpenAPI document other than the routes.
type API struct {
	Title, Description, Version string
	Token                       string // what a caller's token needs
	Failure                     any    // a value of the type that errors have

	// The values that struct tags refer to by name: enum:"name" uses Enums, max:"name" Limits, and contains:"name" Types.
	Enums  map[string][]string
	Limits map[string]int64
	Types  map[string]any

	Names map[reflect.Type]string // for types whose own name is taken
}

// A Callback is a request that the server sends to a URL, after a route has been given that URL.
type Callback struct {
	Name, Description string
	URL               string // name of the member of the route's request body that contains the URL
	Headers, Body     any    // only their types matter: a struct whose fields have header tags, and the body
}

// Describe makes the OpenAPI document of the routes.
func Describe(api API, routes []Route) map[string]any {
	s := &schemas{api: &api, named: object{}, types: map[string]reflect.Type{}}
	paths := object{}
	for i := range routes {
		r := &routes[i]
		path, _ := paths[r.Path()].(object)
		if path == nil {
			path = object{}
			paths[r.Path()] = path
		}
		path[strings.ToLower(r.Method())] = s.operation(r)
	}

	return object{
		"openapi": "3.0.3",
		"info": object{
			"title": api.Title, "version": api.Version, "description": api.Description,
			"license": object{"name": "Apache-2.0", "url": "https://www.apache.org/licenses/LICENSE-2.0"},
		},
		"servers":  []any{object{"url": "/"}},
		"security": []any{object{"token": []any{}}},
		"paths":    paths,
		"components": object{
			"schemas":         s.named,
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": api.Token}},
		},
	}
}

// operation makes the part of the document about one route.
func (s *schemas) operation(r *Route) object {
	inputs := fieldsOf(r.in)
	operation := object{"operationId": operationID(r), "summary": r.Summary, "description": r.Access, "responses": s.responses(r)}
	if r.Public {
		operation["security"] = []any{}
	}
	if len(inputs.parameters) > 0 {
		operation["parameters"] = s.parameters(inputs)
	}
	if len(inputs.body) > 0 {
		operation["requestBody"] = object{"required": len(inputs.required) > 0, "content": content(s.request(inputs.body, inputs.required))}
	}

	if c := r.Callback; c != nil {
		operation["callbacks"] = object{c.Name: object{"{$request.body#/" + c.URL + "}": object{"post": object{
			"summary": c.Description, "security": []any{}, "parameters": s.parameters(fieldsOf(reflect.TypeOf(c.Headers))),
			"requestBody": object{"required": true, "content": content(s.of(reflect.TypeOf(c.Body), inResponse))},
			"responses":   object{"2XX": object{"description": "Received. After any other response, it is sent again."}},
		}}}}
	}
	return operation
}

func (s *schemas) parameters(inputs *fields) (list []any) {
	for _, p := range inputs.parameters {
		described := s.field(p.field, inRequest)
		delete(described, "description")
		list = append(list, object{"name": p.name, "in": p.in, "required": p.in == inPath, "description": p.field.Tag.Get("doc"), "schema": described})
	}
	return list
}

func (s *schemas) responses(r *Route) object {
	failure := content(s.of(reflect.TypeOf(s.api.Failure), inResponse))
	response := object{}
	if d, ok := reflect.Zero(r.out).Interface().(Download); ok {
		for _, mediaType := range d.MediaTypes() {
			response[mediaType] = object{"schema": object{"type": "string", "format": "binary"}}
		}
	} else {
		response = content(s.of(r.out, inResponse))
	}

	responses := object{
		"200":     object{"description": "Done.", "content": response},
		"default": object{"description": "What went wrong, and what to do.", "content": failure},
	}
	for status, meaning := range r.Statuses {
		failed := object{"description": meaning, "content": failure}
		if status == http.StatusTooManyRequests || status == http.StatusServiceUnavailable {
			failed["headers"] = object{"Retry-After": object{"description": "seconds to wait, if known", "schema": object{"type": "integer"}}}
		}
		responses[strconv.Itoa(status)] = failed
	}
	return responses
}

func content(schema object) object {
	return object{"application/json": object{"schema": schema}}
}

// operationID names a route for client generators. Path parameters are left out, except that one at the end becomes
// "one": GET /v1/rooms/{room} gives get_rooms_one.
func operationID(r *Route) string {
	id := strings.ToLower(r.Method())
	for part := range strings.SplitSeq(strings.TrimPrefix(r.Path(), "/v1/"), "/") {
		if !strings.HasPrefix(part, "{") {
			id += "_" + part
		} else if strings.HasSuffix(r.Path(), part) {
			id += "_one"
		}
	}
	return id
}
