package spec

import (
	"cmp"
	"maps"
	"slices"
)

// Types of Services.
const (
	LoadBalancer = "LoadBalancer"
	NodePort     = "NodePort"
	ClusterIP    = "ClusterIP"
)

// A Process has the settings that every kind of process takes. A cluster's are added to the fleet's.
type Process struct {
	Config       map[string]any    `yaml:"config" help:"any keys of the process's own configuration; they override the rendered ones"`
	Env          map[string]string `yaml:"env" help:"environment variables"`
	SecretEnv    map[string]string `yaml:"secret_env" help:"environment variables from Secrets, as VARIABLE: SECRET/ENTRY"`
	Secrets      []string          `yaml:"secrets" help:"Secrets that are mounted at /etc/barrage/secrets/NAME"`
	NodeSelector map[string]string `yaml:"node_selector" help:"labels of the machines that may run its pods"`
	Tolerations  []Toleration      `yaml:"tolerations" help:"taints that its pods tolerate"`
}

// A Toleration lets pods run on tainted machines.
type Toleration struct {
	Key      string `yaml:"key" help:"key of the taint"`
	Operator string `yaml:"operator" help:"Equal or Exists; empty: Equal"`
	Value    string `yaml:"value" help:"value of the taint, with the operator Equal"`
	Effect   string `yaml:"effect" help:"NoSchedule, PreferNoSchedule or NoExecute; empty: all"`
	Seconds  int64  `yaml:"tolerationSeconds" help:"how long a pod stays, with NoExecute; 0: for ever"`
}

// Processes has the settings of one cluster's processes.
type Processes struct {
	Core       Process `yaml:"core"`
	Edge       Process `yaml:"edge"`
	Federation Process `yaml:"federation"`
	Predictor  Process `yaml:"predictor"`
}

// Custom changes the rendered objects, of all clusters or of one.
type Custom struct {
	Services map[string]Service `yaml:"services" help:"settings of the Services edge, edge-quic, edge-api and federation; core stands for the Services of all core nodes, and a node's name for its own"`
	Patches  []Patch            `yaml:"patches" help:"Kustomize patches of the rendered objects"`
	Objects  []map[string]any   `yaml:"objects" help:"your own Kubernetes objects, applied as the part extra"`
}

// A Service has what a load balancer needs to know.
type Service struct {
	Type        string            `yaml:"type" help:"LoadBalancer, NodePort or ClusterIP; empty: edge.service for edge and edge-quic, LoadBalancer for core nodes, otherwise ClusterIP"`
	Class       string            `yaml:"class" help:"the Service's loadBalancerClass"`
	IP          string            `yaml:"ip" help:"loadBalancerIP, an address that you have reserved"`
	Annotations map[string]string `yaml:"annotations" help:"annotations of the Service; for a core node, {host} in a value stands for the host of its address"`
	Sources     []string          `yaml:"sources" help:"networks (CIDR) that may connect: through its load balancer or, for edge-api and federation without one, to the pods"`

	Labels                map[string]string `yaml:"labels" help:"additional labels of the Service"`
	IPFamilyPolicy        string            `yaml:"ip_family_policy" help:"SingleStack, PreferDualStack or RequireDualStack; empty: SingleStack"`
	ExternalTrafficPolicy string            `yaml:"external_traffic_policy" help:"Local, or Cluster, which hides clients' addresses; empty: Cluster for core nodes, otherwise Local"`
	AppProtocol           map[string]string `yaml:"app_protocol" help:"appProtocol by the name of the port, such as http-ws: kubernetes.io/ws"`
}

// A Patch is a patch of Kustomize.
type Patch struct {
	Target Target `yaml:"target"`
	Patch  any    `yaml:"patch" help:"a strategic merge patch, or a list of JSON Patch operations; as YAML or as text"`
}

// A Target selects the objects that a patch changes.
type Target struct {
	Kind          string `yaml:"kind" help:"regular expression, such as Deployment; without a target, the patch's own kind and name"`
	Name          string `yaml:"name" help:"regular expression, such as edge"`
	Group         string `yaml:"group" help:"API group"`
	Version       string `yaml:"version" help:"API version"`
	LabelSelector string `yaml:"labelSelector" help:"label selector, such as app.kubernetes.io/name=core"`
}

// byName returns the settings by the names of the parts.
func (p Processes) byName() map[string]Process {
	return map[string]Process{"core": p.Core, "edge": p.Edge, "federation": p.Federation, "predictor": p.Predictor}
}

func (f *Fleet) processes() Processes {
	return Processes{f.Core.Process, f.Edge.Process, f.Federation.Process, f.Predictor.Process}
}

// Process returns the settings of a part's processes in a cluster.
func (f *Fleet) Process(c *Cluster, part string) Process {
	switch part { // these run in one cluster
	case "backup":
		return f.Backup.process()
	case "controller":
		return f.Controller.process()
	}

	shared := f.processes().byName()[part]
	own := c.Processes.byName()[part]
	p := Process{
		Config:       Merge(shared.Config, own.Config),
		Env:          union(shared.Env, own.Env),
		SecretEnv:    union(shared.SecretEnv, own.SecretEnv),
		Secrets:      slices.Concat(shared.Secrets, own.Secrets),
		NodeSelector: union(shared.NodeSelector, own.NodeSelector),
		Tolerations:  slices.Concat(shared.Tolerations, own.Tolerations),
	}

	// A cluster's variable replaces the fleet's, even if only one of them comes from a Secret.
	for name := range own.Env {
		delete(p.SecretEnv, name)
	}
	for name := range own.SecretEnv {
		delete(p.Env, name)
	}
	return p
}

// Service returns the settings of a Service in a cluster. names are its keys under services, from
// the general to the particular.
func (f *Fleet) Service(c *Cluster, names ...string) Service {
	defaultTypes := map[string]string{"edge": f.Edge.Service, "edge-quic": f.Edge.Service, "core": LoadBalancer}
	s := Service{Type: cmp.Or(defaultTypes[names[0]], ClusterIP)}

	for _, name := range names {
		for _, override := range []Service{f.Services[name], c.Services[name]} {
			s.Type = cmp.Or(override.Type, s.Type)
			s.Class = cmp.Or(override.Class, s.Class)
			s.IP = cmp.Or(override.IP, s.IP)
			s.IPFamilyPolicy = cmp.Or(override.IPFamilyPolicy, s.IPFamilyPolicy)
			s.ExternalTrafficPolicy = cmp.Or(override.ExternalTrafficPolicy, s.ExternalTrafficPolicy)

			s.Annotations = union(s.Annotations, override.Annotations)
			s.Labels = union(s.Labels, override.Labels)
			s.AppProtocol = union(s.AppProtocol, override.AppProtocol)
			if override.Sources != nil {
				s.Sources = override.Sources
			}
		}
	}
	return s
}

// Merge returns base with the keys of over. Sections are merged; lists and other values are replaced.
func Merge(base, over map[string]any) map[string]any {
	merged := union(base, over)
	for key, value := range over {
		below, _ := base[key].(map[string]any)
		if section, ok := value.(map[string]any); ok {
			merged[key] = Merge(below, section)
		}
	}
	return merged
}

func union[V any](base, over map[string]V) map[string]V {
	m := map[string]V{}
	maps.Copy(m, base)
	maps.Copy(m, over)
	return m
}
