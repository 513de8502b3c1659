package render

import (
	"errors"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"sigs.k8s.io/yaml"

	"github.com/barrage-im/barrage/fleet/manifests"
	"github.com/barrage-im/barrage/fleet/spec"
)

// base is the namespace and the policies for everything in it.
func (c *cluster) base() part {
	p := part{name: "base"}
	meta := object{"name": c.f.Namespace}
	if c.f.Options.Istio {
		meta["labels"] = object{"istio-injection": "enabled"}
	}
	if c.f.Namespace != "barrage" || c.f.Options.Istio {
		p.patches = append(p.patches, patch{"Namespace", "barrage", object{"apiVersion": "v1", "kind": "Namespace", "metadata": meta}})
	}
	return p
}

// core has a StatefulSet of the cluster's voters, and one of its learners.
func (c *cluster) core() (part, error) {
	p := part{name: "core", after: []string{"base"}, beside: map[string]object{holdFile: hold(c.f.Namespace, "")}}
	conf := object{
		"region": c.region.Name, "data": "/var/lib/barrage/core", "listen": fmt.Sprintf(":%d", spec.CorePort),
		"join": c.addresses(), "shards": c.f.Core.Shards, "survive": c.f.Core.Survive,
		"storage": object{"cache": fmt.Sprintf("%dMiB", max(int64(c.f.Core.Memory)>>22, 64)), "ballast": "256MiB"},
		"log":     object{"format": "json"},
	}
	if c.f.Core.Home != "" {
		conf["home"] = c.f.Core.Home
	}
	if c.f.Core.Bootstrap != "" {
		conf["bootstrap_node"] = c.f.Core.Bootstrap
	}
	p.objects = append(p.objects, config("core", conf, nil))
	var sources []corev1.VolumeProjection
	for _, n := range c.f.Nodes() {
		if n.Cluster != c.c.Name {
			continue
		}
		secret := &corev1.SecretProjection{LocalObjectReference: corev1.LocalObjectReference{Name: n.Name + "-tls"}}
		for _, file := range []string{"ca.crt", "tls.crt", "tls.key"} {
			secret.Items = append(secret.Items, corev1.KeyToPath{Key: file, Path: n.Name + "/" + file})
		}
		sources = append(sources, corev1.VolumeProjection{Secret: secret})
		p.objects = append(p.objects, c.certificate(n.Name+"-tls", "core", n.Name)...)
	}
	claim := corev1.PersistentVolumeClaimSpec{
		AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce},
		Resources:   corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{"storage": quantity(int64(c.f.Core.Storage))}},
	}
	if c.f.Core.StorageClass != "" {
		claim.StorageClassName = &c.f.Core.StorageClass
	}
	set := func(base, name string, replicas int, learner bool) {
		pod := corev1.PodSpec{
			Containers: []corev1.Container{{
				Name: "core", Args: c.coreArgs(learner), Env: c.environment(int64(c.f.Core.Memory)),
				Resources: resources(c.f.Core.CPU, int64(c.f.Core.Memory)),
			}},
			Volumes: []corev1.Volume{{Name: "tls", VolumeSource: corev1.VolumeSource{Projected: &corev1.ProjectedVolumeSource{DefaultMode: new(int32(0o440)), Sources: sources}}}},
		}
		p.patches = append(p.patches, patch{"StatefulSet", base, made("apps/v1", "StatefulSet", name, object{
			"replicas": replicas, "volumeClaimTemplates": list{object{"metadata": object{"name": "data"}, "spec": claim}},
			"template": object{"metadata": c.annotated([]int{spec.OpsPort}, conf), "spec": plain(pod)},
		})})
	}
	switch {
	case c.c.Learner == 0:
		set("core", "core-"+c.c.Name, c.c.Voters, false)
	case c.c.Voters == 0:
		set("core", "learner-"+c.c.Name, c.c.Learner, true)
	default: // the base has one StatefulSet
		second, err := learners()
		if err != nil {
			return part{}, err
		}
		p.objects = append(p.objects, second)
		set("core", "core-"+c.c.Name, c.c.Voters, false)
		set("learner", "learner-"+c.c.Name, c.c.Learner, true)
	}
	if others := c.others(); others != nil {
		p.objects = append(p.objects, allow("core", "other-clusters",
			networkingv1.NetworkPolicyEgressRule{To: others, Ports: ports(corev1.ProtocolTCP, 0)},
			networkingv1.NetworkPolicyIngressRule{From: others, Ports: ports(corev1.ProtocolTCP, spec.CorePort)}))
	}
	p.objects = append(p.objects, c.reachCollector("core")...)
	return p, nil
}

