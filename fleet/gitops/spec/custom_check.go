package spec

import (
	"fmt"
	"maps"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

var (
	serviceTypes = []string{LoadBalancer, NodePort, ClusterIP}
	variable     = regexp.MustCompile(`^[A-Za-z_]\w*$`)
	secretEntry  = regexp.MustCompile(`^[\w.-]+$`)
)

// custom checks what users add to the processes and objects, of the fleet and of each cluster.
func (c *checker) custom() {
	c.processes("", c.f.processes())
	c.additions("", c.f.Custom, c.f.Clusters()...)
	for _, cl := range c.f.Clusters() {
		c.processes(cl.Key+".processes.", cl.Processes)
		c.additions(cl.Key+".", cl.Custom, cl)
	}
}

func (c *checker) processes(prefix string, all Processes) {
	parts := all.byName()
	for _, part := range slices.Sorted(maps.Keys(parts)) {
		key := prefix + part
		p := parts[part]
		disabled := part == "federation" && c.f.Federation.Replicas == 0 || part == "predictor" && c.f.Predictor.Mode == Off
		if disabled && !reflect.ValueOf(p).IsZero() {
			c.warn(key, "no %s runs, so these settings have no effect", part)
		}
		c.process(key, p)
	}
}

func (c *checker) process(key string, p Process) {
	for _, name := range slices.Sorted(maps.Keys(union(p.Env, p.SecretEnv))) {
		from, isSecret := p.SecretEnv[name]
		secret, entry, _ := strings.Cut(from, "/")
		switch _, isPlain := p.Env[name]; {
		case !variable.MatchString(name) || name == "POD_NAME":
			c.bad(key+".env."+name, "use a name of letters, digits and _, other than POD_NAME")
		case isSecret && isPlain:
			c.bad(key+".env."+name, "it is in secret_env too; keep one")
		case isSecret && (!domain.MatchString(secret) || !secretEntry.MatchString(entry)):
			c.bad(key+".secret_env."+name, "want the name of a Secret and of its entry, such as collector/headers")
		}
	}

	for i, name := range p.Secrets {
		if !domain.MatchString(name) {
			c.bad(fmt.Sprintf("%s.secrets[%d]", key, i), "want the name of a Secret: small letters, digits, hyphens and dots")
		}
	}

	for _, name := range slices.Sorted(maps.Keys(p.NodeSelector)) {
		c.label(key+".node_selector."+name, name, p.NodeSelector[name])
	}

	for i, t := range p.Tolerations {
		at := fmt.Sprintf("%s.tolerations[%d]", key, i)
		if t.Key != "" {
			c.label(at, t.Key, t.Value)
		}

		validEqual := (t.Operator == "" || t.Operator == "Equal") && t.Key != ""
		validExists := t.Operator == "Exists" && t.Value == ""
		if !validEqual && !validExists {
			c.bad(at, "use the operator Equal with a key, or Exists without a value")
		}
		if !slices.Contains([]string{"", "NoSchedule", "PreferNoSchedule", "NoExecute"}, t.Effect) {
			c.bad(at+".effect", "%q: use NoSchedule, PreferNoSchedule or NoExecute", t.Effect)
		}
	}
}

// label checks the key and value of a label or taint.
func (c *checker) label(key, name, value string) {
	if len(content.IsLabelKey(name))+len(content.IsLabelValue(value)) > 0 {
		c.bad(key, "Kubernetes refuses the key %q with the value %q: use letters, digits, -, _ and ., as in example.com/pool and chat", name, value)
	}
}

// additions checks the Services and objects that apply to some clusters. Patches are checked when
// they are applied.
func (c *checker) additions(prefix string, custom Custom, clusters ...*Cluster) {
	types := map[string][]string{} // for each key under services, the types of its Services in these clusters
	for _, cl := range clusters {
		for _, names := range c.f.services(cl) {
			for _, name := range names {
				types[name] = append(types[name], c.f.Service(cl, names...).Type)
			}
		}
	}

	for _, name := range slices.Sorted(maps.Keys(custom.Services)) {
		key := prefix + "services." + name
		s := custom.Services[name]
		private := name == "edge-api" || name == "federation"
		needsBalancer := s.Class != "" || s.IP != "" || s.Sources != nil && !private
		exposed := s.Type != "" && s.Type != ClusterIP
		plainHTTP := name == "federation" || !c.f.Edge.TLS

		switch _, err := netip.ParseAddr(s.IP); {
		case types[name] == nil:
			c.bad(key, "there is no such Service here: remove the key, or use one of %s", strings.Join(slices.Sorted(maps.Keys(types)), ", "))
		case s.Type != "" && !slices.Contains(serviceTypes, s.Type):
			c.bad(key+".type", "%q: use LoadBalancer, NodePort or ClusterIP", s.Type)
		case s.IP != "" && err != nil:
			c.bad(key+".ip", "%q: want an IP address", s.IP)
		case needsBalancer && !slices.Contains(types[name], LoadBalancer):
			c.bad(key, "class, ip and sources are for a load balancer: set type: LoadBalancer, or remove them")
		case private && exposed && plainHTTP:
			c.warn(key+".type", "it serves plain HTTP, so tokens leave the cluster unencrypted unless the load balancer terminates TLS")
		}

		for _, annotation := range slices.Sorted(maps.Keys(s.Annotations)) {
			if strings.Contains(s.Annotations[annotation], ":VSWITCH-") {
				c.warn(key+".annotations", "%s still has the placeholders of barrage fleet init, so there will be no load balancer: put in your zones and vSwitches", annotation)
			}
		}
		c.networks(key+".sources", s.Sources)
		c.serviceFields(key, s, types[name])
	}

	for i, o := range custom.Objects {
		key := fmt.Sprintf("%sobjects[%d]", prefix, i)
		meta, _ := o["metadata"].(map[string]any)
		if slices.ContainsFunc([]any{o["apiVersion"], o["kind"], meta["name"]}, func(v any) bool { s, _ := v.(string); return s == "" }) {
			c.bad(key, "want a Kubernetes object, with apiVersion, kind and metadata.name")
		} else if o["kind"] == "Secret" && (o["data"] != nil || o["stringData"] != nil) {
			c.bad(key, "everyone who may read the repository could read this Secret: create it in the cluster, or use secrets.decryption")
		}
	}
}

// serviceFields checks what is passed on to a Service that has these types. The renderer checks the names of ports.
func (c *checker) serviceFields(key string, s Service, types []string) {
	if !slices.Contains([]string{"", "SingleStack", "PreferDualStack", "RequireDualStack"}, s.IPFamilyPolicy) {
		c.bad(key+".ip_family_policy", "%q: use SingleStack, PreferDualStack or RequireDualStack", s.IPFamilyPolicy)
	}

	external := slices.Contains(types, LoadBalancer) || slices.Contains(types, NodePort)
	if p := s.ExternalTrafficPolicy; p != "" && (!external || p != "Local" && p != "Cluster") {
		c.bad(key+".external_traffic_policy", "%q: use Local or Cluster, with the type LoadBalancer or NodePort", p)
	}

	for _, name := range slices.Sorted(maps.Keys(s.Labels)) {
		c.label(key+".labels."+name, name, s.Labels[name])
		if slices.Contains([]string{"app.kubernetes.io/name", "app.kubernetes.io/part-of", "barrage.im/region", "barrage.im/cluster"}, name) {
			c.bad(key+".labels."+name, "the fleet sets this label itself: remove it")
		}
	}

	for _, port := range slices.Sorted(maps.Keys(s.AppProtocol)) {
		if len(content.IsLabelKey(s.AppProtocol[port])) > 0 {
			c.bad(key+".app_protocol."+port, "%q: want a protocol such as HTTPS or kubernetes.io/ws", s.AppProtocol[port])
		}
	}
}

// services returns, for each configurable Service of a cluster, the keys under services that apply to it.
// For example, the edges' Service has {"edge"}, and that of a core node has {"core", "core-eu-1-0"}.
func (f *Fleet) services(c *Cluster) [][]string {
	list := [][]string{{"edge"}}
	listen, _ := f.Process(c, "edge").Config["listen"].(map[string]any)
	if r, _ := f.Cluster(c.Name); r.OverUDP() || listen["quic"] != nil {
		list = append(list, []string{"edge-quic"})
	}
	if f.Edge.API || listen["api"] != nil {
		list = append(list, []string{"edge-api"})
	}
	if f.Federation.Replicas > 0 {
		list = append(list, []string{"federation"})
	}

	for _, n := range f.Nodes() {
		if n.Cluster == c.Name && n.Balanced {
			list = append(list, []string{"core", n.Name})
		}
	}
	return list
}
