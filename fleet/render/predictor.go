package render

import (
	"cmp"
	"fmt"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"

	"github.com/barrage-im/barrage/fleet/spec"
)

// connectionsQuery asks Prometheus for the connections of this fleet's edges.
func (c *cluster) connectionsQuery() string {
	return fmt.Sprintf("sum(barrage_edge_connections{namespace=%q})", c.f.Namespace)
}

// predictor is the forecast, and the API through which an autoscaler reads it.
func (c *cluster) predictor() part {
	p := part{name: "predictor", after: []string{"base"}}
	demand := object{"dns": fmt.Sprintf("edge-ops.%s.svc:%d", c.f.Namespace, spec.OpsPort)}
	if c.f.Predictor.Prometheus != "" {
		demand = object{"prometheus": c.f.Predictor.Prometheus, "query": c.connectionsQuery()}
	}
	conf := object{
		"region": c.region.Name, "mode": c.f.Predictor.Mode, "demand": demand, "state": "/var/lib/barrage/state",
		"plan":  object{"lead": c.f.Predictor.Lead.String(), "per_pod": c.f.Edge.PerPod, "max": cmp.Or(c.f.Predictor.Max, c.c.Max*c.f.Edge.PerPod)},
		"lease": object{"name": "predictor"}, "log": object{"format": "json"},
		"deletion_cost": object{"pods": "app.kubernetes.io/name=edge", "port": spec.OpsPort}, // in every mode, because it depends on the current load, not on a forecast
	}
	port := spec.MetricsPort
	name := "https-metrics"
	if c.f.Predictor.Autoscaler == spec.KEDA {
		port, name = spec.KEDAPort, "grpc-keda"
		conf["keda"] = object{"listen": fmt.Sprintf(":%d", port)}
	} else {
		conf["adapter"] = object{"listen": fmt.Sprintf(":%d", port)}
		p.objects = append(p.objects, c.externalMetrics()...)
		reader := bind("RoleBinding", "barrage-predictor-authentication", "Role", "extension-apiserver-authentication-reader", "predictor", c.f.Namespace)
		reader["metadata"] = object{"name": "barrage-predictor-authentication", "namespace": "kube-system"}
		p.outside = append(p.outside, reader)
	}
	p.outside = append(p.outside, c.annotationsOnly()...)
	events := c.events(conf)
	p.objects = append(p.objects, config("predictor", conf, events))
	p.objects = append(p.objects, c.reachEvents()...)
	p.objects = append(p.objects, reach("predictor", "prometheus", c.f.Predictor.Prometheus)...)
	p.patches = append(p.patches,
		patch{"Service", "predictor", made("v1", "Service", "predictor", corev1.ServiceSpec{Ports: []corev1.ServicePort{servicePort(name, port, corev1.ProtocolTCP)}})},
		patch{"Deployment", "predictor", made("apps/v1", "Deployment", "predictor", object{"template": object{
			"metadata": c.annotated([]int{spec.OpsPort, spec.MetricsPort}, conf),
			"spec": plain(corev1.PodSpec{Containers: []corev1.Container{{
				Name: "predictor", Ports: []corev1.ContainerPort{{Name: "ops", ContainerPort: spec.OpsPort}, {Name: name, ContainerPort: int32(port)}},
			}}}),
		}})},
	)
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
		made(group, "ValidatingAdmissionPolicy", name, admissionv1.ValidatingAdmissionPolicySpec{
			FailurePolicy:    new(admissionv1.Fail),
			MatchConstraints: &admissionv1.MatchResources{ResourceRules: []admissionv1.NamedRuleWithOperations{updates}},
			MatchConditions:  []admissionv1.MatchCondition{{Name: "predictor", Expression: fmt.Sprintf("request.userInfo.username == 'system:serviceaccount:%s:predictor'", c.f.Namespace)}},
			Validations: []admissionv1.Validation{{
				Expression: "object.spec == oldObject.spec && object.metadata.labels == oldObject.metadata.labels",
				Message:    "the predictor may change a pod's annotations, nothing else",
			}},
		}),
		made(group, "ValidatingAdmissionPolicyBinding", name, admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
		}),
	}
}

// externalMetrics registers the metrics API and allows the autoscaler to read it. The
// API checks permissions with the cluster's own access rules.
func (c *cluster) externalMetrics() []object {
	return []object{
		made("apiregistration.k8s.io/v1", "APIService", "v1beta1.external.metrics.k8s.io", object{
			"group": "external.metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
			"insecureSkipTLSVerify": true, // the predictor creates its certificate at every start; it verifies the API server instead
			"service":               object{"name": "predictor", "namespace": c.f.Namespace, "port": spec.MetricsPort},
		}),
		bind("ClusterRoleBinding", "barrage-predictor-delegator", "ClusterRole", "system:auth-delegator", "predictor", c.f.Namespace),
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
