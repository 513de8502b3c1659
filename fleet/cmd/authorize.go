package cmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"k8s.io/client-go/rest"

	"github.com/barrage-im/barrage/fleet/gitops/access"
	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops"
	"github.com/barrage-im/barrage/protocol/ops/cli"
)

type authorizeFlags struct {
	Kubeconfig string `yaml:"kubeconfig" value:"FILE" help:"kubeconfig file with the contexts of the clusters; empty: the default one"`
}

func authorize(ctx context.Context, call *cli.Call, o *authorizeFlags) error {
	f, err := read(call)
	if err != nil {
		return err
	}
	_, home := f.Cluster(f.Controller.Cluster)
	if home == nil {
		return ops.Usagef("the fleet file has no controller; set controller.cluster, and roll that out first")
	}

	// The kubeconfig is stored in the controller's own cluster.
	var config *access.Kubeconfig
	admin, err := o.admin(ctx, f, home.Name)
	if err == nil {
		config, err = access.Load(ctx, admin, f.Namespace, home.Context)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", home.Name, err)
	}

	// A cluster that fails does not keep the others from being added.
	added := []string{home.Name}
	var failed []error
	for _, c := range f.Clusters() {
		if c == home {
			continue
		}

		earlierAddress := config.AddressForPods(c.Context)
		admin, err := o.admin(ctx, f, c.Name)
		if err == nil {
			err = config.Add(ctx, admin, c.Context)
		}
		if err != nil {
			failed = append(failed, fmt.Errorf("%s: %w", c.Name, err))
			continue
		}
		added = append(added, c.Name)

		switch why := access.OnlyFromHere(admin); {
		case why != "" && earlierAddress != "":
			call.Warnf("the controller keeps the address %s for %s, because %s; to change it, run barrage fleet bootstrap with --api-server", earlierAddress, c.Name, why)
		case why != "":
			call.Warnf("the controller will not reach %s, because %s; run barrage fleet bootstrap with --api-server %[1]s=https://HOST:PORT", c.Name, why)
		}
	}

	if err := config.Save(ctx); err != nil {
		return fmt.Errorf("%s: %w", home.Name, err)
	}
	if len(failed) > 0 {
		return fmt.Errorf("the controller's credentials were updated only for %s:\n%w", strings.Join(added, ", "), errors.Join(failed...))
	}
	return call.Printf(map[string][]string{"clusters": added}, "the controller has credentials for %s", strings.Join(added, ", "))
}

// admin returns the user's connection to a cluster, unless its context leads to another one.
func (o *authorizeFlags) admin(ctx context.Context, f *spec.Fleet, name string) (*rest.Config, error) {
	cluster, err := controller.OpenCluster(f, o.Kubeconfig, name)
	if err != nil {
		return nil, err
	}

	parts, err := cluster.Applied(ctx)
	if err == nil && len(parts) == 0 {
		err = errors.New("the fleet does not run there; start it, or correct the context in the kubeconfig")
	}
	return cluster.Config(), err
}
