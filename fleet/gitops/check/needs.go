package check

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/barrage-im/barrage/fleet/gitops/observe"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// objectsIn returns the objects of a cluster's folder. What the fleet needs is read from
// them, so that it includes the needs of the user's patches and objects.
func objectsIn(files render.Files, folder string) (list []*object, err error) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if !strings.HasPrefix(name, folder+"/") || path.Base(name) == "kustomization.yaml" {
			continue
		}
		for text := range bytes.SplitSeq(files[name], []byte("\n---\n")) {
			o := &object{}
			if o.Object, err = render.ParseObject(slices.Concat(text, []byte("\n"))); err != nil {
				return nil, fmt.Errorf("read %s: %w", name, err)
			}
			if o.GetKind() != "" {
				list = append(list, o)
			}
		}
	}
	return list, nil
}

const definition = "CustomResourceDefinition"

// providers say how to get an API group, or to do without it.
var providers = map[string]string{
	"keda.sh":                        "install KEDA, or choose another autoscaler for this cluster",
	"cert-manager.io":                "install cert-manager, or remove the issuers from secrets and create the certificates yourself",
	"monitoring.coreos.com":          "install the Prometheus operator, or remove options.service_monitor",
	"security.istio.io":              "install or upgrade Istio, or remove options.istio",
	"networking.istio.io":            "install or upgrade Istio, or remove options.istio",
	"image.toolkit.fluxcd.io":        "install the image controllers of Flux 2.7 or later, or remove flux.images",
	"notification.toolkit.fluxcd.io": "install Flux's notification-controller, or remove flux.webhook and flux.alerts",
	"source.toolkit.fluxcd.io":       "install Flux 2.5 or later",
	"kustomize.toolkit.fluxcd.io":    "install Flux 2.5 or later",
}

// apis checks that the cluster serves every rendered kind that the fleet does not define itself.
func (c *cluster) apis(ctx context.Context) error {
	kinds := map[string][]string{} // by API version
	for _, o := range c.rendered {
		api, kind := o.GetAPIVersion(), o.GetKind()
		defined := slices.ContainsFunc(c.rendered, func(d *object) bool {
			return d.GetKind() == definition && observe.Text(d, "spec", "group") == path.Dir(api) && observe.Text(d, "spec", "names", "kind") == kind
		})
		if !defined && !slices.Contains(kinds[api], kind) {
			kinds[api] = append(kinds[api], kind)
		}
	}

	for _, api := range slices.Sorted(maps.Keys(kinds)) {
		missing := kinds[api]
		apiPath := "/apis/" + api
		if api == "v1" {
			apiPath = "/api/v1"
		}

		if served, err := c.get(ctx, apiPath); err == nil {
			for _, resource := range observe.Objects(served, "resources") {
				missing = slices.DeleteFunc(missing, func(kind string) bool { return kind == resource.GetKind() })
			}
		} else if !apierrors.IsNotFound(err) {
			return err
		}

		if len(missing) > 0 {
			c.add(Problem, fmt.Sprintf("the cluster does not serve %s of %s", strings.Join(missing, ", "), api), cmp.Or(providers[path.Dir(api)], "install what provides this API, or correct the fleet file's objects"))
		}
	}

	c.otherwiseOK("the cluster serves every kind of object that the fleet needs")
	return nil
}

// issuers checks the issuers that the rendered Certificates name.
func (c *cluster) issuers(ctx context.Context) error {
	queried := map[string]bool{}
	for _, o := range c.rendered {
		name := observe.Text(o, "spec", "issuerRef", "name")
		kind := observe.Text(o, "spec", "issuerRef", "kind")
		resourcePath := map[string]string{spec.ClusterIssuer: "clusterissuers/", spec.Issuer: "namespaces/" + o.GetNamespace() + "/issuers/"}[kind]
		if resourcePath == "" || queried[resourcePath+name] {
			continue
		}
		queried[resourcePath+name] = true

		title := kind + " " + name
		issuer, err := c.get(ctx, "/apis/cert-manager.io/v1/"+resourcePath+name)
		if unlessMissing(err) != nil {
			return err
		}
		if err != nil && slices.ContainsFunc(c.rendered, func(own *object) bool { return own.GetKind() == kind && own.GetName() == name }) {
			c.add(OK, "the fleet creates the "+title, "")
			continue
		}
		if err != nil {
			c.add(Problem, "there is no "+title, "create it, or correct its name in the fleet file")
			continue
		}

		solvers := observe.Objects(issuer, "spec", "acme", "solvers")
		lacksDNS01 := len(solvers) > 0 && !slices.ContainsFunc(solvers, func(s *object) bool { return s.Object["dns01"] != nil })
		switch ready, why := condition(issuer, "Ready"); {
		case !ready:
			c.add(Problem, "the "+title+" is not ready: "+why, "see why: kubectl -n "+o.GetNamespace()+" describe "+strings.ToLower(title))
		case name == c.fleet.Secrets.PublicIssuer && lacksDNS01:
			c.add(Problem, "the "+title+" solves only HTTP-01 challenges, which edges do not serve", "give it a DNS-01 solver")
		default:
			c.add(OK, "the "+title+" is ready", "")
		}
	}
	return nil
}

