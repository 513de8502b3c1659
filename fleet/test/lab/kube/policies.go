//go:build linux

package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/cloudnativelabs/kube-router/v2/pkg/controllers/netpol"
	"github.com/cloudnativelabs/kube-router/v2/pkg/healthcheck"
	"github.com/cloudnativelabs/kube-router/v2/pkg/options"
	"github.com/cloudnativelabs/kube-router/v2/pkg/utils"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
)

// runPolicies makes this node's kernel enforce the cluster's NetworkPolicies. It runs
// only that part of kube-router.
func runPolicies() int {
	flags := flag.NewFlagSet("network-policies", flag.ExitOnError)
	config := options.NewKubeRouterConfig()
	config.EnableIPv4, config.ClusterIPCIDRs = true, make([]string, 1)
	flags.StringVar(&config.Kubeconfig, "kubeconfig", "", "file")
	flags.StringVar(&config.HostnameOverride, "hostname-override", "", "name of the node")
	flags.StringVar(&config.ClusterIPCIDRs[0], "services", "", "network (CIDR) of the services' addresses")
	_ = flags.Parse(os.Args[1:]) // it exits the process on an error

	if err := enforce(config); err != nil {
		fmt.Fprintln(os.Stderr, "network policies:", err)
		return 1
	}
	return 0
}

// enforce runs kube-router's controller of NetworkPolicies until the process ends.
func enforce(config *options.KubeRouterConfig) error {
	restConfig, err := clientcmd.BuildConfigFromFlags("", config.Kubeconfig)
	if err != nil {
		return err
	}
	client, err := kubernetes.NewForConfig(restConfig)
	if err != nil {
		return err
	}

	stop := make(chan struct{}) // never closed: this process ends with the node
	factory := informers.NewSharedInformerFactory(client, 0)
	pods, policies, namespaces := factory.Core().V1().Pods().Informer(), factory.Networking().V1().NetworkPolicies().Informer(), factory.Core().V1().Namespaces().Informer()
	factory.Start(stop)
	factory.WaitForCacheSync(stop)

	iptables, ipsets, err := netpol.NewIPTablesHandlers(config)
	if err != nil {
		return err
	}
	for family, handler := range iptables {
		iptables[family] = &remembered{IPTablesHandler: handler}
	}

	controller, err := netpol.NewNetworkPolicyController(client, config, pods, policies, namespaces, &sync.Mutex{}, iptables, ipsets)
	if err != nil {
		return err
	}
	_, podErr := pods.AddEventHandler(controller.PodEventHandler)
	_, namespaceErr := namespaces.AddEventHandler(controller.NamespaceEventHandler)
	_, policyErr := policies.AddEventHandler(controller.NetworkPolicyEventHandler)
	if err := errors.Join(podErr, namespaceErr, policyErr); err != nil {
		return err
	}

	heartbeats := make(chan *healthcheck.ControllerHeartbeat)
	go func() {
		for range heartbeats { //nolint:revive // the heartbeats are not used
		}
	}()

	var running sync.WaitGroup
	running.Add(1)
	controller.Run(heartbeats, stop, &running)
	return nil
}

// remembered is an iptables handler that caches the results of queries. The controller checks its
// permanent rules whenever a pod changes, and each check starts a process. Without the cache, this
// takes a quarter of the machine's time during a rollout.
type remembered struct {
	utils.IPTablesHandler
	known map[string][]string // responses, by query
	until time.Time           // when the cache expires, because other programs change the table too
}

// once returns the cached response, or requests a new one. An empty response is not cached.
func (r *remembered) once(fetch func() ([]string, error), question ...string) ([]string, error) {
	if now := time.Now(); now.After(r.until) {
		r.known, r.until = map[string][]string{}, now.Add(time.Minute)
	}

	key := strings.Join(question, "\x00")
	if known := r.known[key]; known != nil {
		return known, nil
	}

	response, err := fetch()
	if err == nil && len(response) > 0 {
		r.known[key] = response
	}
	return response, err
}

// yes converts a boolean result to a response for once. false becomes nil, so it is not cached.
func yes(exists bool, err error) ([]string, error) {
	if exists && err == nil {
		return []string{"yes"}, nil
	}
	return nil, err
}

func (r *remembered) ChainExists(table, chain string) (bool, error) {
	response, err := r.once(func() ([]string, error) { return yes(r.IPTablesHandler.ChainExists(table, chain)) }, "chain", table, chain)
	return response != nil, err
}

func (r *remembered) Exists(table, chain string, rule ...string) (bool, error) {
	response, err := r.once(func() ([]string, error) { return yes(r.IPTablesHandler.Exists(table, chain, rule...)) }, append([]string{"rule", table, chain}, rule...)...)
	return response != nil, err
}

func (r *remembered) List(table, chain string) ([]string, error) {
	return r.once(func() ([]string, error) { return r.IPTablesHandler.List(table, chain) }, "list", table, chain)
}

func (r *remembered) AppendUnique(table, chain string, rule ...string) error {
	if exists, err := r.Exists(table, chain, rule...); exists || err != nil {
		return err
	}
	return r.Append(table, chain, rule...)
}

func (r *remembered) Insert(table, chain string, at int, rule ...string) error {
	r.until = time.Time{} // invalidate the cache
	return r.IPTablesHandler.Insert(table, chain, at, rule...)
}

func (r *remembered) Delete(table, chain string, rule ...string) error {
	r.until = time.Time{} // invalidate the cache
	return r.IPTablesHandler.Delete(table, chain, rule...)
}
