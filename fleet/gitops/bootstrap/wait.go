package bootstrap

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/controller"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/transport"
)

// A waiter waits for the clusters. Meanwhile it tells the user which DNS names to point where.
type waiter struct {
	Options
	fleet          *spec.Fleet
	clusters       clusters
	announcesNames bool            // names may still be missing in DNS
	printedLines   map[string]bool // the lines about names that have been printed
	stalePods      []string        // controllers whose reports are about other addresses
}

// until calls check until it waits for nothing, fails, or takes too long.
func (w *waiter) until(ctx context.Context, check rollout.StepFunc) error {
	deadline := time.Now().Add(w.Timeout)
	logged := ""
	return rollout.Repeat(ctx, w.Every, func(ctx context.Context) (string, error) {
		waits, err := check(ctx)
		if err != nil || waits == "" || ctx.Err() != nil {
			return waits, err
		}

		if time.Now().After(deadline) {
			return "", fmt.Errorf("still waiting after %s: %s\nRun the same command again to continue", human.Duration(w.Timeout), waits)
		}
		if waits != logged {
			w.Logf("waiting: %s", waits)
			logged = waits
		}
		return waits, nil
	})
}

// untilReady waits until the clusters are ready, and the controller itself has read them all.
func (w *waiter) untilReady(ctx context.Context) error {
	return w.until(ctx, func(ctx context.Context) (string, error) {
		waits := w.Unready(ctx, w.fleet)
		w.announcesNames = w.announcesNames || waits != ""
		w.announce(ctx)
		if waits != "" {
			return waits, nil
		}
		return w.controllerUnready(ctx)
	})
}

// controllerUnready says what the controller cannot reach; empty: it reaches Git and every cluster.
func (w *waiter) controllerUnready(ctx context.Context) (string, error) {
	report, err := controller.ReadReport(ctx, w.fleet, w.Kubeconfig)
	if err != nil {
		return "the controller's state: " + err.Error(), nil //nolint:nilerr // the API server may respond again
	}

	if slices.Contains(w.stalePods, report.Leader) {
		return "the controller has not read its new addresses", nil
	}

	// A controller of an earlier release leads, but writes no report.
	if report.Leader != "" && len(report.Reachable)+len(report.Unreachable) == 0 {
		read := w.clusters.named(w.fleet.Controller.Cluster).observed.ReadByController(ctx, spec.OpsPort)
		if !slices.ContainsFunc(w.clusters, func(c *cluster) bool { return !slices.Contains(read, c.Name) }) {
			return "", nil
		}
	}
	if report.Leader != "" && report.Source == "" {
		return "the controller: " + report.Problem, nil
	}
	if why := report.Unready(w.fleet); why != "" {
		return why, nil
	}

	if report.Problem != "" {
		w.Logf("note: the controller reports: %s", report.Problem)
	}
	return "", nil
}

// whileAnnouncing calls run, and prints the names that get an address meanwhile.
func (w *waiter) whileAnnouncing(ctx context.Context, run func(context.Context) error) error {
	var group sync.WaitGroup
	defer group.Wait()
	announcing, stop := context.WithCancel(ctx)
	defer stop()

	w.announcesNames = true
	group.Go(func() {
		_ = rollout.Repeat(announcing, w.Every, func(ctx context.Context) (string, error) { // it ends only with its context
			w.announce(ctx)
			return "the rollout", nil
		})
	})
	return run(ctx)
}

// announce prints each name once its load balancer has an address.
func (w *waiter) announce(ctx context.Context) {
	if !w.announcesNames {
		return
	}

	for _, c := range w.clusters {
		services, _ := c.observed.Services(ctx) // the status reports a cluster that cannot be read
		for _, n := range w.names(c) {
			address := services[n.service].Address
			line := fmt.Sprintf("point %s at %s (%s, Service %s)", n.host, address, c.Name, n.service)
			if _, err := netip.ParseAddr(n.host); err != nil && address != "" && address != n.host && !w.printedLines[line] {
				w.printedLines[line] = true
				w.Logf("%s", line)
			}
		}
	}
}

// A dnsName is a host from the fleet file, and the Service that it should lead to.
type dnsName struct{ host, service string }

// names returns the DNS names that should lead to a cluster.
func (w *waiter) names(c *cluster) (all []dnsName) {
	for _, n := range w.fleet.Nodes() {
		if n.Cluster == c.Name && n.Balanced {
			host, _, _ := net.SplitHostPort(n.Address) // spec.Parse has checked it
			all = append(all, dnsName{host, n.Name})
		}
	}

	for _, endpoint := range c.region.Endpoints {
		u, _ := url.Parse(endpoint) // spec.Parse has checked it
		service := "edge"
		if transport.OverUDP(endpoint) {
			service = "edge-quic"
		}
		all = append(all, dnsName{u.Hostname(), service})
	}
	return all
}
