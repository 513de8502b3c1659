package rest

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"strings"
	"time"
)

// object is a piece of JSON.
type object = map[string]any

// schemas describes Go types as encoding/json writes them. Besides json, it reads these tags:
//
//	doc:"text"       the description
//	enum:"name"      the values are API.Enums[name]
//	max:"name"       the largest number, length or count is API.Limits[name]
//	signed:"yes"     an integer can be negative
//	contains:"name"  a json.RawMessage has the form of API.Types[name]
type schemas struct {
	api   *API
	named object                  // the document's components
	types map[string]reflect.Type // of named
}

// A use reports whether a type is read from requests, or written in responses.
type use bool

const (
	// Structs of requests are described in place, because a nested member that responses always
	// have is optional in requests.
	inRequest  use = true
	inResponse use = false
)

// of returns the OpenAPI schema of a Go type.
func (s *schemas) of(t reflect.Type, as use) object {
	// A Patch[T] is described as a T that may be null.
	if value, ok := patched(t); ok {
		described := s.of(value, as)
		described["nullable"] = true
		return described
	}

	switch {
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t.Kind() == reflect.Pointer:
		return s.of(t.Elem(), as)
	case t.Implements(reflect.TypeFor[encoding.TextMarshaler]()), t.Kind() == reflect.String:
		return object{"type": "string"}
	}

	switch t.Kind() { //nolint:exhaustive // other kinds are reported below
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.Int, reflect.Int64, reflect.Uint32, reflect.Uint64: // int32 has a sign, so it is too small for uint32
		return object{"type": "integer", "format": "int64", "minimum": 0}
	case reflect.Float64:
		return object{"type": "number", "format": "double"}
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return object{"type": "string", "format": "byte"}
		}
		return object{"type": "array", "items": s.of(t.Elem(), as)}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem(), as)}
	case reflect.Struct:
		if as == inRequest {
			return s.request(reflect.VisibleFields(t), nil)
		}
		return s.response(t)
	}
	panic("rest: no schema for " + t.String())
}

// request describes an object in a request.
func (s *schemas) request(fields []reflect.StructField, required []string) object {
	properties := object{}
	for _, f := range fields {
		if name, _ := jsonName(f); isMember(f) {
			properties[name] = s.field(f, inRequest)
		}
	}

	described := object{"type": "object", "properties": properties, "additionalProperties": false}
	if len(required) > 0 {
		described["required"] = required
	}
	return described
}

// response adds a struct to the components, and returns a reference to it.
func (s *schemas) response(t reflect.Type) object {
	name := cmp.Or(s.api.Names[t], strings.ToUpper(t.Name()[:1])+t.Name()[1:])
	reference := object{"$ref": "#/components/schemas/" + name}
	if known := s.types[name]; known == t {
		return reference
	} else if known != nil {
		panic("rest: " + t.String() + " and " + known.String() + " have the same name")
	}

	properties := object{}
	required := []string{}
	described := object{"type": "object", "properties": properties}
	s.named[name] = described
	s.types[name] = t // before its fields, which may refer to it

	for _, f := range reflect.VisibleFields(t) {
		if !isMember(f) {
			continue
		}
		key, always := jsonName(f)
		properties[key] = s.field(f, inResponse)

		// The members of an embedded pointer are missing when it is nil.
		inEmbeddedPointer := len(f.Index) > 1 && t.Field(f.Index[0]).Type.Kind() == reflect.Pointer
		if always && !inEmbeddedPointer {
			required = append(required, key)
		}
	}
	if len(required) > 0 {
		described["required"] = required
	}
	return reference
}

// isMember reports whether a field is a member of its struct's JSON.
func isMember(f reflect.StructField) bool {
	name, _ := jsonName(f)
	return f.IsExported() && !f.Anonymous && name != "-"
}

// field returns the schema of a struct field, with its tags applied. A $ref gets no description, because OpenAPI 3.0
// ignores the keys next to a $ref.
func (s *schemas) field(f reflect.StructField, as use) object {
	if f.Type == reflect.TypeFor[json.RawMessage]() {
		return s.of(reflect.TypeOf(lookUp(s.api.Types, f, "contains")), as)
	}

	described := s.of(f.Type, as)
	if doc := f.Tag.Get("doc"); doc != "" && described["$ref"] == nil {
		described["description"] = doc
	}
	if _, always := jsonName(f); always && as == inResponse && f.Type.Kind() == reflect.Pointer && described["$ref"] == nil {
		described["nullable"] = true
	}

	if f.Tag.Get("enum") != "" {
		value := described
		if items, ok := described["items"].(object); ok {
			value = items
		}
		value["enum"] = lookUp(s.api.Enums, f, "enum")
	}
	if f.Tag.Get("signed") != "" {
		delete(described, "minimum")
	}
	if f.Tag.Get("max") != "" {
		keyword := map[any]string{"integer": "maximum", "string": "maxLength", "array": "maxItems"}[described["type"]]
		described[keyword] = lookUp(s.api.Limits, f, "max")
	}
	return described
}

// lookUp returns what a field's tag names.
func lookUp[V any](table map[string]V, f reflect.StructField, tag string) V {
	v, ok := table[f.Tag.Get(tag)]
	if !ok {
		panic("rest: the API does not define the " + tag + " of the field " + f.Name)
	}
	return v
}
