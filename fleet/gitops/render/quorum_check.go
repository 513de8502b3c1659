package render

import (
	"slices"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// quorumCheck keeps the StatefulSet controller from replacing a ready voter while another of this
// cluster is not ready. The API server evaluates the policy once for each core pod, as params.
func (c *cluster) quorumCheck() []object {
	voters := slices.DeleteFunc(c.fleet.Nodes(), func(n spec.Node) bool { return !n.Votes })
	if c.spec.Voters < 2 || len(voters) < quorum.MinVoters {
		return nil
	}

	const name = "barrage-core-restarts"
	const group = "admissionregistration.k8s.io/v1"

	// These return CEL expressions about a pod.
	ready := func(pod string) string {
		return "!has(" + pod + ".metadata.deletionTimestamp) && " + pod + ".?status.?conditions.orValue([]).exists(c, c.type == 'Ready' && c.status == 'True')"
	}
	votes := func(pod string) string { return pod + ".metadata.name.startsWith('core-" + c.spec.Name + "-')" }

	pods := &metav1.LabelSelector{MatchLabels: labelled("core")}
	return []object{
		newObject(group, "ValidatingAdmissionPolicy", name, admissionv1.ValidatingAdmissionPolicySpec{
			FailurePolicy: new(admissionv1.Fail),
			ParamKind:     &admissionv1.ParamKind{APIVersion: "v1", Kind: "Pod"},
			MatchConstraints: &admissionv1.MatchResources{
				NamespaceSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"kubernetes.io/metadata.name": c.fleet.Namespace}},
				ObjectSelector:    pods,
				ResourceRules: []admissionv1.NamedRuleWithOperations{{RuleWithOperations: admissionv1.RuleWithOperations{
					Operations: []admissionv1.OperationType{admissionv1.Delete},
					Rule:       admissionv1.Rule{APIGroups: []string{""}, APIVersions: []string{"v1"}, Resources: []string{"pods"}},
				}}},
			},
			MatchConditions: []admissionv1.MatchCondition{
				{Name: "controller", Expression: "request.userInfo.username in ['system:serviceaccount:kube-system:statefulset-controller', 'system:kube-controller-manager']"},
				{Name: "ready-voter", Expression: votes("oldObject") + " && " + ready("oldObject")},
			},
			Validations: []admissionv1.Validation{{
				Expression:        "!" + votes("params") + " || " + ready("params"),
				MessageExpression: "params.metadata.name + ' is not ready, so this restart could cost a shard its majority; repair or delete that pod'",
			}},
		}),
		newObject(group, "ValidatingAdmissionPolicyBinding", name, admissionv1.ValidatingAdmissionPolicyBindingSpec{
			PolicyName: name, ValidationActions: []admissionv1.ValidationAction{admissionv1.Deny},
			ParamRef: &admissionv1.ParamRef{Namespace: c.fleet.Namespace, Selector: pods, ParameterNotFoundAction: new(admissionv1.AllowAction)},
		}),
	}
}
