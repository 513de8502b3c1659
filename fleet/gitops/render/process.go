package render

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/config"
)

// secretsDir is where the user's Secrets are mounted.
const secretsDir = "/etc/barrage/secrets/"

// A process has the settings of a part's processes in one cluster, merged with the user's settings.
// Ports and network policies are derived from it, so they match whatever the user has changed.
type process struct {
	part, namespace string
	user            spec.Process      // the user's settings from the fleet file
	conf            object            // the merged configuration
	file            string            // the name of conf in the ConfigMap; empty if each pod has its own configuration in files
	files           map[string]string // the other files of the ConfigMap, by name
	env             []corev1.EnvVar
}

// process adds the user's settings to a configuration and to variables.
func (c *cluster) process(part string, conf object, env []corev1.EnvVar) *process {
	user := c.fleet.Process(c.spec, part)
	conf["log"] = object{"format": "json"}

	// The user's variables replace ours of the same name.
	byName := map[string]corev1.EnvVar{}
	for _, e := range env {
		byName[e.Name] = e
	}
	for name, value := range user.Env {
		byName[name] = corev1.EnvVar{Name: name, Value: value}
	}
	for name, from := range user.SecretEnv {
		secret, entry, _ := strings.Cut(from, "/")
		ref := &corev1.SecretKeySelector{LocalObjectReference: corev1.LocalObjectReference{Name: secret}, Key: entry}
		byName[name] = corev1.EnvVar{Name: name, ValueFrom: &corev1.EnvVarSource{SecretKeyRef: ref}}
	}

	return &process{
		part: part, namespace: c.fleet.Namespace, user: user, conf: spec.Merge(conf, user.Config), file: part + ".yaml", files: map[string]string{},
		env: slices.SortedFunc(maps.Values(byName), func(a, b corev1.EnvVar) int { return cmp.Compare(a.Name, b.Name) }),
	}
}

// variables returns settings as environment variables, except those that the user has set. It is for settings
// that older images do not know: they refuse an unknown key in the configuration file, but ignore an unknown
// variable unless it belongs to one of their sections.
func (c *cluster) variables(part string, settings object) (env []corev1.EnvVar) {
	for key, value := range settings {
		if lookUp(c.fleet.Process(c.spec, part).Config, key) == nil {
			env = append(env, corev1.EnvVar{Name: config.Variable(key), Value: fmt.Sprint(value)})
		}
	}
	return env
}

// confWithout returns the configuration without some keys, for the hash whose change restarts the pods.
// Callers leave out keys that a process needs only to find its cluster at the start. A key that the user has set is kept.
func (p *process) confWithout(keys ...string) object {
	conf := maps.Clone(p.conf)
	maps.DeleteFunc(conf, func(key string, _ any) bool { return slices.Contains(keys, key) && p.user.Config[key] == nil })
	return conf
}

// lookUp returns the value of a key such as listen.http, or nil.
func lookUp(conf any, key string) any {
	for name := range strings.SplitSeq(key, ".") {
		section, _ := conf.(object)
		conf = section[name]
	}
	return conf
}

// text returns the string at a key of the merged configuration; empty if there is none.
func (p *process) text(key string) string {
	s, _ := lookUp(p.conf, key).(string)
	return s
}

// port returns the port of a listener; 0 if it is off.
func (p *process) port(key string) int {
	_, port := spec.HostPort(p.text(key))
	return port
}

func listenOn(port int) string { return fmt.Sprintf(":%d", port) }

// setText and setList leave out keys that are not set, because an older version may not know them.
func setText(o object, key, value string) {
	if value != "" {
		o[key] = value
	}
}

func setList[E any](o object, key string, values []E) {
	if len(values) > 0 {
		o[key] = values
	}
}

// objects returns the process's ConfigMap, and the policies for the addresses in its settings.
func (p *process) objects() []object {
	data := maps.Clone(p.files)
	if p.file != "" {
		data[p.file] = string(text(p.conf))
	}
	objects := []object{{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": p.part}, "data": data}}

	addressesByPolicy := p.outboundAddresses()
	for _, policy := range slices.Sorted(maps.Keys(addressesByPolicy)) {
		var out []networkingv1.NetworkPolicyEgressRule
		for _, value := range addressesByPolicy[policy] {
			address, _ := value.(string)
			out = append(out, toAddress(address, p.namespace)...)
		}
		if out != nil {
			objects = append(objects, allow(p.part, policy, out...))
		}
	}
	return objects
}

// outboundAddresses returns the addresses that the process connects to, by the name of their policy.
func (p *process) outboundAddresses() map[string]list {
	addressesByPolicy := map[string]list{
		"keys": {p.text("auth.jwks_url")}, "admission": {p.text("admission.address")}, "hook": {p.text("filter.hook.address")},
		"prometheus": {p.text("demand.prometheus")}, "events-url": {p.user.Config["events_url"]}, "sign-in": {p.text("oidc.issuer")},
		"proxy": {p.text("outbound.proxy")},
	}

	issuers, _ := lookUp(p.conf, "auth.issuers").(list)
	for _, issuer := range issuers {
		addressesByPolicy["keys"] = append(addressesByPolicy["keys"], lookUp(issuer, "jwks_url"))
	}

	for _, e := range p.env {
		switch strings.ToUpper(e.Name) {
		case "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT":
			addressesByPolicy["collector"] = append(addressesByPolicy["collector"], e.Value)
		case "HTTP_PROXY", "HTTPS_PROXY":
			addressesByPolicy["proxy"] = append(addressesByPolicy["proxy"], e.Value)
		}
	}
	return addressesByPolicy
}

// pod adds the variables, Secrets and scheduling keys to a patch of the process's pod.
func (p *process) pod(pod corev1.PodSpec) any {
	pod.Containers[0].Env = p.env
	pod.NodeSelector = p.user.NodeSelector

	for i, name := range slices.Compact(slices.Sorted(slices.Values(p.user.Secrets))) {
		mount(&pod, fmt.Sprint("secret-", i), name, secretsDir+name)
	}

	for i, t := range p.user.Tolerations {
		pod.Tolerations = append(pod.Tolerations, corev1.Toleration{Key: t.Key, Operator: corev1.TolerationOperator(t.Operator), Value: t.Value, Effect: corev1.TaintEffect(t.Effect)})
		if t.Seconds > 0 {
			pod.Tolerations[i].TolerationSeconds = &t.Seconds
		}
	}
	return plain(pod)
}

// mount adds a Secret to a pod's only container.
func mount(pod *corev1.PodSpec, volume, secret, dir string) {
	c := &pod.Containers[0]
	c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{Name: volume, MountPath: dir, ReadOnly: true})
	pod.Volumes = append(pod.Volumes, corev1.Volume{Name: volume, VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret, DefaultMode: new(int32(0o440))}}})
}

// afterDrain is the margin in a pod's grace period for connections that do not move when asked.
const afterDrain = 30 * time.Second

// balancedPod is a pod that waits for load balancers before it drains.
func (c *cluster) balancedPod(container corev1.Container, drain time.Duration) corev1.PodSpec {
	wait := c.fleet.Edge.BeforeDrain
	container.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: int64(wait / time.Second)}}}
	return corev1.PodSpec{TerminationGracePeriodSeconds: new(int64((wait + drain + afterDrain) / time.Second)), Containers: []corev1.Container{container}}
}
