package check

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// applier is the controller of Flux that applies manifests to the cluster.
const applier = "kustomize-controller"

// oldestApplier is the kustomize-controller of Flux 2.5.
var oldestApplier = version.MajorMinor(1, 5)

// flux checks the cluster's Flux, and sets c.started if the fleet already runs there.
func (c *cluster) flux(ctx context.Context) error {
	if err := c.observed.FluxConflict(ctx); err != nil {
		// A conflict means that the fleet does run here, but under another Flux than the fleet file names.
		c.started = errors.As(err, new(*observe.Conflict))
		return err
	}

	applied, err := c.observed.Applied(ctx)
	// A Flux that applies another folder is somebody else's, which ownFlux reports.
	foreign := !c.Flux.Existing && errors.As(err, new(*observe.Conflict))
	if !foreign && unlessMissing(err) != nil {
		return err
	}

	c.started = slices.ContainsFunc(applied, func(k object) bool { return path.Clean(observe.Text(&k, "spec", "path")) == c.folder() })
	if c.Flux.Existing {
		return c.existingFlux(ctx)
	}
	return c.ownFlux(ctx)
}

// controllers returns the Deployments with a name, of all namespaces.
func (c *cluster) controllers(ctx context.Context, name string) ([]*object, error) {
	return c.list(ctx, "/apis/apps/v1/deployments?fieldSelector=metadata.name="+name)
}

// ownFlux checks that installing Flux replaces nobody else's.
func (c *cluster) ownFlux(ctx context.Context) error {
	if c.started {
		c.add(OK, "the fleet's own Flux applies "+c.folder(), "")
		return nil
	}

	const remedy = "set flux: {existing: true} for this cluster, or correct the context if this is the wrong cluster"
	const effect = "; installing the fleet's own would take it over, and may delete what it has applied"
	used, err := c.list(ctx, "/apis/kustomize.toolkit.fluxcd.io/v1/kustomizations?limit=1")
	if err != nil {
		return err
	}
	if len(used) > 0 {
		c.add(Problem, "Flux is already installed and applies "+cmp.Or(observe.Text(used[0], "spec", "path"), used[0].GetName())+effect, remedy)
		return nil
	}

	// A Flux that applies nothing is accepted only if it is the one that the fleet would install.
	installed := false
	for _, name := range []string{"source-controller", applier, "helm-controller"} {
		list, err := c.controllers(ctx, name)
		if err != nil {
			return err
		}
		for _, d := range list {
			installed = true
			sameImage := slices.ContainsFunc(c.rendered, func(o *object) bool { return o.GetName() == name && image(o) == image(d) })
			if d.GetNamespace() != spec.FluxSystem || !sameImage {
				c.add(Problem, "Flux is already installed in the namespace "+d.GetNamespace()+effect, remedy)
				return nil
			}
		}
	}

	if installed {
		c.add(Warning, "the fleet's version of Flux is installed and applies nothing; the fleet will take it over", "unless you installed it for this fleet, set flux: {existing: true} for this cluster")
	}
	c.otherwiseOK("not installed; the fleet brings its own")
	return nil
}

// existingFlux checks that the cluster's Flux can apply the fleet.
func (c *cluster) existingFlux(ctx context.Context) error {
	appliers, err := c.controllers(ctx, applier)
	if err != nil {
		return err
	}
	if len(appliers) == 0 {
		c.add(Problem, "flux.existing is set, but the cluster has no "+applier, "install Flux 2.5 or later, or set flux: {existing: false} for this cluster")
		return nil
	}

	// Find a controller that watches the namespace of the fleet's Flux objects.
	index := slices.IndexFunc(appliers, func(deployment *object) bool {
		return deployment.GetNamespace() == c.Flux.Namespace || flag(deployment, "--watch-all-namespaces") != "false"
	})
	if index < 0 {
		c.add(Problem, "Flux does not watch the namespace "+c.Flux.Namespace, "set flux.namespace to "+appliers[0].GetNamespace())
		return nil
	}

	// The image looks like ghcr.io/fluxcd/kustomize-controller:v1.5.0@sha256:...
	deployment := appliers[index]
	tagged, _, _ := strings.Cut(path.Base(image(deployment)), "@")
	_, tag, _ := strings.Cut(tagged, ":")
	if v, err := version.ParseGeneric(tag); err != nil {
		c.add(Unknown, "the image "+image(deployment)+" names no version", "make sure that this is Flux 2.5 or later: flux version")
	} else if v.LessThan(oldestApplier) {
		c.add(Problem, applier+" "+tag+" is older than Flux 2.5", "upgrade Flux")
	}

	if err := errors.Join(c.running(ctx), c.tenant(ctx, flag(deployment, "--default-service-account"))); err != nil {
		return err
	}
	c.otherwiseOK(fmt.Sprintf("uses the existing Flux in %s, with %s %s", deployment.GetNamespace(), applier, tag))
	return nil
}

