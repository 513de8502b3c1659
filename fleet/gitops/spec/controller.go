package spec

import (
	"crypto"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/protocol/cluster/experience"
)

// The controller signs the tokens of its canaries as CanaryIssuer. Edges accept them only for rooms and users
// whose names begin with CanaryPrefix.
const (
	CanaryIssuer = "barrage-controller"
	CanaryPrefix = experience.CanaryPrefix
)

// Controller has the settings of the rollout controller.
type Controller struct {
	Cluster        string `yaml:"cluster" help:"cluster that runs the rollout controller; empty: none runs"`
	GitSecret      string `yaml:"git_secret" help:"name of the Secret in the fleet's namespace with credentials that may push to git.branch; empty: none are needed"`
	CASecret       string `yaml:"ca_secret" help:"name of the Secret with private CA certificates of the edges, Git or the registry"`
	CanaryKeys     []Key  `yaml:"canary_keys" help:"public keys of the canaries' tokens, which reach only rooms and users that begin with barrage-canary:"`
	ManageNodes    bool   `yaml:"manage_nodes" help:"also change core nodes, disks and placements, with an operator's certificate"`
	SkipImageCheck bool   `yaml:"skip_image_check" help:"do not check before a rollout that the registry has the image"`

	Env          map[string]string `yaml:"env" help:"environment variables"`
	NodeSelector map[string]string `yaml:"node_selector" help:"labels of the machines that may run its pods"`
	Tolerations  []Toleration      `yaml:"tolerations" help:"taints that its pods tolerate"`
}

func (c Controller) process() Process {
	return Process{Env: c.Env, NodeSelector: c.NodeSelector, Tolerations: c.Tolerations}
}

// HasCanaries reports whether the gate of any wave sends canary messages.
func (f *Fleet) HasCanaries() bool {
	return slices.ContainsFunc(f.Waves, func(w Wave) bool { return w.Gate.Canary })
}

func (c *checker) controller() {
	ctl := c.f.Controller
	if ctl.Cluster == "" && !c.f.Has("controller") {
		return
	}

	if _, cl := c.f.Cluster(ctl.Cluster); cl == nil {
		c.bad("controller.cluster", "%q: name a cluster of the fleet, or remove controller", ctl.Cluster)
	}
	if c.f.Git.SourceBranch == "" {
		c.bad("controller", "it needs git.source_branch: run barrage fleet migrate before you add it, or barrage fleet bootstrap for a new fleet")
	}

	if ctl.GitSecret == "" && c.f.Git.Secret != "" {
		c.bad("controller.git_secret", "the repository needs credentials: name a Secret in the fleet's namespace with some that may push")
	}
	if ctl.GitSecret != "" && !domain.MatchString(ctl.GitSecret) {
		c.bad("controller.git_secret", "want the name of a Secret, not the credentials themselves")
	}
	if ctl.CASecret != "" && !domain.MatchString(ctl.CASecret) {
		c.bad("controller.ca_secret", "want the name of a Secret, not the certificates themselves")
	}

	c.canaryKeys(ctl.CanaryKeys)
	c.process("controller", ctl.process())
}

func (c *checker) canaryKeys(keys []Key) {
	if len(keys) == 0 && c.f.HasCanaries() {
		c.bad("controller.canary_keys", "a wave has gate.canary, so the controller needs a key: barrage fleet bootstrap adds one")
	}

	var others []Key
	for _, s := range slices.Concat([]Signer{c.f.Edge.Signer, c.f.Federation.Signer}, c.f.Edge.Issuers, c.f.Federation.Issuers) {
		others = append(others, s.Keys...)
	}

	for i, k := range keys {
		at := fmt.Sprintf("controller.canary_keys[%d]", i)
		c.key(at, k)
		public, ok := publicKey(k.PEM).(interface{ Equal(crypto.PublicKey) bool })
		if ok && slices.ContainsFunc(others, func(o Key) bool { return public.Equal(publicKey(o.PEM)) }) {
			c.bad(at, "this key also verifies users or operators, so the controller could act as them: create another with barrage token new-key")
		}
	}
}
