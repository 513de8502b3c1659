//go:build linux

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/addons"
	"github.com/barrage-im/barrage/fleet/test/lab/balancer"
	"github.com/barrage-im/barrage/fleet/test/lab/build"
	"github.com/barrage-im/barrage/fleet/test/lab/control"
	"github.com/barrage-im/barrage/fleet/test/lab/daemon"
	"github.com/barrage-im/barrage/fleet/test/lab/gitserver"
	"github.com/barrage-im/barrage/fleet/test/lab/image"
	"github.com/barrage-im/barrage/fleet/test/lab/names"
	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/network"
	"github.com/barrage-im/barrage/fleet/test/lab/node"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
	"github.com/barrage-im/barrage/fleet/test/lab/registry"
	"github.com/barrage-im/barrage/fleet/test/lab/volumes"
	"github.com/barrage-im/barrage/fleet/test/lab/wan"
)

// A Lab is the content of a state directory, whether it is running or not:
//
//	lab.json      the plan: regions and nodes
//	host.json     the machine's parameters as they were before
//	built.json    which binaries the lab runs
//	links.json    the rules for packets between regions
//	wan.*         the router between regions
//	registry, git, names
//	disks         volumes of all regions
//	REGION/       control plane: certificates, database, logs; the balancer
//	REGION/NODE/  a machine's disk and logs
type Lab struct {
	state  string
	source string // the lab's own sources
	self   string // the lab's own binary
	log    io.Writer
}

// ErrDown means that there is no lab in the state directory.
var ErrDown = errors.New("the lab is down; bring it up with: lab up")

// grace is how long processes may take to exit when the lab is stopped.
const grace = 5 * time.Second

// upLimit is the timeout of a start on a slow and busy machine. It does not include the
// build, which has no limit.
const upLimit = 10 * time.Minute

// interrupted is how long a command of Exec may take to exit after an interrupt.
const interrupted = 2 * time.Minute

// Build builds all binaries and images. With names, it builds only these binaries and
// lists them on out.
func (l *Lab) Build(ctx context.Context, names []string, out io.Writer) error {
	if len(names) == 0 {
		_, err := l.build(ctx)
		return err
	}

	cache, err := build.Cache()
	if err != nil {
		return err
	}
	paths, err := build.Some(ctx, l.source, cache, names, l.log)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(out, strings.Join(paths, "\n"))
	return err
}

func (l *Lab) build(ctx context.Context) (build.Output, error) {
	cache, err := build.Cache()
	if err != nil {
		return build.Output{}, err
	}
	return build.All(ctx, l.source, cache, l.log)
}

// Up starts everything that is not running. Without names, it starts the existing lab, or
// a new one with three regions. The regions and nodes of a running lab cannot be changed.
func (l *Lab) Up(ctx context.Context, names []string, nodes int) error {
	if err := preflight(); err != nil {
		return err
	}
	release, err := l.own()
	if err != nil {
		return err
	}
	defer release()

	lab, err := l.plan(names, nodes)
	if err != nil {
		return err
	}

	began := time.Now()
	logf := func(format string, args ...any) {
		fmt.Fprintf(l.log, "%6.1f s  %s\n", time.Since(began).Seconds(), fmt.Sprintf(format, args...))
	}

	output, err := l.build(ctx)
	if err != nil {
		return err
	}
	if err := writeJSON(l.path("built.json"), output); err != nil {
		return err
	}

	ctx, cancel := context.WithTimeout(ctx, upLimit)
	defer cancel()
	if err := prepareHost(l.path("host.json")); err != nil {
		return err
	}
	if err := mountDisks(l.disks()); err != nil {
		return err
	}
	if err := network.Up(lab); err != nil {
		return err
	}

	if err := l.services(ctx, lab); err != nil {
		return err
	}
	for name, layout := range output.Flux {
		if _, err := image.Push(ctx, registry.Client(), layout, plan.Registry+"/"+name); err != nil {
			return err
		}
	}
	logf("network, registry with Flux's images, Git server")

	err = each(lab.Regions, func(r plan.Region) error {
		if err := l.startRegion(ctx, r, output); err != nil {
			return fmt.Errorf("region %s: %w", r.Name, err)
		}
		logf("region %s: %d nodes and DNS are ready", r.Name, r.Nodes)
		return nil
	})
	if err != nil {
		return err
	}

	logf("up")
	return nil
}

