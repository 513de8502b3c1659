package render

import (
	"cmp"
	"fmt"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/transport"
)

// Names that "barrage fleet authorize" shares with the manifests.
const (
	ControllerAccount = "controller"
	KubeconfigSecret  = "controller-kubeconfig"
	KubeconfigEntry   = "kubeconfig"
)

// controller is the rollout controller. It does not wait for core, which it may have to repair.
func (c *cluster) controller() component {
	pod, env := c.controllerPod()
	process := c.process("controller", object{}, env)
	p := component{name: "controller", after: []string{"base"}, objects: []object{
		bind("RoleBinding", "controller-election", "Role", "controller-election", ControllerAccount, c.fleet.Namespace),
		allow("controller", "addresses", c.controllerEgress(process)...),
	}}
	if c.fleet.Controller.ManageNodes {
		p.objects = append(p.objects, c.certificate("controller-tls", "operator", "controller")...)
	}

	template := object{"spec": process.pod(pod)}
	if !c.fleet.Options.ServiceMonitor {
		template["metadata"] = object{"annotations": object{"prometheus.io/scrape": "true", "prometheus.io/port": strconv.Itoa(spec.OpsPort)}}
	}
	p.patches = []patch{{"Deployment", "controller", newObject("apps/v1", "Deployment", "controller", object{"template": template})}}
	return p
}

// controllerPod returns the controller's arguments and Secrets, and the variables that name some of them.
func (c *cluster) controllerPod() (pod corev1.PodSpec, env []corev1.EnvVar) {
	ctl := c.fleet.Controller
	git := c.fleet.Git
	pod.Containers = []corev1.Container{{Name: "controller"}}
	mounted := func(volume, secret, entry string) string {
		dir := "/etc/barrage/" + volume
		mount(&pod, volume, secret, dir)
		return path.Join(dir, entry)
	}

	args := []string{
		"fleet", "controller", "--output=json", "--ops-listen=" + listenOn(spec.OpsPort), "--cluster=" + c.spec.Name,
		"--repo=" + git.URL, "--branch=" + git.Branch, "--source-branch=" + git.SourceBranch,
		"--kubeconfig=" + mounted("clusters", KubeconfigSecret, KubeconfigEntry),
	}

	if ctl.GitSecret != "" {
		args = append(args, "--git-credentials="+mounted("git", ctl.GitSecret, ""))
	}
	if git.Signers != "" {
		args = append(args, "--sign="+mounted("signer", "controller-signer", "signer"), "--signers="+mounted("signers", "controller-signers", ""))
	}
	if len(ctl.CanaryKeys) > 0 {
		args = append(args, "--token-key="+mounted("canary", "controller-canary", "canary.pem"))
	}
	if ctl.ManageNodes {
		args = append(args, "--tls="+mounted("tls", "controller-tls", ""))
	}

	if ctl.CASecret != "" { // Go still reads the image's file of public CAs
		env = append(env, corev1.EnvVar{Name: "SSL_CERT_DIR", Value: mounted("ca", ctl.CASecret, "")})
	}
	if ctl.SkipImageCheck {
		args = append(args, "--unchecked")
	} else if c.fleet.Flux.Pull != "" {
		env = append(env, corev1.EnvVar{Name: "DOCKER_CONFIG", Value: mounted("registry", c.fleet.Flux.Pull, "")})
		pod.Volumes[len(pod.Volumes)-1].Secret.Items = []corev1.KeyToPath{{Key: corev1.DockerConfigJsonKey, Path: "config.json"}}
	}

	pod.Containers[0].Args = args
	return pod, env
}

// controllerEgress allows the ports of Git, the registry, the endpoints and HTTP proxies.
func (c *cluster) controllerEgress(p *process) (out []networkingv1.NetworkPolicyEgressRule) {
	addresses := []string{c.fleet.Git.URL, c.fleet.Version.Image}
	for _, r := range c.fleet.Regions {
		addresses = append(addresses, r.Endpoints...)
	}
	for _, proxy := range p.outboundAddresses()["proxy"] {
		addresses = append(addresses, fmt.Sprint(proxy))
	}

	for _, address := range addresses {
		// toAddress does not know the default ports of these schemes.
		if u, err := url.Parse(address); err == nil && u.Port() == "" && u.Host != "" {
			u.Host += map[string]string{"ssh": ":22", "ws": ":80"}[u.Scheme]
			address = u.String()
		}
		out = append(out, toAddress(address, c.fleet.Namespace)...)
	}

	for _, r := range c.fleet.Regions {
		for _, endpoint := range r.Endpoints {
			if u, err := url.Parse(endpoint); err == nil && transport.OverUDP(endpoint) {
				port, _ := strconv.Atoi(u.Port())
				out = append(out, networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolUDP, cmp.Or(port, 443))})
			}
		}
	}

	// Many addresses give the same rule.
	slices.SortFunc(out, func(a, b networkingv1.NetworkPolicyEgressRule) int { return slices.Compare(text(a), text(b)) })
	return slices.CompactFunc(out, func(a, b networkingv1.NetworkPolicyEgressRule) bool { return reflect.DeepEqual(a, b) })
}

// trustCanaries adds the controller's issuer to the settings of edges, whose files are in dir. It
// comes after the user's settings, because those may replace the list of issuers.
func (c *cluster) trustCanaries(edge *process, dir string) {
	const filePrefix = "canary-"
	auth, ok := edge.conf["auth"].(object) // the edge's validation reports anything else
	if !ok || len(c.fleet.Controller.CanaryKeys) == 0 {
		return
	}

	issuer, files := authConfig(dir+filePrefix, spec.Tokens{Signer: spec.Signer{Issuer: spec.CanaryIssuer, Keys: c.fleet.Controller.CanaryKeys}})
	issuer["prefix"] = spec.CanaryPrefix
	for name, key := range files {
		edge.files[filePrefix+name] = key
	}

	if others, ok := auth["issuers"].(list); ok || auth["issuers"] == nil {
		auth["issuers"] = slices.Concat(others, list{issuer})
	}
}
