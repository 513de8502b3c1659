package render

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	strictjson "sigs.k8s.io/json"
	"sigs.k8s.io/kustomize/api/provider"
	"sigs.k8s.io/kustomize/api/resmap"
	"sigs.k8s.io/kustomize/api/types"
	"sigs.k8s.io/kustomize/kyaml/filesys"
	"sigs.k8s.io/kustomize/kyaml/resid"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// An addition has the user's patches and objects, either for the whole fleet or for one cluster.
type addition struct {
	spec.Custom
	prefix string // begins their keys in the fleet file, such as "regions[0].clusters[0]."; empty for the fleet
}

func (c *cluster) additions() []addition {
	return []addition{{c.fleet.Custom, ""}, {c.spec.Custom, c.spec.Key + "."}}
}

func parseObjects(stream []byte) (resmap.ResMap, error) {
	return resmap.NewFactory(provider.NewDefaultDepProvider().GetResourceFactory()).NewResMapFromBytes(stream)
}

// extra writes the part with the user's objects. No other part waits for it, because these objects
// may in turn wait for the others, as an Ingress does.
func (c *cluster) extra() (component, error) {
	var objects []object
	for _, a := range c.additions() {
		for i, o := range a.Objects {
			o, err := c.userObject(o)
			if err != nil {
				return component{}, c.fleet.Errorf(fmt.Sprintf("%sobjects[%d]", a.prefix, i), "%v", err)
			}
			objects = append(objects, o)
		}
	}

	p := component{name: "extra", after: []string{"base"}}
	return p, c.write(p, appendObjects(nil, objects))
}

// PruneAnnotation keeps Flux from deleting an object, if it is "disabled".
const PruneAnnotation = "kustomize.toolkit.fluxcd.io/prune"

// StoresData reports whether deleting an object of this kind can delete stored data.
func StoresData(kind string) bool {
	return slices.Contains([]string{"Namespace", "PersistentVolumeClaim", "PersistentVolume", "VolumeSnapshot", "VolumeSnapshotContent"}, kind)
}

// userObject checks an object of the user. Without a namespace, it gets the fleet's.
func (c *cluster) userObject(o object) (object, error) {
	parsed, err := parseObjects(text(o))
	if err != nil {
		return nil, err
	}
	if parsed.Size() != 1 {
		return nil, errors.New("want one object, not a List")
	}

	id := parsed.AllIds()[0]
	if id.Namespace == "" && !id.IsClusterScoped() {
		id.Namespace = c.fleet.Namespace
		o = spec.Merge(o, object{"metadata": object{"namespace": c.fleet.Namespace}})
	}

	if slices.ContainsFunc(c.ids, id.Equals) {
		return nil, fmt.Errorf("there is already a %s %s: choose another name, or change that one with a patch", id.Kind, id.Name)
	}
	c.ids = append(c.ids, id)

	if StoresData(id.Kind) {
		o = spec.Merge(object{"metadata": object{"annotations": object{PruneAnnotation: "disabled"}}}, o)
	}
	return o, checkFields(parsed)
}

// applyPatches applies the fleet's patches to a YAML stream, and then the cluster's. It leaves out those that are not wanted.
func (c *cluster) applyPatches(stream []byte, wanted func(key string, p spec.Patch) bool) ([]byte, error) {
	for _, a := range c.additions() {
		for i, p := range a.Patches {
			key := fmt.Sprintf("%spatches[%d]", a.prefix, i)
			if !wanted(key, p) {
				continue
			}

			changed, matched, err := applyPatch(stream, p)
			if err != nil {
				return nil, c.fleet.Errorf(key, "%v", err)
			}
			stream = changed
			c.patched[key] = matched || c.patched[key]
			if matched {
				c.matched = append(c.matched, key)
			}
		}
	}
	return stream, nil
}

// The kinds of Flux's objects, and the names of its controllers' Deployments and ServiceAccounts.
var (
	fluxKinds       = []string{"GitRepository", "Kustomization", "Receiver", "Provider", "Alert", "ImageRepository", "ImagePolicy", "ImageUpdateAutomation"}
	fluxControllers = []string{"source-controller", "kustomize-controller", "notification-controller", "image-reflector-controller", "image-automation-controller"}
)