// services starts the processes that do not belong to a cluster.
func (l *Lab) services(ctx context.Context, lab plan.Lab) error {
	if _, err := daemon.Ensure(daemon.Spec{
		Dir: l.state, Name: "wan", Netns: plan.World, Args: []string{l.self, wanCommand, l.state},
	}); err != nil {
		return err
	}

	// Wait until the router responds. It remembers which regions were partitioned, so set their uplinks to match.
	for {
		status, err := wan.Get(ctx, l.state)
		if err == nil {
			for _, r := range lab.Regions {
				if err := network.Uplink(r, !status.Table.Cut[r.Name]); err != nil {
					return err
				}
			}
			break
		}
		if ctx.Err() != nil || !daemon.Alive(l.state, "wan") {
			return fmt.Errorf("%w: %s", err, daemon.Tail(l.state, "wan"))
		}
		time.Sleep(20 * time.Millisecond)
	}

	if err := registry.Up(l.registry()); err != nil {
		return err
	}
	if err := l.git().Up(ctx); err != nil {
		return err
	}
	if err := names.Up(l.self, l.names()); err != nil {
		return err
	}
	return registry.Wait(ctx, l.registry())
}

// startRegion starts the control plane, and then all nodes at the same time. It returns when
// the nodes and DNS are ready.
func (l *Lab) startRegion(ctx context.Context, r plan.Region, out build.Output) error {
	plane := l.planeOf(r, out)
	if err := plane.Up(ctx); err != nil {
		return err
	}
	if err := each(r.All(), func(n plan.Node) error { return l.machine(n, out).On() }); err != nil {
		return err
	}

	objects, err := addons.DNS(r, build.DNSImage)
	if err != nil {
		return err
	}
	objects = append(objects, "\n---\n"+volumes.Class...)
	// The namespace kube-system does not exist in the first seconds of an API server.
	if err := retry(ctx, func() error {
		_, err := plane.Kubectl(ctx, objects, "apply", "--server-side", "--force-conflicts", "-f", "-")
		return err
	}); err != nil {
		return err
	}

	if err := balancer.Up(l.self, l.balancer(r), r, plane.Kubeconfig()); err != nil {
		return err
	}
	if err := volumes.Up(l.self, l.volumes(r), r, plane.Kubeconfig()); err != nil {
		return err
	}
	return l.ready(ctx, plane, out)
}

// ready waits until all nodes of a region and its DNS are ready.
func (l *Lab) ready(ctx context.Context, plane control.Plane, out build.Output) error {
	nodes := plane.Region.All()
	err := retry(ctx, func() error {
		isReady, err := readyNodes(ctx, plane)
		if err != nil {
			return err
		}

		var missing []string
		for _, n := range nodes {
			m := l.machine(n, out)
			if !m.Running() {
				return stop{fmt.Errorf("node %s did not start: %s", n.Name(), m.Log())}
			}
			if !isReady[n.Name()] {
				missing = append(missing, n.Name())
			}
		}
		if len(missing) > 0 {
			return fmt.Errorf("not ready: %s", strings.Join(missing, ", "))
		}
		return nil
	})
	if err != nil {
		return err
	}

	_, err = plane.Kubectl(ctx, nil, "--namespace=kube-system", "rollout", "status", "deployment/coredns", "--timeout=120s")
	return err
}

// readyNodes returns the names of the nodes whose condition Ready is true.
func readyNodes(ctx context.Context, plane control.Plane) (map[string]bool, error) {
	out, err := plane.Read(ctx, "/api/v1/nodes",
		`{range .items[*]}{.metadata.name} {.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}`)
	if err != nil {
		return nil, err
	}

	ready := map[string]bool{}
	for line := range strings.Lines(out) {
		name, state, _ := strings.Cut(strings.TrimSpace(line), " ")
		ready[name] = state == "True"
	}
	return ready, nil
}

// Down stops and removes everything, including the remains of an earlier crash.
func (l *Lab) Down(ctx context.Context) error {
	if err := isRoot(); err != nil {
		return err
	}
	release, err := l.own()
	if err != nil {
		return err
	}
	defer release()

	lab, err := l.load()
	if err != nil && !errors.Is(err, ErrDown) {
		return err
	}

	// Stopping processes does not need the paths of the binaries.
	out := build.Output{}
	err = each(lab.Regions, func(r plan.Region) error {
		var err error
		for _, n := range r.All() {
			err = errors.Join(err, l.machine(n, out).Off())
		}
		return errors.Join(err, balancer.Down(l.balancer(r)), volumes.Down(l.volumes(r)), l.planeOf(r, out).Down(grace))
	})

	err = errors.Join(err,
		names.Down(l.names()), l.git().Down(), registry.Down(l.registry()), daemon.Stop(l.state, "wan", grace),
		sweep(ctx), network.Down(), node.RemoveLeft(), unmountDisks(l.disks()), restoreHost(l.path("host.json")))
	if err != nil {
		return err // the state is kept, so that down can be tried again
	}

	if err := l.disown(); err != nil {
		return err
	}
	return os.RemoveAll(l.state)
}

// Push copies an image to the registry and returns its digest.
func (l *Lab) Push(ctx context.Context, layout, name string) (string, error) {
	if _, err := l.load(); err != nil {
		return "", err
	}
	return image.Push(ctx, registry.Client(), layout, plan.Registry+"/"+name)
}

