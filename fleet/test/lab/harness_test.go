//go:build linux

package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/barrage-im/barrage/fleet/test/lab/netns"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// A harness drives the lab through its commands.
type harness struct {
	t       *testing.T
	state   string
	crashed chan struct{} // has a value after a background process has exited early; its receiver ends the test
}

func newHarness(t *testing.T, state string) *harness {
	return &harness{t: t, state: state, crashed: make(chan struct{}, 1)}
}

func (h *harness) regions() []string { return []string{"eu", "us", "ap"} }

func (h *harness) step(name string, f func()) {
	h.t.Helper()
	began := time.Now()
	f()
	if h.t.Failed() {
		h.t.Fatalf("%s: failed after %.1f s", name, time.Since(began).Seconds())
	}
	h.t.Logf("%-55s %6.1f s", name, time.Since(began).Seconds())
}

func (h *harness) run(ctx context.Context, out *bytes.Buffer, args ...string) error {
	log := &bytes.Buffer{}
	err := run(ctx, append([]string{"--state", h.state, "--source", "."}, args...), nil, out, log)
	if err != nil {
		return fmt.Errorf("%w\n%s", err, log)
	}
	if log.Len() > 0 { // what was built, and when each region was ready
		h.t.Logf("lab %s:\n%s", args[0], indent(log.String()))
	}
	return nil
}

func (h *harness) lab(args ...string) string {
	h.t.Helper()
	var out bytes.Buffer
	if err := h.run(h.t.Context(), &out, args...); err != nil {
		h.t.Fatalf("lab %q: %v", args, err)
	}
	return out.String()
}

// down stops the lab, also after the test's context has ended.
func (h *harness) down() {
	if err := h.run(context.Background(), &bytes.Buffer{}, "down"); err != nil {
		h.t.Errorf("down: %v", err)
	}
}

func (h *harness) located() *Lab {
	h.t.Helper()
	lab, err := locate(h.state, ".")
	if err != nil {
		h.t.Fatal(err)
	}
	return lab
}

func (h *harness) images() string {
	h.t.Helper()
	out, err := h.located().built()
	if err != nil {
		h.t.Fatal(err)
	}
	return out.Images
}

func (h *harness) kubectl(region, stdin string, args ...string) string {
	h.t.Helper()
	plane, err := h.located().plane(region)
	if err != nil {
		h.t.Fatal(err)
	}
	out, err := plane.Kubectl(h.t.Context(), []byte(stdin), args...)
	if err != nil {
		h.t.Fatal(err)
	}
	return out
}

// read formats an object or a list like kubectl with this template. The result is empty
// if the object does not exist. Use it for polling, because kubectl is slow to start.
func (h *harness) read(region, path, template string) string {
	h.t.Helper()
	plane, err := h.located().plane(region)
	if err != nil {
		h.t.Fatal(err)
	}
	out, err := plane.Read(h.t.Context(), path, template)
	if err != nil && !apierrors.IsNotFound(err) {
		h.t.Fatal(err)
	}
	return out
}

// point waits for the address of a Service's load balancer, and points a name at it.
func (h *harness) point(host, region, namespace, service string) (ip string) {
	h.t.Helper()
	h.within(5*time.Minute, "an address for "+service+" in "+region, func() bool {
		ip = h.read(region, "/api/v1/namespaces/"+namespace+"/services/"+service, "{.status.loadBalancer.ingress[*].ip}")
		return ip != ""
	})
	h.lab("name", host, ip)
	return ip
}

// newest returns the address of a ready pod that is not being deleted.
func (h *harness) newest(region string) (ip string) {
	h.t.Helper()
	h.wait("a ready pod", func() bool {
		out := h.read(region, probePods, `{range .items[*]}{.metadata.deletionTimestamp}:{.status.conditions[?(@.type=="Ready")].status}:{.status.podIP}{"\n"}{end}`)
		for line := range strings.Lines(out) {
			if rest, ok := strings.CutPrefix(strings.TrimSpace(line), ":True:"); ok {
				ip = rest
			}
		}
		return ip != ""
	})
	return ip
}

// awaitResponse fetches a path from a pod, from its region's router, until the response
// contains want.
func (h *harness) awaitResponse(region, pod, path, want string) {
	h.t.Helper()
	h.wait(fmt.Sprintf("%q from %s%s in %s", want, pod, path, region), func() bool { return h.responds(region, pod, path, want) })
}

func (h *harness) responds(region, pod, path, want string) bool {
	h.t.Helper()
	response, ok := h.fetch(region, "http://"+pod+":8080"+path)
	return ok && strings.Contains(response, want)
}

func (h *harness) fetch(place, url string) (body string, ok bool) {
	h.t.Helper()
	client := &http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dialer(place)}}
	req, err := http.NewRequestWithContext(h.t.Context(), http.MethodGet, url, nil)
	if err != nil {
		h.t.Fatal(err)
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", false
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(resp.Body)
	return string(response), err == nil && resp.StatusCode == http.StatusOK
}

func (h *harness) wait(what string, done func() bool) {
	h.t.Helper()
	h.within(time.Minute, what, done)
}

func (h *harness) within(waitTimeout time.Duration, what string, done func() bool) {
	h.t.Helper()
	for end := time.Now().Add(waitTimeout); !done(); h.sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			h.t.Fatalf("after %s still not: %s", waitTimeout, what)
		}
	}
}

// sleep lets the lab run undisturbed for a while.
func (h *harness) sleep(d time.Duration) {
	h.t.Helper()
	select {
	case <-h.crashed:
		h.t.Fatal("a background process exited during this wait")
	case <-time.After(d):
	}
}

func namespace(place string) string {
	if place == "wan" {
		return plan.World
	}
	return plan.Region{Name: place}.Namespace()
}

// dialer opens connections from a place.
func dialer(place string) func(ctx context.Context, network, address string) (net.Conn, error) {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = netns.Do(namespace(place), func() error {
			conn, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}

func (h *harness) dial(place, address string, waitTimeout time.Duration) error {
	ctx, cancel := context.WithTimeout(h.t.Context(), waitTimeout)
	defer cancel()
	conn, err := dialer(place)(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return conn.Close()
}

// handshake returns the shortest of ten round trips, because the machine is busy.
func (h *harness) handshake(place, address string) time.Duration {
	h.t.Helper()
	best := time.Hour
	for range 10 {
		began := time.Now()
		if err := h.dial(place, address, 10*time.Second); err != nil {
			h.t.Errorf("from %s to %s: %v", place, address, err)
			return 0
		}
		best = min(best, time.Since(began))
	}
	return best
}

func ms(d time.Duration) float64 { return float64(d) / 1e6 }
