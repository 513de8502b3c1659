//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/control"
	"github.com/barrage-im/barrage/fleet/test/lab/network"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
	"github.com/barrage-im/barrage/fleet/test/lab/wan"
)

// Cut disconnects a region from all others and from the outside, or connects it again.
// Its processes keep running.
func (l *Lab) Cut(ctx context.Context, region string, cut bool) error {
	lab, err := l.load()
	if err != nil {
		return err
	}
	r, err := lab.Region(region)
	if err != nil {
		return err
	}

	err = l.change(ctx, func(t *wan.Table) {
		delete(t.Cut, region)
		if cut {
			t.Cut[region] = true
		}
	})
	return errors.Join(err, network.Uplink(r, !cut))
}

// Power switches a node off or on. If name is empty, it switches all nodes of the region
// and its control plane. After switching on, it waits until everything is ready. Disks
// keep their data.
func (l *Lab) Power(ctx context.Context, region, name string, on bool) error {
	lab, err := l.load()
	if err != nil {
		return err
	}
	r, err := lab.Region(region)
	if err != nil {
		return err
	}
	out, err := l.built()
	if err != nil {
		return err
	}

	plane := l.planeOf(r, out)
	nodes := r.All()
	if name != "" {
		n, err := r.Node(name)
		if err != nil {
			return err
		}
		nodes = []plan.Node{n}
	}

	if !on {
		// Disconnect all processes of the region before any of them is killed.
		if name == "" {
			err = each(nodes, network.Silence)
			err = errors.Join(err, plane.Down(0))
		}
		return errors.Join(err, each(nodes, func(n plan.Node) error { return l.machine(n, out).Off() }))
	}

	if name == "" {
		if err := plane.Up(ctx); err != nil {
			return err
		}
	}
	if err := each(nodes, func(n plan.Node) error { return l.machine(n, out).On() }); err != nil {
		return err
	}

	for _, n := range nodes {
		if err := l.fresh(ctx, plane, n); err != nil {
			return err
		}
	}
	return nil
}

// fresh waits for a new report that the node is ready. The API server's first response may
// be from before the power cut.
func (l *Lab) fresh(ctx context.Context, plane control.Plane, n plan.Node) error {
	since := time.Now().Truncate(time.Second)
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()

	return retry(ctx, func() error {
		out, err := plane.Read(ctx, "/api/v1/nodes/"+n.Name(),
			`{.status.conditions[?(@.type=="Ready")].status} {.status.conditions[?(@.type=="Ready")].lastHeartbeatTime}`)
		if err != nil {
			return err
		}

		state, at, _ := strings.Cut(strings.TrimSpace(out), " ")
		heard, err := time.Parse(time.RFC3339, at)
		if err != nil {
			return err
		}
		if state != "True" || heard.Before(since) {
			return fmt.Errorf("node %s is not ready: Ready=%s, last heard of at %s", n.Name(), state, at)
		}
		return nil
	})
}

// SetRule sets the rule for packets between two regions, in both directions or in one.
func (l *Lab) SetRule(ctx context.Context, a, b string, rule wan.Rule, oneWay bool) error {
	return l.change(ctx, func(t *wan.Table) {
		t.Rules[wan.Direction(a, b)] = rule
		if !oneWay {
			t.Rules[wan.Direction(b, a)] = rule
		}
	})
}

// Heal removes all rules and reconnects every region.
func (l *Lab) Heal(ctx context.Context) error {
	lab, err := l.load()
	if err != nil {
		return err
	}
	err = l.change(ctx, func(t *wan.Table) { clear(t.Rules); clear(t.Cut) })
	return errors.Join(err, each(lab.Regions, func(r plan.Region) error { return network.Uplink(r, true) }))
}

// change reads the router's table, lets edit modify it, and sends it back.
func (l *Lab) change(ctx context.Context, edit func(*wan.Table)) error {
	if _, err := l.load(); err != nil {
		return err
	}
	status, err := wan.Get(ctx, l.state)
	if err != nil {
		return err
	}

	t := status.Table
	if t.Rules == nil {
		t.Rules = map[string]wan.Rule{}
	}
	if t.Cut == nil {
		t.Cut = map[string]bool{}
	}

	edit(&t)
	_, err = wan.Set(ctx, l.state, t)
	return err
}
