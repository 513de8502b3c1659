package fakekube

import (
	"slices"
	"strings"
)

// builtIn has the kinds of every cluster, by API version.
var builtIn = map[string]string{
	"v1":                              "ConfigMap Event Namespace PersistentVolume PersistentVolumeClaim Pod ResourceQuota Secret Service ServiceAccount",
	"admissionregistration.k8s.io/v1": "ValidatingAdmissionPolicy ValidatingAdmissionPolicyBinding",
	"apiextensions.k8s.io/v1":         "CustomResourceDefinition",
	"apiregistration.k8s.io/v1":       "APIService",
	"apps/v1":                         "Deployment StatefulSet",
	"authentication.k8s.io/v1":        "TokenReview",
	"authorization.k8s.io/v1":         "LocalSubjectAccessReview SelfSubjectAccessReview SubjectAccessReview",
	"autoscaling/v2":                  "HorizontalPodAutoscaler",
	"batch/v1":                        "CronJob Job",
	"coordination.k8s.io/v1":          "Lease",
	"networking.k8s.io/v1":            "NetworkPolicy",
	"policy/v1":                       "PodDisruptionBudget",
	"rbac.authorization.k8s.io/v1":    "ClusterRole ClusterRoleBinding Role RoleBinding",
	"storage.k8s.io/v1":               "CSIDriver StorageClass",
}

// clusterScoped are the kinds without a namespace, apart from those whose names begin with Cluster.
var clusterScoped = []string{
	"APIService", "CSIDriver", "CustomResourceDefinition", "Namespace", "PersistentVolume", "StorageClass",
	"ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding",
}

// Install makes the cluster serve more kinds. A CustomResourceDefinition that a client creates does so too.
func (c *Cluster) Install(apiVersion string, kinds ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range kinds {
		c.install(apiVersion, kind)
	}
}

// InstallFlux makes the cluster serve GitRepositories and Kustomizations.
func (c *Cluster) InstallFlux() {
	c.Install("source.toolkit.fluxcd.io/v1", "GitRepository")
	c.Install("kustomize.toolkit.fluxcd.io/v1", "Kustomization")
}

func (c *Cluster) install(apiVersion, kind string) {
	if c.kinds[apiVersion] == nil {
		c.kinds[apiVersion] = map[string]string{}
	}
	c.kinds[apiVersion][Resource(kind)] = kind
}

// Resource returns the resource of a kind, such as networkpolicies for NetworkPolicy.
func Resource(kind string) string {
	name := strings.ToLower(kind)
	if stem, found := strings.CutSuffix(name, "y"); found {
		return stem + "ies"
	}
	if strings.HasSuffix(name, "s") {
		return name + "es"
	}
	return name + "s"
}

// discover returns the document at a path without a resource, or nil.
func (c *Cluster) discover(r *Request) Object {
	switch r.URL.Path {
	case "/version":
		numbers := strings.Split(strings.TrimPrefix(c.Version, "v"), ".")
		return Object{"gitVersion": c.Version, "major": numbers[0], "minor": numbers[1]}
	case "/api":
		return Object{"versions": []string{"v1"}}
	case "/apis":
		var groups []Object
		for apiVersion := range c.kinds {
			if group, version, hasGroup := strings.Cut(apiVersion, "/"); hasGroup {
				groups = append(groups, Object{"name": group, "versions": []Object{{"groupVersion": apiVersion, "version": version}}})
			}
		}
		return Object{"groups": groups}
	}

	var resources []Object
	for resource, kind := range c.kinds[r.apiVersion] {
		namespaced := !strings.HasPrefix(kind, "Cluster") && !slices.Contains(clusterScoped, kind)
		resources = append(resources, Object{"name": resource, "kind": kind, "namespaced": namespaced})
	}
	if resources == nil {
		return nil
	}
	return Object{"groupVersion": r.apiVersion, "resources": resources}
}
