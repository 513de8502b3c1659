//go:build linux

package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/build"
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

// The lab starts processes from its own binary, which here is the test's.
func TestMain(m *testing.M) {
	if handled, err := internal(context.Background(), os.Args[1:], os.Stderr); handled {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1) //nolint:forbidigo // TestMain ends the process
		}
		return
	}
	m.Run()
}

func TestLinkRulesAreReadAsPeopleWriteThem(t *testing.T) {
	got, err := parseRule(80*time.Millisecond, 5*time.Millisecond, "1%", "10mbit")
	want := wan.Rule{Delay: 80 * time.Millisecond, Jitter: 5 * time.Millisecond, Loss: 0.01, Rate: 1.25e6}
	if err != nil || got != want {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	for _, c := range []struct{ loss, rate string }{{"x", ""}, {"101%", ""}, {"-0.1", ""}, {"", ""}, {"0", "10"}, {"0", "0mbit"}, {"0", "-1kbit"}} {
		if r, err := parseRule(0, 0, c.loss, c.rate); err == nil {
			t.Errorf("loss %q, rate %q: %+v", c.loss, c.rate, r)
		}
	}
}

func TestCommandLinesThatCannotBeUsed(t *testing.T) {
	for _, args := range [][]string{{}, {"fly"}, {"cut"}, {"link", "eu"}, {"kubectl", "eu"}, {"status", "--xml"}} {
		err := run(t.Context(), args, nil, &bytes.Buffer{}, &bytes.Buffer{})
		if err == nil || !strings.Contains(err.Error(), errUsage.Error()) {
			t.Errorf("lab %q: %v", args, err)
		}
	}
	empty := []string{"--state", t.TempDir(), "--source", "."}
	for _, args := range [][]string{{"status"}, {"cut", "eu"}, {"power-off", "eu"}, {"link", "eu", "us"}, {"kubectl", "eu", "version"}} {
		err := run(t.Context(), append(empty, args...), nil, &bytes.Buffer{}, &bytes.Buffer{})
		if err == nil || err.Error() != ErrDown.Error() {
			t.Errorf("lab %q without a lab: %v", args, err)
		}
	}
}

// Tests the whole lab through its commands, and a fleet in it. It needs root and
// exclusive use of the machine, so it runs only with BARRAGE_LAB=1.
func TestLab(t *testing.T) {
	if os.Getenv("BARRAGE_LAB") == "" || os.Geteuid() != 0 {
		t.Skip("needs root and BARRAGE_LAB=1")
	}
	kept := os.Getenv("BARRAGE_LAB_KEEP") // see README.md
	h := newHarness(t, cmp.Or(kept, t.TempDir()))
	if err := errors.Join(netns.Add("barrage-first"), netns.Delete("barrage-first")); err != nil { // iproute2 mounts the folder of namespaces on first use, and it stays until the next boot
		t.Fatal(err)
	}
	// Down also removes namespaces that an earlier test of NATs has left.
	before := slices.DeleteFunc(snapshot(t), regexp.MustCompile(`barrage-\d+-\d+-(client|nat|server)$`).MatchString)
	h.step("everything built", func() { h.lab("build") })
	var given supply
	h.step("what a fleet needs from outside of the lab", func() { given = supplies(t) })
	if kept == "" {
		t.Cleanup(h.down) // only a failed test leaves something behind
	}
	h.step("up", func() { h.lab("up", "--regions", "eu,us,ap", "--nodes", "2") })
	if t.Run("network and power", func(t *testing.T) { newHarness(t, h.state).survives() }) {
		testFleet(t, h.state, given)
	}
	if kept != "" || t.Failed() {
		return
	}
	h.step("down", func() { h.lab("down") })
	h.step("down again", func() { h.lab("down") })
	if after := snapshot(t); !slices.Equal(before, after) {
		t.Errorf("left behind: %q\nmissing: %q", minus(after, before), minus(before, after))
	}
}

// survives runs a service in three regions, makes parts of them fail, and restores them.
func (h *harness) survives() {
	t := h.t
	defer h.explainLab()
	h.step("up again", func() { h.lab("up") })
	if err := h.run(t.Context(), &bytes.Buffer{}, "up", "--regions", "eu"); err == nil || !strings.Contains(err.Error(), "take it down first") {
		t.Errorf("up with other regions: %v", err)
	}

	pods := map[string]string{} // the address of one pod, by region
	h.step("three pods of a Deployment in each region", func() {
		for _, r := range h.regions() {
			h.kubectl(r, probes, "apply", "-f", "-")
		}
		for _, r := range h.regions() {
			h.kubectl(r, "", "rollout", "status", "deployment/probe", "--timeout=90s")
			pods[r] = h.kubectl(r, "", "get", "pods", "-l", "app=probe", "-o", "jsonpath={.items[0].status.podIP}")
		}
	})
	public := map[string]string{} // the address of their load balancer
	h.step("regions reach each other only through load balancers", func() {
		for _, r := range h.regions() {
			public[r] = h.point("probe-"+r+".example.com", r, "default", "balanced") + ":8080"
		}
		for _, from := range h.regions() {
			for _, to := range h.regions() {
				h.awaitResponse(from, pods[from], "/fetch?url=http://probe-"+to+".example.com:8080/", "probe-")
				if from != to && h.dial(from+"-1", pods[to]+":8080", 500*time.Millisecond) == nil {
					t.Errorf("a node of %s reaches a pod of %s", from, to)
				}
			}
			h.handshake(from+"-1", pods[from]+":8080")
			h.awaitResponse(from, pods[from], "/resolve?name=probe.default.svc.cluster.local.", "10.")
			h.awaitResponse(from, pods[from], "/fetch?url=http://probe:8080/", "probe-") // a service, by its short name
		}
	})

	h.step("an image from the registry", func() {
		layout := t.TempDir()
		archive := filepath.Join(h.images(), "probe.tar")
		if out, err := exec.CommandContext(t.Context(), "tar", "-xf", archive, "-C", layout).CombinedOutput(); err != nil {
			t.Fatalf("unpack %s: %v: %s", archive, err, out)
		}
		digest := strings.TrimSpace(h.lab("push", layout, "lab/probe:v2"))
		again, err := image.Push(t.Context(), registry.Client(), layout, plan.Registry+"/lab/probe:v2")
		if err != nil || again != digest {
			t.Errorf("pushed again: %s, %v; want %s", again, err, digest)
		}
		h.kubectl("us", "", "set", "image", "deployment/probe", "probe="+plan.Registry+"/lab/probe@"+digest)
		h.kubectl("us", "", "patch", "deployment", "probe", "-p", `{"spec":{"template":{"spec":{"containers":[{"name":"probe","imagePullPolicy":"Always"}]}}}}`)
		h.kubectl("us", "", "rollout", "status", "deployment/probe", "--timeout=90s")
		pods["us"] = h.newest("us")
	})

	h.step("a commit pushed and cloned", func() {
		url := strings.TrimSpace(h.lab("repository", "first"))
		work := filepath.Join(t.TempDir(), "work")
		git := func(args ...string) string {
			return h.lab(append([]string{"exec", "wan", "git", "-c", "user.name=lab", "-c", "user.email=lab@example.com"}, args...)...)
		}
		token, err := h.located().git().Token(gitserver.Person)
		if err != nil {
			t.Fatal(err)
		}
		git("clone", "--quiet", strings.Replace(url, "//", "//"+gitserver.Person+":"+token+"@", 1), work)
		git("-C", work, "commit", "--quiet", "--allow-empty", "-m", "first")
		git("-C", work, "push", "--quiet", "origin", "HEAD:main")
		if got := git("ls-remote", url, "refs/heads/main"); !strings.HasPrefix(got, strings.TrimSpace(git("-C", work, "rev-parse", "HEAD"))) {
			t.Errorf("the server has %q", got)
		}
		h.awaitResponse("eu", pods["eu"], "/fetch?url="+url+"/info/refs?service=git-upload-pack", "refs/heads/main")
	})

	h.step("80 ms between eu and us", func() {
		address := public["us"]
		direct := h.handshake("eu", address)
		h.lab("link", "eu", "us", "--delay", "80ms")
		slow := h.handshake("eu", address)
		t.Logf("handshake eu to us: %.1f ms, then %.1f ms; eu to ap: %.1f ms", ms(direct), ms(slow), ms(h.handshake("eu", public["ap"])))
		if slow < 160*time.Millisecond || slow > 260*time.Millisecond || direct > 60*time.Millisecond {
			t.Errorf("handshake took %s, with 80 ms each way %s", direct, slow)
		}
	})
	h.step("loss, and all healed", func() {
		h.lab("link", "eu", "us", "--loss", "100%", "--one-way")
		if err := h.dial("eu", public["us"], time.Second); err == nil {
			t.Error("a connection through total loss")
		}
		h.lab("heal")
		if took := h.handshake("eu", public["us"]); took > 60*time.Millisecond {
			t.Errorf("handshake took %s after heal", took)
		}
	})

	h.step("region us cut and restored", func() {
		h.lab("cut", "us")
		for _, from := range []string{"eu", "wan"} {
			if err := h.dial(from, public["us"], time.Second); err == nil {
				t.Errorf("%s reaches a region that is cut", from)
			}
		}
		h.awaitResponse("us", pods["us"], "/", "probe-") // traffic inside the region still works
		h.handshake("eu", public["ap"])                  // so does traffic between the other regions
		h.kubectl("us", "", "get", "--raw", "/readyz")   // from the region's own router
		h.lab("restore", "us")
		for _, from := range []string{"eu", "wan"} {
			h.handshake(from, public["us"])
		}
	})

	h.step("node ap-2 without power, until its pods are elsewhere", func() {
		h.lab("power-off", "ap", "2")
		if err := h.dial("ap", "10.200.3.2:10250", time.Second); err == nil {
			t.Error("a node without power answers")
		}
		h.wait("ap-2 is found to be gone", func() bool {
			ready := h.read("ap", "/api/v1/nodes/ap-2", `{.status.conditions[?(@.type=="Ready")].status}`)
			return ready == "False" || ready == "Unknown"
		})
		h.wait("three pods on ap-1", func() bool {
			out := h.read("ap", probePods, `{range .items[*]}{.spec.nodeName}:{.metadata.deletionTimestamp}:{.status.conditions[?(@.type=="Ready")].status}{"\n"}{end}`)
			return strings.Count(out, "ap-1::True") == 3
		})
	})
	h.step("power for ap-2", func() { h.lab("power-on", "ap", "ap-2") })

	h.step("region eu without power", func() {
		h.lab("power-off", "eu")
		if err := h.dial("us", "10.200.1.254:6443", time.Second); err == nil {
			t.Error("the API server of a region without power answers")
		}
	})
	h.step("power for eu, until its pods serve", func() {
		h.lab("power-on", "eu")
		// At first the API server still reports the pods as ready, with their old
		// addresses.
		h.awaitResponse("us", pods["us"], "/fetch?url=http://"+public["eu"]+"/", "probe-")
		h.wait("three pods", func() bool {
			return h.read("eu", "/apis/apps/v1/namespaces/default/deployments/probe", "{.status.readyReplicas}") == "3"
		})
	})

	h.step("no probes, and DNS on both nodes of each region again", func() {
		for _, r := range h.regions() {
			h.kubectl(r, probes, "delete", "--wait=false", "-f", "-")
		}
		for _, r := range h.regions() {
			h.within(2*time.Minute, r+" has DNS on both nodes", func() bool { return h.spreadsDNS(r) })
		}
	})
}

// explainLab logs the state of the lab after a failure, because the lab's logs are removed with it.
func (h *harness) explainLab() {
	if !h.t.Failed() {
		return
	}
	commands := [][]string{{"status"}}
	for _, r := range h.regions() {
		commands = append(commands, []string{"kubectl", r, "--request-timeout=10s", "get", "nodes,pods,endpointslices,events", "-o", "wide"})
	}
	for _, args := range commands {
		var out bytes.Buffer
		err := h.run(h.t.Context(), &out, args...)
		h.t.Logf("lab %s: %v\n%s", strings.Join(args, " "), err, indent(out.String()))
	}
}

// spreadsDNS reports whether each node of a region has a DNS server. After a power cut both
// servers are on the other node and would stay there, so it moves one.
func (h *harness) spreadsDNS(region string) bool {
	h.t.Helper()
	out := h.read(region, "/api/v1/namespaces/kube-system/pods?labelSelector=k8s-app%3Dkube-dns",
		`{range .items[*]}{.metadata.deletionTimestamp}:{.status.conditions[?(@.type=="Ready")].status}:{.spec.nodeName}:{.metadata.name}{"\n"}{end}`)
	on := map[string]string{} // the ready server of each node
	for line := range strings.Lines(out) {
		ready, ok := strings.CutPrefix(strings.TrimSpace(line), ":True:")
		if !ok {
			continue
		}
		node, pod, _ := strings.Cut(ready, ":")
		if on[node] != "" {
			h.kubectl(region, "", "-n", "kube-system", "delete", "pod", "--wait=false", pod)
			return false
		}
		on[node] = pod
	}
	return len(on) == 2
}

// probes are a Deployment and its Services.
var probes = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: probe}
spec:
  replicas: 3
  selector: {matchLabels: {app: probe}}
  template:
    metadata: {labels: {app: probe}}
    spec:
      terminationGracePeriodSeconds: 1
      topologySpreadConstraints:
      - {maxSkew: 1, topologyKey: kubernetes.io/hostname, whenUnsatisfiable: ScheduleAnyway, labelSelector: {matchLabels: {app: probe}}}
      containers:
      - name: probe
        image: ` + build.ProbeImage + `
        readinessProbe: {httpGet: {path: /, port: 8080}, periodSeconds: 1}
