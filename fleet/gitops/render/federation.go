package render

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// federationProcess returns the settings of the cluster's federation processes.
func (c *cluster) federationProcess() *process {
	f := c.fleet.Federation
	auth, keys := authConfig("/etc/barrage/federation/", f.Tokens)
	conf := object{"region": c.region.Name, "core": c.addresses(), "tls": "/etc/barrage/tls", "listen": listenOn(spec.AdminPort), "behind_proxy": true, "auth": auth}
	if f.Webhooks != "" {
		conf["webhooks"] = object{"secret": "/etc/barrage/webhooks/webhooks.secret", "private": f.Webhooks == spec.PrivateWebhooks}
	}

	settings := object{"waves": "/etc/barrage/waves/waves"}
	if c.fleet.Predictor.Mode != spec.Off {
		settings["cluster"] = c.spec.Name
		settings["predictors"] = fmt.Sprintf("%s.%s.svc:%d", forecastService, c.fleet.Namespace, spec.OpsPort)
	}

	p := c.process("federation", conf, c.variables("federation", settings))
	p.files = keys
	return p
}

// federation is the admin API and the console. A proxy in front of them terminates TLS.
func (c *cluster) federation() component {
	process := c.federationProcess()
	serviceSettings := c.fleet.Service(c.spec, "federation")
	admin := process.listeners(listener{key: "listen", name: "http-admin", servicePort: 80})

	p := component{name: "federation", after: []string{"core"}}
	p.objects = slices.Concat(process.objects(), c.certificate("federation-tls", "federation", "federation"), c.reachOthers("federation"))
	p.objects = append(p.objects, c.service("federation", "federation", serviceSettings, corev1.ServiceSpec{Ports: admin.servicePorts()}))

	// The waves are not in the configuration, so that a new region restarts no pod.
	p.objects = append(p.objects, object{"apiVersion": "v1", "kind": "ConfigMap", "metadata": object{"name": "waves"}, "data": object{"waves": c.fleet.WaveOrder}})

	var directPorts []int
	if !c.consoleInMesh() {
		directPorts = []int{process.port("listen")}
	}

	pod := c.balancedPod(corev1.Container{Name: "federation", Ports: admin.containerPorts()}, 0)
	if c.fleet.Federation.Webhooks != "" {
		mount(&pod, "webhooks", "federation-webhooks", "/etc/barrage/webhooks")
	}
	if process.text("webhooks.secret") != "" { // to all addresses, because the process itself restricts where it connects
		p.objects = append(p.objects, allow("federation", "webhooks", networkingv1.NetworkPolicyEgressRule{Ports: ports(corev1.ProtocolTCP, allPorts)}))
	}

	p.patches = append(p.patches,
		admit("federation", networkingv1.NetworkPolicyIngressRule{From: callers(serviceSettings, "barrage.im/ingress"), Ports: admin.policyPorts()}),
		patch{"Deployment", "federation", newObject("apps/v1", "Deployment", "federation", object{
			"replicas": c.fleet.Federation.Replicas,
			"template": object{"metadata": c.podMetadata("federation", append(directPorts, spec.OpsPort), process.confWithout("core"), process.files), "spec": process.pod(pod)},
		})},
	)
	return p
}