// controllerOf names the controller that acts on a kind of Flux's objects.
var controllerOf = map[string]string{
	"GitRepository": "source-controller", "Kustomization": applier, "Receiver": "notification-controller", "Alert": "notification-controller",
	"ImageRepository": "image-reflector-controller", "ImageUpdateAutomation": "image-automation-controller",
}

// running checks the controllers that the rendered objects need.
func (c *cluster) running(ctx context.Context) error {
	queried := map[string]bool{}
	for _, o := range c.rendered {
		name := controllerOf[o.GetKind()]
		if name == "" || queried[name] || !strings.Contains(o.GetAPIVersion(), "fluxcd.io") {
			continue
		}
		queried[name] = true

		list, err := c.controllers(ctx, name)
		if err != nil {
			return err
		}
		if !slices.ContainsFunc(list, func(d *object) bool { return readyPods(d) > 0 }) {
			c.add(Problem, fmt.Sprintf("the fleet's %s needs Flux's %s, which does not run", o.GetKind(), name), "add that controller to Flux, or look at its pods")
		}
	}
	return nil
}

// tenant checks that Flux's namespace exists, and that the ServiceAccount which Flux impersonates may apply the
// fleet. fallback is the account that Flux uses if the fleet file names none.
func (c *cluster) tenant(ctx context.Context, fallback string) error {
	namespace := c.Flux.Namespace
	account := c.Flux.ServiceAccount

	exists, err := c.exists(ctx, "/api/v1/namespaces/"+namespace)
	if err != nil {
		return err
	}
	if !exists {
		c.add(Problem, "there is no namespace "+namespace, "create it, or correct flux.namespace")
	}

	if account == "" && fallback == "" {
		return nil // Flux impersonates nobody, and uses its own rights
	}

	// The fleet has cluster-scoped objects. The right to create its Namespace stands for all of them.
	allowed, err := c.allowed(ctx, cmp.Or(account, fallback), access{verb: "create", resource: "namespaces"})
	switch {
	case err != nil || allowed:
		// There is nothing to report; an error is returned below.
	case account == "":
		c.add(Problem, "Flux restricts tenants to the ServiceAccount "+fallback+", which may not apply the fleet", "set flux.service_account to an account in "+namespace+" with the ClusterRole cluster-admin")
	default:
		c.add(Problem, "the ServiceAccount "+namespace+"/"+account+" may not apply the fleet", "bind it to the ClusterRole cluster-admin, or correct flux.service_account")
	}
	return err
}

// manager returns the container of a Flux controller.
func manager(deployment *object) *object {
	found := &object{}
	for i, container := range observe.Objects(deployment, "spec", "template", "spec", "containers") {
		if i == 0 || observe.Text(container, "name") == "manager" {
			found = container
		}
	}
	return found
}

func image(deployment *object) string { return observe.Text(manager(deployment), "image") }

// flag returns the last value of a controller's flag, given as --name=value or as --name value.
func flag(deployment *object, name string) (value string) {
	args, _ := manager(deployment).Object["args"].([]any)
	for i, arg := range args {
		// Without the prefix, CutPrefix returns the whole argument, which is the value in the second form.
		if v, ok := strings.CutPrefix(fmt.Sprint(arg), name+"="); ok || i > 0 && args[i-1] == name {
			value = v
		}
	}
	return value
}

func readyPods(workload *object) int {
	status, _ := workload.Object["status"].(map[string]any)
	n, _ := status["readyReplicas"].(float64)
	return int(n)
}
