package check

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/version"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// The oldest versions of Kubernetes that the fleet and its options need.
var (
	oldestKubernetes = version.MajorMinor(1, 30) // has the preStop action sleep, and ValidatingAdmissionPolicy
	oldestForFlux    = version.MajorMinor(1, 33) // is supported by the Flux that the fleet installs
	exactScaling     = version.MajorMinor(1, 35) // has a tolerance for each autoscaler
)

func (c *cluster) version(server string) {
	v, err := version.ParseGeneric(server)
	switch exact := c.fleet.Options.ExactScaling; {
	case err != nil:
		c.add(Unknown, fmt.Sprintf("%q is not a version", server), fmt.Sprintf("make sure that the cluster runs Kubernetes %s or later", oldestKubernetes))
	case v.LessThan(oldestKubernetes):
		c.add(Problem, server+" is too old", fmt.Sprintf("upgrade the cluster to %s or later", oldestKubernetes))
	case exact && v.LessThan(exactScaling):
		c.add(Problem, server+" is too old for options.exact_scaling", fmt.Sprintf("remove the option, or upgrade the cluster to %s or later", exactScaling))
	case !c.Flux.Existing && v.LessThan(oldestForFlux):
		c.add(Warning, server+" is not supported by the Flux that the fleet installs", fmt.Sprintf("upgrade the cluster to %s or later, or install an older Flux and set flux.existing", oldestForFlux))
	default:
		c.add(OK, server, "")
	}
}

func (c *cluster) nodes() []spec.Node {
	return slices.DeleteFunc(c.fleet.Nodes(), func(n spec.Node) bool { return n.Cluster != c.Name })
}

// storage checks that the core nodes can get volumes: from an existing storage class, from one that the
// fleet creates, or from volumes that already exist.
func (c *cluster) storage(ctx context.Context) error {
	if len(c.nodes()) == 0 {
		return nil
	}

	classes, err := c.list(ctx, "/apis/storage.k8s.io/v1/storageclasses")
	if err != nil {
		return err
	}

	var names []string
	for _, class := range classes {
		annotations := class.GetAnnotations()
		isDefault := annotations["storageclass.kubernetes.io/is-default-class"] == "true" || annotations["storageclass.beta.kubernetes.io/is-default-class"] == "true"
		if class.GetName() == c.StorageClass || c.StorageClass == "" && isDefault {
			c.add(OK, "storage class "+class.GetName(), "")
			return nil
		}
		names = append(names, class.GetName())
	}

	for _, o := range c.rendered {
		if o.GetKind() == "StorageClass" && o.GetName() == c.StorageClass {
			return c.driver(ctx, observe.Text(o, "provisioner"))
		}
	}

	missing := "there is no storage class " + c.StorageClass
	remedy := "set this cluster's storage_class to one of: " + strings.Join(names, ", ")
	if c.StorageClass == "" {
		missing = "there is no default storage class"
	}
	if len(names) == 0 {
		remedy = "install a CSI driver and create a StorageClass; the cluster has none"
	}

	// Without a class, the nodes can still use volumes that exist.
	n, err := c.volumes(ctx)
	switch {
	case err != nil:
		return fmt.Errorf("%s; look for volumes: %w", missing, err)
	case n >= len(c.nodes()):
		c.add(Warning, missing+"; the core nodes have volumes, but a lost one would not be replaced", "create such a class, or keep a spare volume")
	default:
		c.add(Problem, missing+", so core nodes get no volumes", remedy)
	}
	return nil
}

// driver checks the provisioner of a storage class that the fleet brings itself. Not every
// provisioner registers as a CSI driver, so a missing one is only a warning.
func (c *cluster) driver(ctx context.Context, name string) error {
	drivers, err := c.list(ctx, "/apis/storage.k8s.io/v1/csidrivers")
	if err != nil {
		return err
	}

	if slices.ContainsFunc(drivers, func(d *object) bool { return d.GetName() == name }) {
		c.add(OK, "the fleet creates the storage class "+c.StorageClass, "")
	} else {
		c.add(Warning, fmt.Sprintf("the fleet creates the storage class %s, but there is no CSI driver %s", c.StorageClass, name), "install it, or core nodes get no volumes")
	}
	return nil
}

// volumes counts the existing volumes that the core nodes have, or can claim.
func (c *cluster) volumes(ctx context.Context) (n int, err error) {
	volumes, err := c.list(ctx, "/api/v1/persistentvolumes")
	for _, v := range volumes {
		phase := observe.Text(v, "status", "phase")
		class := observe.Text(v, "spec", "storageClassName")
		claim := observe.Text(v, "spec", "claimRef", "name")
		ours := observe.Text(v, "spec", "claimRef", "namespace") == c.fleet.Namespace &&
			slices.ContainsFunc(c.nodes(), func(n spec.Node) bool { return claim == "data-"+n.Name })

		inUse := phase == "Bound" && ours && class == cmp.Or(c.StorageClass, class)
		claimable := phase == "Available" && class == c.StorageClass && (ours || claim == "")
		if inUse || claimable {
			n++
		}
	}
	return n, err
}

func (c *cluster) metricsServer(ctx context.Context) error {
	effect := "edges are added for connections, but never for CPU load, and are never removed"
	if c.Autoscaler == spec.None || c.fleet.Predictor.Mode == spec.Off {
		effect = "the number of edges never changes"
	}

	_, err := c.get(ctx, "/apis/metrics.k8s.io/v1beta1")
	switch {
	case apierrors.IsNotFound(err):
		c.add(Warning, "there is no metrics server, so "+effect, "install metrics-server")
	case apierrors.IsServiceUnavailable(err):
		c.add(Warning, "the metrics server does not answer, so "+effect, "see why: kubectl describe apiservice v1beta1.metrics.k8s.io")
	case err != nil:
		return err
	}
	c.otherwiseOK("it answers")
	return nil
}

// externalMetrics checks who serves the external metrics API, through which edges are scaled. A cluster has only
// one such server: the predictor if the autoscaler is spec.Adapter, or else KEDA.
func (c *cluster) externalMetrics(ctx context.Context) error {
	if c.Autoscaler == spec.None || c.Autoscaler == spec.Adapter && c.fleet.Predictor.Mode == spec.Off {
		c.add(OK, "the fleet does not use this API", "")
		return nil
	}
	if err := c.observed.MetricsConflict(ctx); err != nil {
		return err
	}

	list, err := c.list(ctx, "/apis/apiregistration.k8s.io/v1/apiservices?fieldSelector=metadata.name="+observe.ExternalMetrics)
	switch {
	case err != nil:
		return err
	case len(list) == 0 && c.Autoscaler == spec.Adapter:
		c.add(OK, "the API is free; the predictor will take it for the whole cluster", "")
		return nil
	case len(list) == 0:
		c.add(Problem, "nothing serves the external metrics API", "install KEDA, or set this cluster's autoscaler to adapter or none")
		return nil
	}

	owner := observe.Text(list[0], "spec", "service", "namespace") + "/" + observe.Text(list[0], "spec", "service", "name")
	switch available, why := condition(list[0], "Available"); {
	case c.Autoscaler == spec.KEDA && !strings.Contains(owner, "keda"):
		c.add(Warning, "the API belongs to "+owner+"; unless that is KEDA, edges do not scale by connections", "let KEDA serve "+observe.ExternalMetrics)
	case !available:
		c.add(Warning, owner+" does not answer, which stops scaling and the deletion of namespaces: "+why, "check its pods, and that the API server can reach them")
	}
	c.otherwiseOK("served by " + owner)
	return nil
}
