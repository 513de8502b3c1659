package render

import (
	"encoding/json"
	"fmt"
	"maps"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// newObject returns an object. spec has Kubernetes' own type, or is an object if the kind
// belongs to another project.
func newObject(apiVersion, kind, name string, spec any) object {
	if _, ok := spec.(object); !ok {
		spec = plain(spec)
	}
	return object{"apiVersion": apiVersion, "kind": kind, "metadata": object{"name": name}, "spec": spec}
}

// plain returns a value of one of Kubernetes' types as maps and lists. It leaves out
// empty structs, which stand for fields that are not set: in a patch they would
// replace what the base has.
func plain(v any) any {
	b, err := json.Marshal(v)
	var p any
	if err == nil {
		err = json.Unmarshal(b, &p)
	}
	if err != nil {
		panic(fmt.Sprintf("render: %v", err)) // cannot happen: it is what the API server reads
	}

	prune(p)
	return p
}

// prune removes nulls and empty maps from v, at every depth.
func prune(v any) {
	switch v := v.(type) {
	case list:
		for _, one := range v {
			prune(one)
		}
	case object:
		maps.DeleteFunc(v, func(_ string, field any) bool {
			prune(field)
			inner, ok := field.(object)
			return field == nil || ok && len(inner) == 0
		})
	}
}

// annotate replaces all annotations of an object with the given one, and returns the object.
func annotate(o object, key, value string) object {
	o["metadata"].(object)["annotations"] = object{key: value}
	return o
}

// labelled is the label by which the pods of a part are selected.
func labelled(name string) map[string]string {
	return map[string]string{"app.kubernetes.io/name": name}
}

func quantity(n int64) resource.Quantity { return *resource.NewQuantity(n, resource.BinarySI) }

func resources(cpu string, memory int64) corev1.ResourceRequirements {
	return corev1.ResourceRequirements{
		Requests: corev1.ResourceList{"cpu": resource.MustParse(cpu), "memory": quantity(memory)},
		Limits:   corev1.ResourceList{"memory": quantity(memory)},
	}
}

// goMemory makes Go collect garbage more often above 90 % of the container's memory
// limit. The remaining 10 % are for memory that the kernel uses for the process, such
// as socket buffers. It counts towards the same limit, but Go does not know about it.
func goMemory(memory int64) corev1.EnvVar {
	return corev1.EnvVar{Name: "GOMEMLIMIT", Value: fmt.Sprintf("%dMiB", memory/10*9>>20)}
}
