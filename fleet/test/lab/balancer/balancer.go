//go:build linux

// Package balancer takes the place of a cloud's load balancers. It gives each Service of
// type LoadBalancer an address on its region's router, and sends each new connection to a
// node. Like real ones, they hide the addresses of TCP clients, notice late that a node
// has changed, and do not move established connections.
package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/barrage-im/barrage/fleet/test/lab/daemon"
	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Command is the lab's subcommand that runs the balancer. Its only argument is the folder
// with balancer.json.
const Command = "balance"

// name is the name of the process's pid file and log.
const name = "balancer"

// ProxyProtocol is an annotation of Services. With "true", their TCP connections begin with
// a header of the PROXY protocol.
const ProxyProtocol = "lab.barrage.im/proxy-protocol"

// every is the time between two checks.
const every = time.Second

// A settings file says which region is balanced.
type settings struct {
	Region     plan.Region
	Kubeconfig string
}

// Up starts the balancer of a region in dir, unless it is already running.
// self is the path of the lab's own binary.
func Up(self, dir string, region plan.Region, kubeconfig string) error {
	b, err := json.Marshal(settings{region, kubeconfig})
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "balancer.json"), b, 0o644); err != nil {
		return err
	}

	_, err = daemon.Ensure(daemon.Spec{Dir: dir, Name: name, Netns: region.Namespace(), Args: []string{self, Command, dir}})
	return err
}

// Down stops the balancer.
func Down(dir string) error { return daemon.Stop(dir, name, time.Second) }

// Serve balances until ctx ends.
func Serve(ctx context.Context, dir string, log io.Writer) error {
	var s settings
	b, err := os.ReadFile(filepath.Join(dir, "balancer.json"))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, &s); err != nil {
		return err
	}

	config, err := clientcmd.BuildConfigFromFlags("", s.Kubeconfig)
	if err != nil {
		return err
	}
	config.Timeout = 2 * time.Second
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}

	l := balancer{region: s.Region, client: client, proxies: map[string]*proxy{}}
	defer l.running.Wait()
	for lastLogged := ""; ; {
		// If the API server does not respond, the last known ports are still sent to the
		// healthy nodes.
		if err := l.look(ctx); err != nil && err.Error() != lastLogged && ctx.Err() == nil {
			lastLogged = err.Error()
			fmt.Fprintln(log, lastLogged)
		}
		if err := l.set(ctx); err != nil && ctx.Err() == nil {
			fmt.Fprintln(log, err)
		}

		select {
		case <-ctx.Done():
			return nil
		case <-time.After(every):
		}
	}
}

type balancer struct {
	region   plan.Region
	client   kubernetes.Interface
	services []corev1.Service // those with an address
	pools    map[types.UID]pool
	proxies  map[string]*proxy // by address and port
	rules    string            // the nftables rules for UDP that were loaded last
	running  sync.WaitGroup    // of the proxies
}

// address returns the IP address of a Service's load balancer, or "" if it has none yet.
func address(s corev1.Service) string {
	if ingress := s.Status.LoadBalancer.Ingress; len(ingress) > 0 {
		return ingress[0].IP
	}
	return ""
}

// look reads the Services, and assigns an address to those that have none. Such a Service is added to
// l.services by the next call.
func (l *balancer) look(ctx context.Context) error {
	list, err := l.client.CoreV1().Services("").List(ctx, metav1.ListOptions{FieldSelector: "spec.type=LoadBalancer"})
	if err != nil {
		return err
	}

	freeAddresses := slices.DeleteFunc(l.region.Balancers(), func(ip string) bool {
		return slices.ContainsFunc(list.Items, func(s corev1.Service) bool { return address(s) == ip })
	})

	l.services = nil
	for _, s := range list.Items {
		switch {
		case address(s) != "":
			l.services = append(l.services, s)
		case len(freeAddresses) == 0:
			err = errors.Join(err, fmt.Errorf("no address is left for the Service %s/%s", s.Namespace, s.Name))
		default:
			// In this mode, the cluster's own pods also go through the balancer.
			s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: freeAddresses[0], IPMode: new(corev1.LoadBalancerIPModeProxy)}}
			freeAddresses = freeAddresses[1:]
			_, updateErr := l.client.CoreV1().Services(s.Namespace).UpdateStatus(ctx, &s, metav1.UpdateOptions{})
			err = errors.Join(err, updateErr)
		}
	}
	return err
}

// set checks the nodes, and updates the proxies and the rules.
func (l *balancer) set(ctx context.Context) (err error) {
	tcp, udp := l.routes(ctx)
	for hostPort, p := range l.proxies {
		if tcp[hostPort] == nil {
			p.listener.Close()
			delete(l.proxies, hostPort)
		}
	}

	for hostPort, r := range tcp {
		err = errors.Join(err, l.listen(ctx, hostPort, r))
	}

	if rules := udpRules(udp); rules != l.rules {
		if nftErr := netns.NFT(l.region.Namespace(), rules); nftErr != nil {
			return errors.Join(err, nftErr)
		}
		l.rules = rules
	}
	return err
}

// routes checks the nodes, and returns where each port leads now.
func (l *balancer) routes(ctx context.Context) (tcp map[string]*route, udp []route) {
	// The map of pools is built anew, which drops those of deleted Services.
	tcp, pools := map[string]*route{}, map[types.UID]pool{}
	for _, s := range l.services {
		p := l.pools[s.UID]
		if p == nil {
			p = pool{}
		}
		pools[s.UID] = p

		var nodes []string
		for _, n := range l.region.All() {
			nodes = append(nodes, n.IP())
			p.record(n.IP(), healthy(ctx, n.IP(), s.Spec.HealthCheckNodePort), time.Now())
		}

		for _, port := range s.Spec.Ports {
			r := route{address(s), port.Port, p.targets(nodes), port.NodePort, s.Annotations[ProxyProtocol] == "true"}
			if port.Protocol == corev1.ProtocolUDP {
				udp = append(udp, r)
			} else {
				tcp[net.JoinHostPort(r.ip, fmt.Sprint(r.port))] = &r
			}
		}
	}

	l.pools = pools
	return tcp, udp
}

// listen sends the new connections of an address along a route.
func (l *balancer) listen(ctx context.Context, hostPort string, r *route) error {
	if p := l.proxies[hostPort]; p != nil {
		p.route.Store(r)
		return nil
	}

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", hostPort)
	if err != nil {
		return err
	}
	p := &proxy{listener: listener}
	p.route.Store(r)
	l.proxies[hostPort] = p
	l.running.Go(func() { p.serve(ctx) })
	return nil
}