// Exec runs a command in the network of a region, a node, or the world (wan).
func (l *Lab) Exec(ctx context.Context, place string, s streams, args ...string) error {
	lab, err := l.load()
	if err != nil {
		return err
	}

	namespace := ""
	if place == "wan" {
		namespace = plan.World
	}
	for _, r := range lab.Regions {
		if place == r.Name {
			namespace = r.Namespace()
		} else if n, err := r.Node(place); err == nil && place == n.Name() {
			namespace = n.Namespace()
		}
	}
	if namespace == "" {
		return fmt.Errorf("place %q: %w", place, plan.ErrUnknown)
	}

	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdin = s.in
	cmd.Stdout = s.out
	cmd.Stderr = s.err
	// An interrupt is meant for the command, which may need to clean up.
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = interrupted
	if err := netns.Do(namespace, cmd.Start); err != nil {
		return err
	}
	return cmd.Wait()
}

// plan returns the plan of the existing lab, or stores a new one.
func (l *Lab) plan(names []string, nodes int) (plan.Lab, error) {
	existing, loadErr := l.load()
	if loadErr != nil && !errors.Is(loadErr, ErrDown) {
		return plan.Lab{}, loadErr
	}
	if loadErr == nil && len(names) == 0 {
		return existing, nil
	}

	if len(names) == 0 {
		names = []string{"eu", "us", "ap"}
	}
	requested, planErr := plan.New(names, nodes)
	if planErr != nil {
		return plan.Lab{}, fmt.Errorf("%w: %w", errUsage, planErr)
	}

	// If a lab exists, the request must match it.
	if loadErr == nil && !requested.Equal(existing) {
		return plan.Lab{}, fmt.Errorf("the lab is up with other regions or nodes (%s): take it down first", summary(existing))
	}
	if loadErr == nil {
		return existing, nil
	}
	return requested, writeJSON(l.path("lab.json"), requested)
}

func summary(lab plan.Lab) string {
	parts := make([]string, len(lab.Regions))
	for i, r := range lab.Regions {
		parts[i] = r.Name + ": " + strconv.Itoa(r.Nodes)
	}
	return strings.Join(parts, ", ")
}

func (l *Lab) load() (plan.Lab, error) {
	var lab plan.Lab
	err := readJSON(l.path("lab.json"), &lab)
	if errors.Is(err, fs.ErrNotExist) {
		return plan.Lab{}, ErrDown
	}
	return lab, err
}

// built returns the paths of the binaries and images that the lab was started with.
func (l *Lab) built() (out build.Output, err error) { return out, readJSON(l.path("built.json"), &out) }

func (l *Lab) plane(region string) (control.Plane, error) {
	lab, err := l.load()
	if err != nil {
		return control.Plane{}, err
	}
	r, err := lab.Region(region)
	if err != nil {
		return control.Plane{}, err
	}
	out, err := l.built()
	return l.planeOf(r, out), err
}

func (l *Lab) planeOf(r plan.Region, out build.Output) control.Plane {
	return control.Plane{Region: r, Dir: l.path(r.Name), Kube: out.Kube}
}

func (l *Lab) machine(n plan.Node, out build.Output) node.Machine {
	return node.Machine{
		Node: n, Dir: filepath.Join(l.path(n.Region.Name), n.Name()), PKI: l.planeOf(n.Region, out).PKI(),
		Kube: out.Kube, Self: l.self, Images: out.Images, Pause: build.PauseImage,
	}
}

func (l *Lab) volumes(r plan.Region) string { return filepath.Join(l.disks(), r.Name) }

func (l *Lab) balancer(r plan.Region) string {
	return filepath.Join(l.path(r.Name), "balancer")
}
func (l *Lab) disks() string           { return l.path("disks") }
func (l *Lab) registry() string        { return l.path("registry") }
func (l *Lab) names() string           { return l.path("names") }
func (l *Lab) path(name string) string { return filepath.Join(l.state, name) }

func (l *Lab) git() gitserver.Server {
	return gitserver.Server{Dir: l.path("git"), Client: registry.Client()}
}

// each runs f for all elements at the same time, and joins the errors.
func each[T any](all []T, f func(T) error) error {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i, x := range all {
		wg.Go(func() { errs[i] = f(x) })
	}
	wg.Wait()
	return errors.Join(errs...)
}

// stop is an error that a retry cannot fix.
type stop struct{ error }

// retry calls f until it succeeds, stops, or ctx is done.
func retry(ctx context.Context, f func() error) error {
	for {
		err := f()
		if err == nil {
			return nil
		}
		var final stop
		if errors.As(err, &final) {
			return final.error
		}

		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(200 * time.Millisecond):
		}
	}
}

func readJSON(path string, v any) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

func writeJSON(path string, v any) error {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, append(b, '\n'), 0o644)
}
