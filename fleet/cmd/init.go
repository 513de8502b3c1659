package cmd

import (
	"context"
	"embed"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

// beginning is an example fleet file. It has every required key, with comments.
//
//go:embed beginning.yaml
var beginning string

// clouds has the keys that a cluster needs, in a file for each cloud.
//
//go:embed clouds
var clouds embed.FS

// endOfCluster is the last line of each cluster in the example.
const endOfCluster = "        max: 20\n"

type initFlags struct {
	Name  string   `yaml:"name" value:"NAME" help:"name of the fleet, as in barrage cert init --cluster"`
	Cloud []string `yaml:"cloud" value:"CLOUD" help:"add the settings for eks, gke, aks, ack or openshift: one for all three clusters, or one for each"`
}

func initialise(_ context.Context, c *cli.Call, o *initFlags) error {
	// Each piece but the last ends with a cluster, so a cloud's keys can be appended to it.
	pieces := strings.SplitAfter(strings.Replace(beginning, "name: live", "name: "+o.Name, 1), endOfCluster)
	clusters := len(pieces) - 1
	if n := len(o.Cloud); n > 1 && n != clusters {
		return ops.Usagef("--cloud: %d clouds for %d clusters; name one, or one for each", n, clusters)
	}

	for i := 0; i < clusters && len(o.Cloud) > 0; i++ {
		cloud := o.Cloud[i%len(o.Cloud)]
		keys, err := clouds.ReadFile("clouds/" + strings.ToLower(cloud) + ".yaml")
		if err != nil {
			return ops.Usagef("--cloud %q: use eks, gke, aks, ack or openshift", cloud)
		}

		// On EKS, new edges are ready only when the load balancer has registered them, so Flux needs a longer timeout.
		if strings.EqualFold(cloud, "eks") {
			pieces[0] = strings.Replace(pieces[0], "# timeout: 10m", fmt.Sprintf("timeout: %.0fm  ", spec.GatedTimeout.Minutes()), 1)
		}
		for line := range strings.Lines(string(keys)) {
			pieces[i] += "        " + line
		}
	}

	text := strings.Join(pieces, "")
	return c.Printf(map[string]string{"description": text}, "%s", strings.TrimSuffix(text, "\n"))
}
