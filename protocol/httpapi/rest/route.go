// Package rest makes HTTP APIs from tables of routes. One table defines the handlers, who
// may call them, and the OpenAPI document, so that the three cannot differ. The package
// does not know what the operations do, or who their callers are.
package rest

import (
	"context"
	"net/http"
	"reflect"
	"strings"
)

// A Route is one operation.
type Route struct {
	Pattern string // METHOD /path/{parameter}
	Summary string
	Access  string // who may call it, for the document
	Public  bool   // anybody may call it, without a token
	// Statuses are the statuses other than 200 that it may return, and what they mean.
	Statuses map[int]string
	Callback *Callback // nil: it causes no requests
	// Serve decodes a request and carries it out.
	Serve func(ctx context.Context, r *http.Request) (any, error)

	in, out reflect.Type
}

// A Download is a response that is not JSON, and writes itself.
type Download interface {
	Send(w http.ResponseWriter, r *http.Request)
	MediaTypes() []string // called on a nil pointer, for the document
}

// Method returns the HTTP method of the route's pattern.
func (r *Route) Method() string { m, _, _ := strings.Cut(r.Pattern, " "); return m }

// Path returns the path of the route's pattern.
func (r *Route) Path() string { _, p, _ := strings.Cut(r.Pattern, " "); return p }

// Op makes a route from a function. In is a struct. Its tags say which parts of the request
// fill its fields: path:"name" and query:"name" for the URL, header:"Name" for a header,
// json:"name" for the body. A field for a parameter that may be repeated is a list.
func Op[In, Out any](pattern, summary string, do func(context.Context, *In) (Out, error)) Route {
	return newRoute(pattern, summary, fieldsOf(reflect.TypeFor[In]()), do)
}

// StrictOp is Op, but refuses two things that Op tolerates: a body that is not UTF-8, whose
// text would be changed, and members in the body of an operation that takes none.
func StrictOp[In, Out any](pattern, summary string, do func(context.Context, *In) (Out, error)) Route {
	takes := fieldsOf(reflect.TypeFor[In]())
	takes.strict = true
	return newRoute(pattern, summary, takes, do)
}

func newRoute[In, Out any](pattern, summary string, takes *fields, do func(context.Context, *In) (Out, error)) Route {
	return Route{
		Pattern: pattern, Summary: summary, in: reflect.TypeFor[In](), out: reflect.TypeFor[Out](),
		Serve: func(ctx context.Context, r *http.Request) (any, error) {
			in := new(In)
			if err := takes.decode(r, in); err != nil {
				return nil, err
			}
			return do(ctx, in)
		},
	}
}