// patchFlux applies the patches that are meant for Flux: they name one of its kinds or controllers, and select
// nothing else in the cluster. A patch of all Deployments, or of the user's own Kustomization, leaves Flux alone.
func (c *cluster) patchFlux(dir string) (err error) {
	matchedParts := slices.Clone(c.matched)
	for _, name := range []string{"flux-system/gotk-components.yaml", "flux-system/gotk-sync.yaml", "barrage.yaml"} {
		file := path.Join(dir, name)
		if c.files[file] == nil {
			continue
		}

		c.files[file], err = c.applyPatches(c.files[file], func(key string, p spec.Patch) bool {
			_, target, _ := readPatch(p) // the parts have reported any mistake
			namesFlux := slices.Contains(fluxKinds, target.Kind)
			if path.Base(name) == "gotk-components.yaml" {
				namesFlux = slices.Contains(fluxControllers, target.Name)
			}
			return namesFlux && !slices.Contains(matchedParts, key)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func applyPatch(stream []byte, p spec.Patch) (changed []byte, matched bool, err error) {
	body, target, err := readPatch(p)
	if err != nil {
		return nil, false, err
	}

	objects, err := parseObjects(stream)
	if err != nil {
		return nil, false, err
	}
	if selected, err := objects.Select(target); err != nil || len(selected) == 0 {
		return stream, false, err
	}

	mem := filesys.MakeFsInMemory()
	kustomization := kustomizeFile("objects.yaml")
	kustomization["patches"] = list{object{"patch": string(text(body)), "target": target}}
	if err := mem.WriteFile(workDir+"/objects.yaml", stream); err != nil {
		return nil, false, err
	}
	if objects, err = kustomize(mem, kustomization); err != nil {
		return nil, false, err
	}

	changed, err = objects.AsYaml()
	return changed, true, errors.Join(err, checkFields(objects))
}

// readPatch returns a patch and its target as Kustomize wants them.
func readPatch(p spec.Patch) (body any, target types.Selector, err error) {
	body = p.Patch
	selected := p.Target

	// A patch may be given as text.
	if s, ok := body.(string); ok {
		if regexp.MustCompile(`\S\s*\n---\s+\S`).MatchString(s) {
			return nil, target, errors.New("the patch has several YAML documents: make one patch of each")
		}
		body = nil
		if err := yaml.UnmarshalStrict([]byte(s), &body); err != nil {
			return nil, target, err
		}
	}

	// A list is a JSON Patch. An object is a strategic merge patch, which can name its own target.
	switch merge := body.(type) {
	case list:
	case object:
		if selected == (spec.Target{}) {
			selected.Kind, _ = merge["kind"].(string)
			selected.Name, _ = lookUp(merge, "metadata.name").(string)
		}
		// Kustomize needs these fields, but takes them from the target.
		body = spec.Merge(object{"apiVersion": "v1", "kind": "Any", "metadata": object{"name": "any"}}, merge)
	default:
		return nil, target, errors.New("patch: want the fields to change, or a list of JSON Patch operations")
	}

	if selected == (spec.Target{}) {
		return nil, target, errors.New("target is missing: select objects, such as with target: {kind: Deployment, name: edge}")
	}
	return body, types.Selector{ResId: resid.ResId{Gvk: resid.Gvk{Group: selected.Group, Version: selected.Version, Kind: selected.Kind}, Name: selected.Name}, LabelSelector: selected.LabelSelector}, nil
}

// checkFields finds misspelt fields in the most common kinds, before a cluster refuses them.
func checkFields(objects resmap.ResMap) error {
	for _, r := range objects.Resources() {
		typed := map[string]any{
			"apps/v1 Deployment": new(appsv1.Deployment), "apps/v1 StatefulSet": new(appsv1.StatefulSet),
			"v1 Service": new(corev1.Service), "v1 ConfigMap": new(corev1.ConfigMap), "v1 ServiceAccount": new(corev1.ServiceAccount),
			"networking.k8s.io/v1 Ingress": new(networkingv1.Ingress), "networking.k8s.io/v1 NetworkPolicy": new(networkingv1.NetworkPolicy),
			"autoscaling/v2 HorizontalPodAutoscaler": new(autoscalingv2.HorizontalPodAutoscaler),
		}[r.GetApiVersion()+" "+r.GetKind()]
		if typed == nil {
			continue
		}

		fields, err := r.Map()
		if err == nil {
			err = checkObject(fields, typed)
		}
		if err != nil {
			return fmt.Errorf("%s %s: %w", r.GetKind(), r.GetName(), err)
		}
	}
	return nil
}

// checkObject decodes fields into typed, a pointer to a Kubernetes type, and refuses unknown fields.
func checkObject(fields object, typed any) error {
	raw, err := json.Marshal(fields)
	if err != nil {
		return err
	}
	unknown, err := strictjson.UnmarshalStrict(raw, typed)
	if err := errors.Join(append(unknown, err)...); err != nil {
		return err
	}

	// A patch with a misspelt container name adds a new container, which has no image.
	containers, _ := lookUp(fields, "spec.template.spec.containers").(list)
	for _, c := range containers {
		if lookUp(c, "image") == nil {
			return fmt.Errorf("the container %v has no image; Barrage's own are called core, edge, federation and predictor", lookUp(c, "name"))
		}
	}
	return nil
}
