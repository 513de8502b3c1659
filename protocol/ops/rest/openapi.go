package rest

import (
	"encoding"
	"reflect"
	"strings"
	"time"
)

// object is a piece of JSON.
type object = map[string]any

// An API holds the parts of an OpenAPI document other than the routes.
type API struct {
	Title, Description, Version string
	Token                       string // what a caller's token needs
	Failure                     any    // a value of the type that errors have
}

// Describe makes the OpenAPI document of the routes.
func Describe(api API, routes []Route) map[string]any {
	schemas := object{}
	paths := object{}
	failure := object{"description": "What went wrong, and what to do.", "content": content(schema(reflect.TypeOf(api.Failure), schemas))}
	for i := range routes {
		r := &routes[i]
		path, _ := paths[r.Path()].(object)
		if path == nil {
			path = object{}
			paths[r.Path()] = path
		}
		path[strings.ToLower(r.Method())] = describe(r, schemas, failure)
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
			"schemas":         schemas,
			"securitySchemes": object{"token": object{"type": "http", "scheme": "bearer", "bearerFormat": "JWT", "description": api.Token}},
		},
	}
}

// describe makes the part of the document about one route.
func describe(r *Route, schemas, failure object) object {
	takes := fieldsOf(r.in)
	operation := object{
		"operationId": operationID(r),
		"summary":     r.Summary,
		"description": r.Access,
		"responses": object{
			"200":     object{"description": "Done.", "content": content(schema(r.out, schemas))},
			"default": failure,
		},
	}
	if r.Public {
		operation["security"] = []any{}
	}
	if len(takes.parameters) > 0 {
		list := []any{}
		for _, p := range takes.parameters {
			list = append(list, object{
				"name": p.name, "in": p.in, "required": p.in == inPath, "description": p.field.Tag.Get("doc"), "schema": schema(p.field.Type, schemas),
			})
		}
		operation["parameters"] = list
	}
	if len(takes.body) > 0 {
		operation["requestBody"] = object{"required": true, "content": content(request(takes.body))}
	}
	return operation
}

func content(schema object) object {
	return object{"application/json": object{"schema": schema}}
}

// operationID is the name of a route for client generators, such as
// post_regions_drain.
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

// request is the schema of a request's body. It does not refer to the schemas of
// answers, because a nested member that answers always have is optional in requests.
func request(fields []reflect.StructField) object {
	properties, required := object{}, []any{}
	for _, f := range fields {
		name, always := jsonName(f)
		properties[name] = documented(schema(f.Type, nil), f)
		if always {
			required = append(required, name)
		}
	}
	s := object{"type": "object", "properties": properties, "additionalProperties": false}
	if len(required) > 0 {
		s["required"] = required
	}
	return s
}

var (
	timeType = reflect.TypeFor[time.Time]()
	textType = reflect.TypeFor[encoding.TextMarshaler]()
)

// schema describes a type as encoding/json writes it. It adds structs to named and
// refers to them. If named is nil, it describes them in place, and no member is
// required.
func schema(t reflect.Type, named object) object {
	switch {
	case t == timeType:
		return object{"type": "string", "format": "date-time"}
	case t.Kind() == reflect.Pointer:
		return schema(t.Elem(), named)
	case t.Implements(textType), t.Kind() == reflect.String:
		return object{"type": "string"}
	}
	switch t.Kind() { //nolint:exhaustive // the default case reports an unsupported kind
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Int, reflect.Int64, reflect.Uint32, reflect.Uint64:
		return object{"type": "integer", "minimum": 0}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return object{"type": "string", "format": "byte"}
		}
		return object{"type": "array", "items": schema(t.Elem(), named)}
	case reflect.Struct:
		return structSchema(t, named)
	}
	panic("rest: no schema for " + t.String())
}

func structSchema(t reflect.Type, named object) object {
	name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
	reference := object{"$ref": "#/components/schemas/" + name}
	if _, known := named[name]; known {
		return reference
	}
	properties, required := object{}, []any{}
	s := object{"type": "object", "properties": properties}
	if named != nil {
		named[name] = s // before its fields, which may refer to it
	}
	for _, f := range reflect.VisibleFields(t) {
		key, always := jsonName(f)
		if !f.IsExported() || key == "-" {
			continue
		}
		properties[key] = documented(schema(f.Type, named), f)
		if always {
			required = append(required, key)
		}
	}
	if named == nil {
		s["additionalProperties"] = false
		return s
	}
	if len(required) > 0 {
		s["required"] = required
	}
	return reference
}

// documented adds a field's description. It skips references, where a description has
// no effect.
func documented(s object, f reflect.StructField) object {
	if doc := f.Tag.Get("doc"); doc != "" && s["$ref"] == nil {
		s["description"] = doc
	}
	return s
}
