package render

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/fleet/manifests"
)

// coreProcess returns the settings of the cluster's core nodes.
func (c *cluster) coreProcess() *process {
	cacheMiB := max(int64(c.fleet.Core.Memory)>>22, 64) // a quarter of the memory
	conf := object{
		"region": c.region.Name, "data": "/var/lib/barrage/core", "listen": listenOn(spec.CorePort),
		"join": c.addresses(), "shards": c.fleet.Core.Shards, "survive": c.fleet.Core.Survive,
		"storage": object{"cache": fmt.Sprintf("%dMiB", cacheMiB), "ballast": "256MiB"},
	}
	if c.takesBackups() {
		conf["backup"] = c.backupAges()
	}
	setText(conf, "home", c.fleet.Core.Home)
	setText(conf, "bootstrap_node", c.fleet.Core.Bootstrap)

	p := c.process("core", conf, c.environment(int64(c.fleet.Core.Memory)))
	for _, n := range c.nodes() {
		// Pods of a StatefulSet differ only in their names, so a node with an
		// address of its own reads a configuration file named after its pod.
		if n.Balanced {
			p.files[n.Name+".yaml"] = string(text(spec.Merge(p.conf, object{"advertise": n.Address})))
		}
	}
	if len(p.files) > 0 {
		p.file = "" // each pod has its own file, so the shared core.yaml is left out
	}
	return p
}

// nodes returns the cluster's own core nodes.
func (c *cluster) nodes() []spec.Node {
	return slices.DeleteFunc(c.fleet.Nodes(), func(n spec.Node) bool { return n.Cluster != c.spec.Name })
}

// core has a StatefulSet of the cluster's voters, and one of its learners.
func (c *cluster) core() (component, error) {
	process := c.coreProcess()
	p := component{name: "core", after: []string{"base"}, objects: process.objects(), separateFiles: map[string]object{levelPinFile: levelPin(c.fleet.Namespace, "")}}
	for _, n := range c.nodes() {
		if n.Balanced {
			p.objects = append(p.objects, c.nodeService(n))
		}
		p.objects = append(p.objects, c.certificate(n.Name+"-tls", "core", n.Name)...)
	}

	claim := corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{"storage": quantity(int64(cmp.Or(c.spec.Storage, c.fleet.Core.Storage)))}},
	}
	if c.spec.StorageClass != "" {
		claim.StorageClassName = &c.spec.StorageClass
	}

	// addSet patches the StatefulSet called base into a set of voters or of learners, and renames it.
	addSet := func(base, name string, replicas int, learner bool) {
		pod := corev1.PodSpec{
			Containers: []corev1.Container{{
				Name: "core", Args: c.coreArgs(learner),
				Resources: resources(c.fleet.Core.CPU, int64(c.fleet.Core.Memory)),
			}},
			Volumes: []corev1.Volume{{Name: "tls", VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{DefaultMode: new(int32(0o440)), Sources: certificates(name)}}}},
		}

		// The keys that are left out matter only for creating or finding the cluster, so changing them restarts no pod.
		meta := c.podMetadata("core", []int{spec.OpsPort}, process.confWithout("join", "bootstrap_node", "home", "shards", "survive"))
		setSpec := object{
			"replicas": replicas, "volumeClaimTemplates": list{object{"metadata": object{"name": "data"}, "spec": claim}},
			"template": object{"metadata": meta, "spec": process.pod(pod)},
		}
		if learner && c.spec.LabelLearners {
			learnerLabels := object{LearnerLabel: "true"}
			podLabels, _ := meta["labels"].(object)
			meta["labels"] = spec.Merge(podLabels, learnerLabels)
			setSpec["selector"] = object{"matchLabels": learnerLabels}
		}
		p.patches = append(p.patches, patch{"StatefulSet", base, newObject("apps/v1", "StatefulSet", name, setSpec)})
	}

	switch {
	case c.spec.Learner == 0:
		addSet("core", "core-"+c.spec.Name, c.spec.Voters, false)
	case c.spec.Voters == 0:
		addSet("core", "learner-"+c.spec.Name, c.spec.Learner, true)
	default: // the base has only one StatefulSet, so the learners need a copy of it
		second, err := learners()
		if err != nil {
			return component{}, err
		}
		p.objects = append(p.objects, second)
		addSet("core", "core-"+c.spec.Name, c.spec.Voters, false)
		addSet("learner", "learner-"+c.spec.Name, c.spec.Learner, true)
	}

	p.objects = append(p.objects, c.corePolicy()...)
	p.outside = append(p.outside, c.quorumCheck()...)
	return p, nil
}

// certificates returns volume sources for the TLS Secrets of all pods that a StatefulSet can ever have.
// The pod template then does not depend on the number of replicas, so scaling restarts no pod.
// Only pod 0 always exists, so the Secrets of the others are optional.
func certificates(set string) (sources []corev1.VolumeProjection) {
	for i := range spec.MaxNodes {
		node := fmt.Sprint(set, "-", i)
		secret := &corev1.SecretProjection{LocalObjectReference: corev1.LocalObjectReference{Name: node + "-tls"}}
		if i > 0 {
			secret.Optional = new(true)
		}
		for _, file := range []string{"ca.crt", "tls.crt", "tls.key"} {
			secret.Items = append(secret.Items, corev1.KeyToPath{Key: file, Path: node + "/" + file})
		}
		sources = append(sources, corev1.VolumeProjection{Secret: secret})
	}
	return sources
}

// LearnerLabel marks the pods of learners that were added to a cluster with voters. Other learners lack it.
// That does no harm, because a StatefulSet also recognises its pods by their names.
const LearnerLabel = "barrage.im/learner"

// learners returns a copy of the base's StatefulSet, called learner. Its pods have the
// same labels as the voters, so that Services, policies and budgets cover them.
func learners() (object, error) {
	b, err := manifests.Bases.ReadFile("core/core.yaml")
	if err != nil {
		return nil, err
	}

	for text := range strings.SplitSeq(string(b), "\n---\n") {
		var o object
		if err := yaml.Unmarshal([]byte(text), &o); err != nil {
			return nil, err
		}
		if o["kind"] != "StatefulSet" {
			continue
		}
		o["metadata"].(object)["name"] = "learner"
		return o, nil
	}
	return nil, errors.New("the base of core has no StatefulSet")
}

// coreArgs are the arguments of the base, and those that depend on the cluster.
func (c *cluster) coreArgs(learner bool) []string {
	args := []string{"core", "--node=$(POD_NAME)", "--tls=/etc/barrage/tls/$(POD_NAME)", "--ops-listen=:8090"}
	if len(c.spec.Core) > 0 {
		args = append(args, "--config=/etc/barrage/core/$(POD_NAME).yaml")
	} else {
		args = append(args, "--config=/etc/barrage/core/core.yaml", fmt.Sprintf("--advertise=$(POD_NAME).%s:%d", c.fleet.CoreDomain(c.spec), spec.CorePort))
	}
	if learner {
		args = append(args, "--learner")
	}
	return args
}
