package change

import (
	"reflect"
	"slices"
	"strings"

	"sigs.k8s.io/yaml"
)

// ChangesServerAPI reports whether a cluster's back ends get another route to the server API in the layout next.
func (l Layout) ChangesServerAPI(next Layout, cluster string) bool {
	if l[cluster] == nil || next[cluster] == nil || l[cluster].objects[apiService] == nil {
		return false
	}
	return !reflect.DeepEqual(l[cluster].apiRoute(), next[cluster].apiRoute())
}

const apiService = "Service/edge-api"

// An apiRoute has what a request passes between a back end and an edge.
type apiRoute struct {
	service, annotations any
	rules                []any // of the NetworkPolicy
	isPlain              any
}

func (f *folder) apiRoute() apiRoute {
	var conf object
	_ = yaml.Unmarshal([]byte(text(f.config(f.objects["Deployment/edge"]), "data", "edge.yaml")), &conf) // an edge with a bad file does not start

	route := apiRoute{
		service:     at(f.objects[apiService], "spec"),
		annotations: at(f.objects[apiService], "metadata", "annotations"),
		isPlain:     at(conf, "listen", "api_plain"),
	}

	isAPIPort := func(port any) bool { return strings.HasSuffix(text(conf, "listen", "api"), ":"+text(port, "port")) }
	rules, _ := at(f.objects["NetworkPolicy/edge"], "spec", "ingress").([]any)
	for _, rule := range rules {
		if ports, _ := at(rule, "ports").([]any); slices.ContainsFunc(ports, isAPIPort) {
			route.rules = append(route.rules, rule)
		}
	}
	return route
}
