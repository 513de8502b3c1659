package observe

import "k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

// Text returns a string field of an object; empty if it has none.
func Text(o *unstructured.Unstructured, path ...string) string {
	s, _, _ := unstructured.NestedString(o.Object, path...)
	return s
}

// Objects returns a field that is a list of objects.
func Objects(o *unstructured.Unstructured, path ...string) (list []*unstructured.Unstructured) {
	items, _, _ := unstructured.NestedSlice(o.Object, path...)
	for _, item := range items {
		if m, ok := item.(map[string]any); ok {
			list = append(list, &unstructured.Unstructured{Object: m})
		}
	}
	return list
}
