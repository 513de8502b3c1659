package adminapi_test

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
)

// conforms checks a response against the OpenAPI document.
func (o *office) conforms(t *testing.T, request string, code int, decoded any) {
	t.Helper()
	method, path, _ := strings.Cut(request, " ")
	path, _, _ = strings.Cut(path, "?")
	for pattern, operations := range o.schema["paths"].(map[string]any) {
		operation, ok := operations.(map[string]any)[strings.ToLower(method)].(map[string]any)
		if !ok || !fits(pattern, path) {
			continue
		}
		responses := operation["responses"].(map[string]any)
		response, ok := responses[fmt.Sprint(code)]
		if !ok {
			t.Errorf("%s: status %d is not described", request, code)
			return
		}
		schema := response.(map[string]any)["content"].(map[string]any)["application/json"].(map[string]any)["schema"]
		for _, fault := range o.faults(schema.(map[string]any), decoded, "answer") {
			t.Errorf("%s: %s", request, fault)
		}
		return
	}
	t.Errorf("%s is not described", request)
}

// fits reports whether a path matches a pattern such as /v1/rooms/{room}.
func fits(pattern, path string) bool {
	return slices.EqualFunc(strings.Split(pattern, "/"), strings.Split(path, "/"), func(want, got string) bool {
		return want == got || strings.HasPrefix(want, "{")
	})
}

func (o *office) faults(schema map[string]any, v any, at string) (list []string) {
	if ref, ok := schema["$ref"].(string); ok {
		name := strings.TrimPrefix(ref, "#/components/schemas/")
		schema = o.schema["components"].(map[string]any)["schemas"].(map[string]any)[name].(map[string]any)
	}
	if v == nil && schema["nullable"] == true {
		return nil
	}
	if values, closed := schema["enum"].([]any); closed && !slices.Contains(values, v) {
		return []string{fmt.Sprintf("%s is %v, and should be one of %v", at, v, values)}
	}
	ok := false
	switch schema["type"] {
	case "string":
		_, ok = v.(string)
	case "boolean":
		_, ok = v.(bool)
	case "number":
		_, ok = v.(float64)
	case "integer":
		var n float64
		n, ok = v.(float64)
		ok = ok && n == math.Trunc(n)
		if minimum, has := schema["minimum"].(float64); has && n < minimum {
			list = append(list, fmt.Sprintf("%s is %v, and should be at least %v", at, n, minimum))
		}
	case "array":
		var items []any
		if items, ok = v.([]any); ok {
			for i, item := range items {
				list = append(list, o.faults(schema["items"].(map[string]any), item, fmt.Sprintf("%s[%d]", at, i))...)
			}
		}
	case "object":
		var fields map[string]any
		if fields, ok = v.(map[string]any); ok {
			properties := schema["properties"].(map[string]any)
			for name, field := range fields {
				if of, described := properties[name].(map[string]any); described {
					list = append(list, o.faults(of, field, at+"."+name)...)
				} else {
					list = append(list, at+"."+name+" is not described")
				}
			}
			required, _ := schema["required"].([]any)
			for _, name := range required {
				if _, there := fields[name.(string)]; !there {
					list = append(list, fmt.Sprintf("%s.%s is missing", at, name))
				}
			}
		}
	}
	if !ok {
		list = append(list, fmt.Sprintf("%s is %v, and should be of type %v", at, v, schema["type"]))
	}
	return list
}
