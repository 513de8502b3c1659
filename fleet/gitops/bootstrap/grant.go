package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/barrage-im/barrage/fleet/gitops/access"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// A grant gives the controller its access to the clusters.
type grant struct {
	servers         map[string]string // Options.APIServers
	home            *cluster
	config          *access.Kubeconfig
	missingClusters clusters // those whose token or address the controller lacks
	replacesAccess  bool     // to a cluster that the controller may have reached
	hasStalePods    bool     // an earlier run has changed an address, and ended before the restart
}

// newGrant compares the controller's kubeconfig with the clusters. It returns an error if a pod could not use an address.
func newGrant(ctx context.Context, o Options, f *spec.Fleet, all clusters) (g *grant, err error) {
	g = &grant{servers: o.APIServers, home: all.named(f.Controller.Cluster)}
	if g.config, err = access.Load(ctx, g.home.retrying.Config(), f.Namespace, g.home.Context); err != nil {
		return nil, fmt.Errorf("%s: %w", g.home.Name, err)
	}

	if len(g.config.StalePods) > 0 {
		running, err := g.home.controllerPodNames(ctx)
		if err != nil {
			return nil, err
		}
		g.hasStalePods = slices.ContainsFunc(running, func(name string) bool { return slices.Contains(g.config.StalePods, name) })
	}

	lease, err := g.home.retrying.ControllerLease(ctx)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", g.home.Name, err)
	}
	hasLed := !lease.Renewed.IsZero()

	for _, c := range all {
		if c == g.home {
			continue
		}

		server, err := g.config.Server(ctx, c.retrying.Config(), c.Context)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", c.Name, err)
		}
		if server != "" && server == cmp.Or(g.servers[c.Name], server) {
			continue
		}

		if why := access.OnlyFromHere(c.observed.Config()); why != "" && g.servers[c.Name] == "" {
			return nil, fmt.Errorf("the controller cannot reach %s as you do, because %s; give the address for pods with --api-server %[1]s=https://HOST:PORT", c.Name, why)
		}
		g.missingClusters = append(g.missingClusters, c)

		// If the token or the kubeconfig has been deleted, the earlier address is unknown, but a controller may still report on it.
		if server != "" || hasLed && c.hasStarted {
			g.replacesAccess = true
		}
	}
	return g, nil
}

func (g *grant) plan(p *Plan) {
	p.wait.stalePods = g.config.StalePods
	if len(g.missingClusters) == 0 && g.config.IsSaved() {
		if g.hasStalePods {
			p.stepf(g.restartStalePods, "%s: restart the controller", g.home.Name)
		}
		return
	}

	var targets []string
	for _, c := range g.missingClusters {
		targets = append(targets, c.Name+" at "+cmp.Or(g.servers[c.Name], c.observed.Config().Host))
	}

	text := "give the controller access to " + cmp.Or(joinNames(targets), "its cluster")
	if g.replacesAccess || g.hasStalePods {
		text += ", and restart it"
	}
	p.stepf(func(ctx context.Context) error { return g.apply(ctx, p.wait) }, "%s: %s", g.home.Name, text)
}

// apply writes the controller's kubeconfig.
func (g *grant) apply(ctx context.Context, w *waiter) (err error) {
	for _, c := range g.missingClusters {
		// Flux creates the account and its roles, so a failure may pass.
		err := w.until(ctx, func(ctx context.Context) (string, error) {
			err := g.config.Add(ctx, c.observed.Config(), c.Context)
			switch {
			case errors.Is(err, access.ErrNoAccount):
				return cmp.Or(w.Unready(ctx, w.fleet), c.Name+": Flux has not created the controller's account"), nil
			case err != nil:
				return c.Name + ": " + err.Error(), nil
			}
			return "", nil
		})
		if err != nil {
			return err
		}
		if server := g.servers[c.Name]; server != "" {
			g.config.SetServer(c.Context, server)
		}
	}

	if err := g.home.ensureNamespace(ctx, g.home.namespace); err != nil {
		return fmt.Errorf("%s: %w", g.home.Name, err)
	}

	if g.replacesAccess {
		if g.config.StalePods, err = g.home.controllerPodNames(ctx); err != nil {
			return err
		}
		w.stalePods = g.config.StalePods
	}
	if err := g.config.Save(ctx); err != nil {
		return fmt.Errorf("%s: %w", g.home.Name, err)
	}

	g.home.remountController(ctx)
	return g.restartStalePods(ctx)
}

// restartStalePods replaces the controllers that have used other addresses. A new pod knows only the new ones.
func (g *grant) restartStalePods(ctx context.Context) error {
	return g.home.restartController(ctx, g.config.StalePods)
}
