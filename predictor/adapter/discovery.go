package adapter

import (
	"crypto/sha256"
	"encoding/hex"
	"runtime"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/version"
	"k8s.io/metrics/pkg/apis/external_metrics/v1beta1"

	"github.com/barrage-im/barrage/protocol/ops"
)

const (
	groupPath = "/apis/external.metrics.k8s.io/v1beta1"
	listKind  = "ExternalMetricValueList"
)

// documents are the discovery documents, by path. From them the API server learns
// that the APIService is available, and kubectl learns which metrics exist.
func documents() map[string][]byte {
	groupVersion := v1beta1.SchemeGroupVersion
	servedVersion := metav1.GroupVersionForDiscovery{GroupVersion: groupVersion.String(), Version: groupVersion.Version}
	group := metav1.APIGroup{
		TypeMeta: metav1.TypeMeta{Kind: "APIGroup", APIVersion: "v1"},
		Name:     groupVersion.Group, Versions: []metav1.GroupVersionForDiscovery{servedVersion}, PreferredVersion: servedVersion,
	}

	resources := metav1.APIResourceList{TypeMeta: metav1.TypeMeta{Kind: "APIResourceList", APIVersion: "v1"}, GroupVersion: groupVersion.String()}
	for _, name := range []string{MetricName, LoadName} {
		resources.APIResources = append(resources.APIResources, metav1.APIResource{Name: name, Namespaced: true, Kind: listKind, Verbs: metav1.Verbs{"get"}})
	}
	groups := metav1.APIGroupList{TypeMeta: metav1.TypeMeta{Kind: "APIGroupList", APIVersion: "v1"}, Groups: []metav1.APIGroup{group}}

	schema := encode(openAPI3())
	hash := sha256.Sum256(schema) // clients cache a schema until its URL changes
	const schemaPath = "/openapi/v3" + groupPath
	return map[string][]byte{
		"/apis":                       encode(groups),
		"/apis/" + groupVersion.Group: encode(group),
		groupPath:                     encode(resources),
		"/openapi/v2":                 encode(openAPI2()),
		"/openapi/v3":                 encode(object{"paths": object{groupPath[1:]: object{"serverRelativeURL": schemaPath + "?hash=" + hex.EncodeToString(hash[:])}}}),
		schemaPath:                    schema,
		"/version":                    encode(program()),
	}
}

// program describes this program in the form that Kubernetes' own servers use.
func program() version.Info {
	b := ops.Version()
	return version.Info{
		GitVersion: b.Version, GitCommit: b.Revision, BuildDate: b.Time,
		GoVersion: b.Go, Compiler: runtime.Compiler, Platform: runtime.GOOS + "/" + runtime.GOARCH,
	}
}