---
apiVersion: v1
kind: Service
metadata: {name: probe}
spec: {selector: {app: probe}, ports: [{port: 8080}]}
---
apiVersion: v1
kind: Service
metadata: {name: balanced}
spec: {type: LoadBalancer, selector: {app: probe}, ports: [{port: 8080}]}
`

// probePods are the pods of that Deployment.
const probePods = "/api/v1/namespaces/default/pods?labelSelector=app%3Dprobe"

// snapshot lists what a lab could leave on the machine.
func snapshot(t *testing.T) []string {
	t.Helper()
	all, err := network.Left()
	if err != nil {
		t.Fatal(err)
	}
	groups, err := node.LeftCgroups()
	if err != nil {
		t.Fatal(err)
	}
	all = append(all, groups...)
	mounts, err := os.ReadFile("/proc/self/mounts")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(mounts)) {
		all = append(all, "mount "+strings.Fields(line)[1])
	}
	for key := range parameters {
		if b, err := os.ReadFile(parameter(key)); err == nil {
			all = append(all, key+" = "+strings.TrimSpace(string(b)))
		}
	}
	for _, d := range append(folders, lockFile, ownerFile) {
		if _, err := os.Stat(d); err == nil {
			all = append(all, d)
		}
	}
	commands, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range commands {
		b, err := os.ReadFile(c)
		name := strings.ReplaceAll(string(b), "\x00", " ")
		for _, ours := range []string{"/barrage-lab/", "containerd", "docker-registry", node.InitCommand, wanCommand, "git-serve", names.Command, volumes.Command} {
			if err == nil && strings.Contains(name, ours) {
				all = append(all, "process "+name)
			}
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

func minus(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}
