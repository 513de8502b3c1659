//go:build linux

// Package balancer takes the place of a cloud's load balancer. It gives Services of type
// LoadBalancer the address of their region's router, and sends each new connection to a
// healthy node. It uses the kernel's address translation, so pods see the real addresses
// of their clients. As with a layer 4 balancer, established connections do not move, even
// if their node loses power.
package balancer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/barrage-im/barrage/fleet/test/lab/daemon"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Command is the lab's subcommand that runs the balancer. Its only argument is the folder
// with balancer.json.
const Command = "balance"

const name = "balancer"

// every is the time between two checks. A node that has lost its last pod of a Service
// may get new connections for this long.
const every = 500 * time.Millisecond

// patience is the timeout of a node's health check.
const patience = 300 * time.Millisecond

// A settings file says which region is balanced.
type settings struct {
	Region     plan.Region
	Kubeconfig string
}

// Up starts the balancer of a region in dir, unless it is already running.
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

// Serve balances until ctx ends. Its rules stay in force afterwards.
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
	l := balancer{region: s.Region, client: client}
	for said := ""; ; {
		// If the API server does not answer, the last known ports are still sent to the
		// healthy nodes.
		if err := l.look(ctx); err != nil && err.Error() != said && ctx.Err() == nil {
			said = err.Error()
			fmt.Fprintln(log, said)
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
	region plan.Region
	client kubernetes.Interface
	ports  []port // of all Services
	rules  string // the rules in force
}

// A port of a Service.
type port struct {
	service  string
	protocol string // tcp or udp
	port     int32  // at the router
	node     int32  // on every node
	health   int32  // port at which a node reports whether it has a pod; 0: every node accepts connections
}

// look reads the Services and gives them their address.
func (l *balancer) look(ctx context.Context) error {
	list, err := l.client.CoreV1().Services("").List(ctx, metav1.ListOptions{ResourceVersion: "0"})
	if err != nil {
		return err
	}
	l.ports = l.ports[:0]
	for i := range list.Items {
		svc := &list.Items[i]
		if svc.Spec.Type != corev1.ServiceTypeLoadBalancer {
			continue
		}
		for _, p := range svc.Spec.Ports {
			at := port{
				service: svc.Namespace + "/" + svc.Name, protocol: strings.ToLower(string(p.Protocol)),
				port: p.Port, node: p.NodePort, health: svc.Spec.HealthCheckNodePort,
			}
			if at.node != 0 {
				l.ports = append(l.ports, at)
			}
		}
		have := svc.Status.LoadBalancer.Ingress
		if len(have) == 1 && have[0].IP == l.region.IP() {
			continue
		}
		svc.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: l.region.IP()}}
		if _, e := l.client.CoreV1().Services(svc.Namespace).UpdateStatus(ctx, svc, metav1.UpdateOptions{}); e != nil {
			err = errors.Join(err, e)
		}
	}
	return err
}

// set checks the nodes, and updates the rules if they have changed.
func (l *balancer) set(ctx context.Context) error {
	takes := map[int32][]string{} // node addresses by the port of the health check
	for _, p := range l.ports {
		if _, asked := takes[p.health]; asked {
			continue
		}
		takes[p.health] = []string{}
		for _, n := range l.region.All() {
			if healthy(ctx, n.IP(), p.health) {
				takes[p.health] = append(takes[p.health], n.IP())
			}
		}
	}
	rules := Rules(l.region.IP(), l.ports, func(p port) []string { return takes[p.health] })
	if rules == l.rules {
		return nil
	}
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("nft: %w: %s\n%s", err, out, rules)
	}
	l.rules = rules
	return nil
}

// healthy asks a node whether it has a pod that accepts connections. Without a health
// check port, it checks that the kubelet is running.
func healthy(ctx context.Context, ip string, at int32) bool {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if at == 0 {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(ip, "10250"))
		if err != nil {
			return false
		}
		return conn.Close() == nil
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s:%d/healthz", ip, at), nil)
	if err != nil {
		return false
	}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	resp.Body.Close()
	return resp.StatusCode == http.StatusOK
}

// Rules returns the nftables rules for the ports at a router's address. A port without a
// healthy node has no rule, so the router refuses connections to it.
func Rules(router string, ports []port, nodes func(port) []string) string {
	var b strings.Builder
	b.WriteString("table ip balancer\ndelete table ip balancer\ntable ip balancer {\n")
	b.WriteString("\tchain arrive {\n\t\ttype nat hook prerouting priority dstnat;\n")
	for _, p := range slices.SortedFunc(slices.Values(ports), func(a, b port) int { return int(a.port) - int(b.port) }) {
		to := nodes(p)
		if len(to) == 0 {
			continue
		}
		var choice []string
		for i, ip := range to {
			choice = append(choice, fmt.Sprintf("%d : %s", i, ip))
		}
		fmt.Fprintf(&b, "\t\tip daddr %s %s dport %d dnat to numgen random mod %d map { %s } : %d comment \"%s\"\n",
			router, p.protocol, p.port, len(to), strings.Join(choice, ", "), p.node, p.service)
	}
	// Otherwise, replies to a connection from one node to another would bypass the
	// router.
	b.WriteString("\t}\n\tchain leave {\n\t\ttype nat hook postrouting priority srcnat;\n\t\tiifname br0 oifname br0 ct status dnat masquerade\n\t}\n}\n")
	return b.String()
}
