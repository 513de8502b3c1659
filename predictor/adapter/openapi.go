package adapter

import (
	"maps"

	"k8s.io/metrics/pkg/apis/external_metrics/v1beta1"
)

// object is a JSON object.
type object = map[string]any

// schemaName is the name of the definition in both documents.
const schemaName = "io.k8s.metrics.pkg.apis.external_metrics.v1beta1." + listKind

// openAPI2 describes the metrics in the older form, which the API server merges into
// its own document.
func openAPI2() object {
	return object{
		"swagger": "2.0", "info": info(),
		"paths": paths("#/definitions/", func(schema object) object {
			return object{"schema": schema}
		}, object{"type": "string"}),
		"definitions": object{schemaName: valueList()},
	}
}

// openAPI3 describes the metrics in the newer form, which kubectl explain reads.
func openAPI3() object {
	stringType := object{"schema": object{"type": "string"}}
	return object{
		"openapi": "3.0.0", "info": info(),
		"paths": paths("#/components/schemas/", func(schema object) object {
			return object{"content": object{"application/json": object{"schema": schema}}}
		}, stringType),
		"components": object{"schemas": object{schemaName: valueList()}},
	}
}

func info() object {
	return object{"title": "barrage predictor", "version": v1beta1.SchemeGroupVersion.Version}
}

func kind() object {
	return object{"group": v1beta1.GroupName, "version": v1beta1.SchemeGroupVersion.Version, "kind": listKind}
}

// paths describes the paths of the two metrics. The two forms differ in where a
// schema is defined, and in how responses and parameters refer to it.
func paths(definitions string, response func(schema object) object, stringType object) object {
	parameter := func(name, in, description string) object {
		p := object{"name": name, "in": in, "description": description, "required": in == "path"}
		maps.Copy(p, stringType)
		return p
	}

	all := object{}
	for name, description := range map[string]string{
		MetricName: "the load for which capacity is needed; 0: there is no forecast",
		LoadName:   "the current load",
	} {
		ok := response(object{"$ref": definitions + schemaName})
		ok["description"] = "OK"
		all[groupPath+"/namespaces/{namespace}/"+name] = object{"get": object{
			"description": description, "operationId": "list_" + name, "responses": object{"200": ok},
			"parameters": []object{
				parameter("namespace", "path", "any: the load is that of the region"),
				parameter("labelSelector", "query", "labels that the metric must have: "+RegionLabel),
			},
			"x-kubernetes-action": "list", "x-kubernetes-group-version-kind": kind(),
		}}
	}
	return all
}

// valueList is the schema of a response.
func valueList() object {
	text := func(description string) object { return object{"type": "string", "description": description} }
	return object{
		"type": "object", "description": "values of an external metric", "required": []string{"items"},
		"x-kubernetes-group-version-kind": []object{kind()},
		"properties": object{
			"apiVersion": text("version of this form"), "kind": text("name of this form"), "metadata": object{"type": "object", "description": "empty"},
			"items": object{"type": "array", "description": "one value", "items": object{
				"type": "object", "required": []string{"metricName", "metricLabels", "timestamp", "value"},
				"properties": object{
					"metricName":   text("name of the metric"),
					"metricLabels": object{"type": "object", "description": "its labels", "additionalProperties": object{"type": "string"}},
					"timestamp":    object{"type": "string", "format": "date-time", "description": "time of the request"},
					"value":        text("a quantity, such as 1500 or 2500m"),
				},
			}},
		},
	}
}