// learners returns a copy of the base's StatefulSet, called learner. Its pods have the
// same labels as the voters, so that Services, policies and budgets cover them, and one
// more, by which the two StatefulSets tell their pods apart.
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
		meta, set := o["metadata"].(object), o["spec"].(object)
		meta["name"] = "learner"
		set["selector"].(object)["matchLabels"].(object)["barrage.im/learner"] = "true"
		set["template"].(object)["metadata"].(object)["labels"].(object)["barrage.im/learner"] = "true"
		return o, nil
	}
	return nil, errors.New("the base of core has no StatefulSet")
}

// coreArgs are the arguments of the base, and those that depend on the cluster.
func (c *cluster) coreArgs(learner bool) []string {
	args := []string{
		"core", "--config=/etc/barrage/core/core.yaml", "--node=$(POD_NAME)", "--tls=/etc/barrage/tls/$(POD_NAME)", "--ops-listen=:8090",
		fmt.Sprintf("--advertise=$(POD_NAME).core.%s.svc.%s:%d", c.f.Namespace, c.c.Domain, spec.CorePort),
	}
	if learner {
		args = append(args, "--learner")
	}
	return args
}

// certificate requests an identity from cert-manager. It is empty if secrets are made
// by hand.
func (c *cluster) certificate(secret, role, name string) []object {
	if c.f.Secrets.Certificates != spec.ByCertManager {
		return nil
	}
	return []object{made("cert-manager.io/v1", "Certificate", secret, object{
		"secretName": secret, "duration": "720h", "renewBefore": "240h", "commonName": name,
		"uris":       list{fmt.Sprintf("spiffe://barrage/%s/%s/%s", c.f.Name, role, name)},
		"usages":     list{"digital signature", "server auth", "client auth"},
		"privateKey": object{"algorithm": "ECDSA", "size": 256, "rotationPolicy": "Always"},
		"issuerRef":  object{"name": c.f.Secrets.Issuer, "kind": "ClusterIssuer", "group": "cert-manager.io"},
	})}
}

// verify returns a process's configuration for verifying tokens, and the files with
// the keys, which are mounted in dir.
func verify(dir string, keys []spec.Key, jwks, issuer string) (auth object, files map[string]string) {
	auth, files = object{}, map[string]string{}
	var paths []string
	for i, k := range keys {
		file := fmt.Sprintf("key-%d.pem", i)
		files[file] = k.PEM
		id := k.Algorithm
		if k.ID != "" {
			id += "@" + k.ID
		}
		paths = append(paths, id+":"+dir+file)
	}
	if len(paths) > 0 {
		auth["keys"] = paths
	}
	if jwks != "" {
		auth["jwks_url"] = jwks
	}
	if issuer != "" {
		auth["issuer"] = issuer
	}
	return auth, files
}

// federation is the admin API and the console. A proxy in front of them terminates
// TLS.
func (c *cluster) federation() part {
	f := c.f.Federation
	p := part{name: "federation", after: []string{"core"}}
	auth, keys := verify("/etc/barrage/federation/", f.Keys, f.JWKS, f.Issuer)
	conf := object{
		"region": c.region.Name, "core": c.addresses(), "tls": "/etc/barrage/tls", "listen": fmt.Sprintf(":%d", spec.AdminPort), "behind_proxy": true,
		"auth": auth, "log": object{"format": "json"},
	}
	pod := object{}
	if f.Webhooks != "" {
		conf["webhooks"] = object{"secret": "/etc/barrage/webhooks/webhooks.secret", "private": f.Webhooks == spec.PrivateWebhooks}
		pod["containers"] = list{object{"name": "federation", "volumeMounts": list{object{"name": "webhooks", "mountPath": "/etc/barrage/webhooks", "readOnly": true}}}}
		pod["volumes"] = list{object{"name": "webhooks", "secret": object{"secretName": "federation-webhooks", "defaultMode": 0o440}}}
		// Allow TCP to all addresses, because the process itself restricts where it
		// connects.
		p.objects = append(p.objects, allow("federation", "webhooks", networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, 0)}))
	}
	p.objects = append(p.objects, config("federation", conf, keys))
	p.objects = append(p.objects, c.certificate("federation-tls", "federation", "federation")...)
	p.objects = append(p.objects, c.reachOthers("federation")...)
	p.objects = append(p.objects, reach("federation", "keys", f.JWKS)...)
	p.patches = append(p.patches, patch{"Deployment", "federation", made("apps/v1", "Deployment", "federation", object{
		"replicas": f.Replicas, "template": object{"metadata": c.annotated([]int{spec.OpsPort}, conf, keys), "spec": pod},
	})})
	return p
}
