//go:build linux

package balancer

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"time"
)

// healthChangeDelay is how long a node must be healthy, or unhealthy, before a balancer changes its state.
// On AWS, two checks that are ten seconds apart must fail.
const healthChangeDelay = 20 * time.Second

// checkTimeout is the timeout of a node's health check.
const checkTimeout = 500 * time.Millisecond

// A pool has the health of a Service's nodes as its balancer sees it, by their addresses.
type pool map[string]nodeHealth

type nodeHealth struct {
	healthy   bool
	confirmed time.Time // when a check last agreed
}

// record notes the result of a health check. A node's first result applies at once. After that, its
// state changes only when all checks have disagreed with it for healthChangeDelay.
func (p pool) record(node string, healthy bool, now time.Time) {
	if previous, known := p[node]; !known || previous.healthy == healthy || now.Sub(previous.confirmed) >= healthChangeDelay {
		p[node] = nodeHealth{healthy, now}
	}
}

// targets returns the nodes that get new connections: the healthy ones, or else all.
func (p pool) targets(nodes []string) (healthy []string) {
	for _, node := range nodes {
		if p[node].healthy {
			healthy = append(healthy, node)
		}
	}
	if len(healthy) == 0 {
		return nodes
	}
	return healthy
}

// healthy asks a node whether it has a pod that accepts connections. Without a health
// check port, it checks that the kubelet is running.
func healthy(ctx context.Context, ip string, checkPort int32) bool {
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()

	if checkPort == 0 {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", net.JoinHostPort(ip, "10250"))
		if err != nil {
			return false
		}
		return conn.Close() == nil
	}

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("http://%s:%d/healthz", ip, checkPort), nil)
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
