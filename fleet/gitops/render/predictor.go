package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// predictorProcess returns the settings of the cluster's predictors.
func (c *cluster) predictorProcess() *process {
	demand := object{"dns": fmt.Sprintf("edge-ops.%s.svc:%d", c.fleet.Namespace, spec.OpsPort)}
	plan := object{"lead": c.fleet.Predictor.Lead.String(), "per_pod": c.fleet.Edge.PerPod}

	userPrometheus, _ := lookUp(c.fleet.Process(c.spec, "predictor").Config, "demand.prometheus").(string)
	if address := cmp.Or(userPrometheus, c.fleet.Predictor.Prometheus); address != "" {
		edges := c.edgeMatchers()
		if !c.customLoad() {
			plan["ready"] = "count(barrage_edge_connections{" + edges + "})"
		}
		demand = object{
			"prometheus": address, "query": "sum(barrage_edge_connections{" + edges + "})",
			// This query gives 0 if a scrape fails for an edge that has reported in the last five minutes. So an
			// edge that is still starting does not count as missing. Without the label "pod", it always gives 1.
			"complete": "min(up{" + edges + `,pod=~"edge-.*"} and on(pod) last_over_time(barrage_edge_connections{` + edges + "}[5m])) or vector(1)",
		}
	}

	conf := object{
		"region": c.region.Name, "mode": c.fleet.Predictor.Mode, "demand": demand, "state": "/var/lib/barrage/state",
		"plan": plan, "events": "/etc/barrage/predictor/events.yaml",
		"lease":         object{"name": "predictor"},
		"deletion_cost": object{"pods": "app.kubernetes.io/name=edge", "port": spec.OpsPort}, // in every mode, because it depends on the current load, not on a forecast
	}
	if c.fleet.Predictor.Max > 0 {
		plan["max"] = c.fleet.Predictor.Max
	}
	switch c.spec.Autoscaler {
	case spec.KEDA:
		conf["keda"] = object{"listen": listenOn(spec.KEDAPort)}
	case spec.Adapter:
		conf["adapter"] = object{"listen": listenOn(spec.AdapterPort)}
	}

	settings, events := c.events()
	maps.Copy(settings, c.scalingSettings(demand["prometheus"] != nil))
	p := c.process("predictor", conf, c.variables("predictor", settings))
	p.files = events
	return p
}

// predictor is the forecast, and the API through which an autoscaler reads it.
func (c *cluster) predictor() component {
	process := c.predictorProcess()
	p := component{name: "predictor", after: []string{"base"}, objects: slices.Concat(process.objects(), c.reachEvents(), c.reachForecasts(), c.scalingRole())}

	served := process.listeners(
		listener{key: "keda.listen", name: "grpc-keda", servicePort: spec.KEDAPort}, listener{key: "adapter.listen", name: "https-metrics", servicePort: spec.MetricsPort},
	)
	// Anyone may connect to these ports, because the API server has no fixed address, and KEDA no fixed namespace.
	if len(served) > 0 {
		p.objects = append(p.objects, c.service("predictor", "predictor", spec.Service{}, corev1.ServiceSpec{Ports: served.servicePorts()}))
		p.patches = append(p.patches, admit("predictor", networkingv1.NetworkPolicyIngressRule{Ports: served.policyPorts()}))
	}

	portsOutsideMesh := []int{spec.OpsPort}
	if c.spec.Autoscaler == spec.Adapter {
		portsOutsideMesh = append(portsOutsideMesh, process.port("adapter.listen"))
		p.objects = append(p.objects, c.externalMetrics()...)
		reader := bind("RoleBinding", "barrage-predictor-authentication", "Role", "extension-apiserver-authentication-reader", "predictor", c.fleet.Namespace)
		reader["metadata"] = object{"name": "barrage-predictor-authentication", "namespace": "kube-system"}
		p.outside = append(p.outside, reader)
	}

	p.outside = append(p.outside, c.annotationsOnly()...)
	p.patches = append(p.patches, patch{"Deployment", "predictor", newObject("apps/v1", "Deployment", "predictor", object{"template": object{
		"metadata": c.podMetadata("predictor", portsOutsideMesh, process.conf),
		"spec":     process.pod(corev1.PodSpec{Containers: []corev1.Container{{Name: "predictor", Ports: served.containerPorts()}}}),
	}})})
	return p
}

// annotationsOnly restricts the predictor to the annotations of pods, which it needs
// for the deletion cost. Without this policy, the permission to patch pods would also
// allow it to change their images.
func (c *cluster) annotationsOnly() []object {
	const name = "barrage-predictor"
	const group = "admissionregistration.k8s.io/v1"
	updates := admissionv1.NamedRuleWithOperations{RuleWithOperations: admissionv1.RuleWithOperations{
		Operations: []admissionv1.OperationType{admissionv1.Update},
		Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}},
	}}

	return []object{
		newObject(group, "ValidatingAdmissionPolicy", name, admissionv1.ValidatingAdmissionPolicySpec{
			FailurePolicy:    new(admissionv1.Fail),
			MatchConstraints: &admissionv1.MatchResources{ResourceRules: []admissionv1.NamedRuleWithOperations{updates}},
			MatchConditions:  []admissionv1.MatchCondition{{Name: "predictor", Expression: fmt.Sprintf("request.userInfo.username == 'system:serviceaccount:%s:predictor'", c.fleet.Namespace)}},
			Validations: []admissionv1.Validation{{
				Expression: "object.spec == oldObject.spec && object.metadata.labels == oldObject.metadata.labels",
				Message:    "the predictor may change a pod's annotations, nothing else",
			}},
		}),
		newObject(group, "ValidatingAdmissionPolicyBinding", name, admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
		}),
	}
}

// externalMetrics registers the metrics API and allows the autoscaler to read it. The
// API checks permissions with the cluster's own access rules.
func (c *cluster) externalMetrics() []object {
	return []object{
		annotate(newObject("apiregistration.k8s.io/v1", "APIService", "v1beta1.external.metrics.k8s.io", object{
			"group": "external.metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
			"insecureSkipTLSVerify": true, // the predictor creates its certificate at every start; it verifies the API server instead
			"service":               object{"name": "predictor", "namespace": c.fleet.Namespace, "port": spec.MetricsPort},
		}), "kustomize.toolkit.fluxcd.io/ssa", "IfNotPresent"), // a cluster has one, which may be another team's
		bind("ClusterRoleBinding", "barrage-predictor-delegator", "ClusterRole", "system:auth-delegator", "predictor", c.fleet.Namespace),
		{
			"apiVersion": rbacv1.SchemeGroupVersion.String(), "kind": "ClusterRole", "metadata": object{"name": "barrage-external-metrics"},
			"rules": []rbacv1.PolicyRule{{APIGroups: []string{"external.metrics.k8s.io"}, Resources: []string{"*"}, Verbs: []string{"get", "list"}}},
		},
		bind("ClusterRoleBinding", "barrage-external-metrics", "ClusterRole", "barrage-external-metrics", "horizontal-pod-autoscaler", "kube-system"),
	}
}

// bind gives a role to a service account.
func bind(kind, name, roleKind, role, account, namespace string) object {
	return object{
		"apiVersion": rbacv1.SchemeGroupVersion.String(), "kind": kind, "metadata": object{"name": name},
		"subjects": []rbacv1.Subject{{Kind: rbacv1.ServiceAccountKind, Name: account, Namespace: namespace}},
		"roleRef":  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: roleKind, Name: role},
	}
}