// NeededSecrets returns the Secrets that the rendered files of a cluster use, but do not create, each as NAMESPACE/NAME.
func NeededSecrets(f *spec.Fleet, files render.Files, cluster string) ([]string, error) {
	region, _ := f.Cluster(cluster)
	objects, err := objectsIn(files, render.Dir(region.Name, cluster))
	return neededSecrets(f, objects, cluster), err
}

func neededSecrets(f *spec.Fleet, objects []*object, cluster string) []string {
	used, created := map[string]bool{}, map[string]bool{} // by NAMESPACE/NAME
	for _, o := range objects {
		switch prefix := o.GetNamespace() + "/"; {
		case prefix == "/":
			// Objects without a namespace are skipped.
		case o.GetKind() == "Certificate":
			created[prefix+observe.Text(o, "spec", "secretName")] = true
		case o.GetKind() == spec.Issuer && observe.Text(o, "spec", "ca", "secretName") != "":
			used[prefix+observe.Text(o, "spec", "ca", "secretName")] = true
		case strings.HasSuffix(o.GetKind(), "Secret"): // also ExternalSecret and SealedSecret
			created[prefix+cmp.Or(observe.Text(o, "spec", "target", "name"), o.GetName())] = true
		default:
			secretsIn("", o.Object["spec"], func(name string) { used[prefix+name] = true })
			// A CronJob that issues certificates lists their Secrets in this annotation.
			for name := range strings.FieldsSeq(o.GetAnnotations()[render.IssuesAnnotation]) {
				created[prefix+name] = true
			}
		}
	}

	// Each core node needs its certificate. The search above misses most of them, because pods mount them as optional.
	for _, n := range f.Nodes() {
		if n.Cluster == cluster {
			used[f.Namespace+"/"+n.Name+"-tls"] = true
		}
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(used)), func(secret string) bool { return created[secret] })
}

// secrets checks that the needed Secrets exist.
func (c *cluster) secrets(ctx context.Context) error {
	var missing []string
	essentialMissing := false
	for _, secret := range neededSecrets(c.fleet, c.rendered, c.Name) {
		namespace, name, _ := strings.Cut(secret, "/")
		exists, err := c.exists(ctx, "/api/v1/namespaces/"+namespace+"/secrets/"+name)
		if err != nil {
			return err
		}
		if !exists {
			missing = append(missing, secret)
			onlyForNotifications := name == c.fleet.Flux.Webhook || name == c.fleet.Flux.AlertKey
			essentialMissing = essentialMissing || !onlyForNotifications
		}
	}

	names := strings.Join(missing, ", ")
	remedy := "run barrage fleet bootstrap, or create them with kubectl create secret"
	if c.fleet.Secrets.Decryption != "" {
		remedy += "; those of the fleet's namespace can be in secrets/" + c.Name + " instead"
	}
	if slices.Contains(missing, c.fleet.Namespace+"/"+render.KubeconfigSecret) {
		remedy += "; barrage fleet authorize creates " + render.KubeconfigSecret + " after the rollout"
	}

	switch {
	case len(missing) == 0:
		c.add(OK, "all that you have to create exist", "")
	case !c.started:
		c.add(Note, "needed before the start: "+names, remedy)
	case essentialMissing:
		c.add(Problem, "missing: "+names, remedy)
	default:
		c.add(Warning, "Flux's webhook or alerts do not work without: "+names, remedy)
	}
	return nil
}

// secretsIn searches part of a manifest recursively, and calls found for each reference to a Secret that is not
// optional. field is the key under which value appears, such as secretKeyRef in "secretKeyRef: {name: tokens}".
func secretsIn(field string, value any, found func(name string)) {
	switch v := value.(type) {
	case []any:
		for _, item := range v {
			secretsIn(field, item, found)
		}
	case map[string]any:
		o := &object{Object: v}
		name := cmp.Or(observe.Text(o, "secretName"), observe.Text(o, "name"))
		if name != "" && v["optional"] != true && slices.Contains([]string{"secret", "secretRef", "secretKeyRef", "imagePullSecrets"}, field) {
			found(name)
		}
		for key, inner := range v {
			secretsIn(key, inner, found)
		}
	}
}
