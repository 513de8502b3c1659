package spec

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
	Key      string `yaml:"key" help:"of the taint"`
	Operator string `yaml:"operator" help:"Equal or Exists; empty: Equal"`
	Value    string `yaml:"value" help:"of the taint, with Equal"`
	Effect   string `yaml:"effect" help:"NoSchedule, PreferNoSchedule or NoExecute; empty: all"`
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
	Class       string            `yaml:"class" help:"loadBalancerClass"`
	IP          string            `yaml:"ip" help:"loadBalancerIP, an address that you have reserved"`
	Annotations map[string]string `yaml:"annotations" help:"for a core node, {host} in a value stands for the host of its address"`
	Sources     []string          `yaml:"sources" help:"networks (CIDR) that may connect: through its load balancer or, for edge-api and federation without one, to the pods"`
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
	LabelSelector string `yaml:"labelSelector" help:"such as app.kubernetes.io/name=core"`
}
