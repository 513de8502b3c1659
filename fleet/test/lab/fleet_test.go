//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/lab/image"
	"github.com/barrage-im/barrage/fleet/test/lab/plan"
)

// Runs the commands of docs/guide/fleet.md unchanged, from an empty repository to three regions
// that serve one chat. Then it tests changes and failures of the fleet while clients keep
// sending. The lab in state must be running.
func testFleet(t *testing.T, state string, given supply) {
	f := newFleet(t, state)
	f.supply = given
	first := ""
	f.step("sections 1 to 5: three regions from nothing", func() {
		f.digest = lastDigest.FindString(f.follow("1. What you need"))
		first = f.digest
		f.follow("2. Keys")
		f.follow("3. Describe it")
		f.follow("4. Render it")
		f.follow("5. Start it")
		if r := f.report("soak.json"); r.Acknowledged == 0 || r.Delivered != 6*r.Acknowledged {
			t.Errorf("%+v", r)
		}
	})
	f.step("every object, with strict fields", f.strictly)
	f.step("clients are told where to go", f.directs)
	f.step("strangers are kept out", f.strangers)
	f.step("drift", f.drifts)
	f.step("a commit without a signature", f.smuggles)
	f.digest = f.push("probe.tar", "9.9.9")
	unready := f.rolls()
	f.crowds()
	f.step("edges come before a crowd that three days of history announce", f.foresees)
	f.step("a version that is never ready stops in the canary region", func() { unready.fails("health check failed") })
	// Each rollout begins while the canary region is still rolling back the previous one.
	for _, bad := range []struct{ plant, evidence string }{
		{"refuse-publishes", "publishes are refused"},
		{"drop-connections", "connections end a minute"},
	} {
		f.underLoad("a version that is ready, and does "+bad.plant, func() {
			f.digest = f.pack(f.planted, "2.0.0-"+bad.plant, "BARRAGE_PLANT="+bad.plant)
			f.rolls().fails(bad.evidence)
		})
	}
	f.digest, f.tag = first, "1.0.0"
	f.step("the canary region is as it was", f.settled)
	f.underLoad("section 6: a description through all waves, found by polling; what it drops is gone", f.describes)
	f.underLoad("section 7: a new image through all waves, by webhook and nobody's hand", func() { f.pushes(f.planted) })
	f.underLoad("an edge deleted", func() {
		f.kubectl("eu", "", "-n", "barrage", "delete", "pod", "--wait", f.pod("eu", "edge"))
	})
	f.underLoad("the leaders' core node deleted", func() {
		f.replaces("eu", "core-eu-1-0", func() { f.kubectl("eu", "", "-n", "barrage", "delete", "pod", "--wait", "core-eu-1-0") })
	})
	f.underLoad("the machine of the leaders' core node and an edge without power for 10 s", func() {
		machine := f.kubectl("eu", "", "-n", "barrage", "get", "pod", "core-eu-1-0", "-o", "jsonpath={.spec.nodeName}")
		f.replaces("eu", "core-eu-1-0", func() {
			f.lab("power-off", "eu", machine)
			f.pause(10 * time.Second)
			f.lab("power-on", "eu", machine)
		})
	})
	f.underLoad("a region cut off for 10 s", func() {
		f.lab("cut", "ap")
		f.pause(10 * time.Second)
		f.lab("restore", "ap")
	})
	f.underLoad("a region drained, and taken back", f.drains)
	f.settled()
}

// directs asks a region's federation process for endpoints, as a client does.
func (f *fleet) directs() {
	f.t.Helper()
	told := f.sh(`kubectl --context eu-1 -n barrage port-forward deploy/federation 8070 > /dev/null &
curl --silent --show-error --retry 30 --retry-delay 1 --retry-connrefused 'http://127.0.0.1:8070/v1/endpoints?region=us'
kill $!`)
	us, eu := strings.Index(told, "wss://10.200.2.254/"), strings.Index(told, "wss://10.200.1.254/")
	if us < 0 || eu < us || !strings.Contains(told, "quic://10.200.1.254:443") {
		f.t.Errorf("clients of us are told %s", told)
	}
}

// strangers checks that a pod of another namespace has no access until its namespace has
// the required label.
func (f *fleet) strangers() {
	f.t.Helper()
	f.kubectl("us", probes, "apply", "-f", "-")
	f.kubectl("us", "", "rollout", "status", "deployment/probe", "--timeout=90s")
	stranger := f.kubectl("us", "", "get", "pod", "-l", "app=probe", "-o", "jsonpath={.items[0].status.podIP}")
	page := "/fetch?url=http://" + f.kubectl("us", "", "-n", "barrage", "get", "pod", "-l", "app.kubernetes.io/name=edge", "-o", "jsonpath={.items[0].status.podIP}") + ":8090/metrics"
	if f.answers("us", stranger, page, "barrage_edge_") {
		f.t.Error("a pod that no policy names reads the metrics of an edge")
	}
	f.kubectl("us", "", "label", "namespace", "default", "barrage.im/metrics=true")
	f.ask("us", stranger, page, "barrage_edge_")
	f.kubectl("us", probes, "delete", "--wait=false", "-f", "-")
}

// drains takes a region out of service, as for maintenance, and brings it back.
func (f *fleet) drains() {
	f.t.Helper()
	f.sh("barrage cert issue --dir ../keys/pki --role operator --name ann --out ../keys/operator")
	core := f.kubectl("us", "", "-n", "barrage", "get", "pod", "core-us-1-0", "-o", "jsonpath={.status.podIP}")
	region := func(command string) {
		f.t.Logf("barrage region %s:\n%s", command, indent(f.sh("barrage region "+command+" --tls ../keys/operator --server "+core+":7000")))
	}
	region("drain ap --reason maintenance")
	region("list")
	region("return ap")
}

// settled waits until every region runs what is described.
func (f *fleet) settled() {
	f.t.Helper()
	f.sh(f.command("git checkout"))
	f.sh("barrage fleet status fleet/fleet.yaml --wait 6m")
}

// rolls starts the rollout of the version that is meant for the description.
func (f *fleet) rolls() task {
	f.t.Helper()
	f.sh(f.command("git checkout"))
	f.edit(filepath.Join(f.where(), "fleet/fleet.yaml"))
	return f.background(f.command("barrage fleet rollout"))
}

// fails waits for a rollout that must fail in the canary region for the given reason and
// be rolled back. The other regions must never get the version.
func (k task) fails(evidence string) {
	k.f.t.Helper()
	err := k.cmd.Wait()
	out := k.log.String()
	k.f.t.Logf("the rollout said\n%s", indent(out))
	if err == nil || !strings.Contains(out, "was rolled back by") || !strings.Contains(out, evidence) || strings.Contains(out, "wave 2") {
		k.f.t.Errorf("%v: want %q", err, evidence)
	}
}

// A fleet in the lab, and its operator.
type fleet struct {
	*harness
	tutorial
	supply
	t       *testing.T
	root    string // of the project
	digest  string // of the image to put into the description
	tag     string
	changes []string        // other changes of the description: pairs of an old and a new text
	clients int             // number of clients in underLoad
	ended   map[string]bool // restarts that have been reported, by pod and restart count
}

var lastDigest = regexp.MustCompile(`sha256:[0-9a-f]{64}\s*$`)

func newFleet(t *testing.T, lab string) *fleet {
	t.Helper()
	h := &harness{t: t, state: lab}
	root, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	url := strings.TrimSpace(h.lab("repository", "fleet"))
	state := t.TempDir()
	built, err := h.located().built()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(built.Kube, filepath.Join(state, "kubectl")); err != nil {
		t.Fatal(err)
	}
	pairs := []string{
		"https://git.example.com/live/fleet.git", url, "registry.example.com/", plan.Registry + "/", "make image ", "make -s --no-print-directory -C " + root + " image PLATFORMS=linux/amd64 ",
		"barrage fleet rollout fleet/fleet.yaml ", "barrage fleet rollout fleet/fleet.yaml --every 2s ",
	}
	config := strings.TrimSpace(h.lab("kubeconfig"))
	for i, r := range h.regions() {
		ip := fmt.Sprintf("10.200.%d.254", i+1)
		pairs = append(pairs, r+".example.com", ip, r+"-1.example.com", r+".lab")
	}
	f := &fleet{harness: h, t: t, root: root, tag: "1.0.0", clients: 6, ended: map[string]bool{}, tutorial: tutorial{
		t: t, commands: readTutorial(t, "../../../docs/guide/fleet.md"), dir: t.TempDir(), state: state, names: strings.NewReplacer(pairs...),
		env: []string{"PATH=" + state + ":" + root + "/bin:" + os.Getenv("PATH"), "KUBECONFIG=" + config, "GIT_CONFIG_GLOBAL=" + state + "/gitconfig"},
	}}
	f.tutorial.edit = f.edit
	for _, r := range h.regions() {
		f.sh("kubectl config rename-context " + r + " " + r + "-1")
	}
	f.sh("git config --global user.name ann && git config --global user.email ann@example.com")
	return f
}

// edit makes the reader's changes to the description: the version, the keys, and a
// smaller size.
func (f *fleet) edit(file string) {
	f.t.Helper()
	b, err := os.ReadFile(file)
	if err != nil {
		f.t.Fatal(err)
	}
	pem, err := os.ReadFile(filepath.Join(f.dir, "keys/tokens.pub.pem"))
	if err != nil {
		f.t.Fatal(err)
	}
	text := f.names.Replace(string(b))
	text = strings.NewReplacer(f.changes...).Replace(text)
	text = regexp.MustCompile(`(?m)^  tag: \S+`).ReplaceAllString(text, "  tag: "+f.tag)
	text = regexp.MustCompile(`sha256:[0-9a-f]{64}`).ReplaceAllString(text, strings.TrimSpace(f.digest))
	if strings.Contains(text, "replace this") {
		text = regexp.MustCompile(`(?s) +-----BEGIN.*END PUBLIC KEY-----\n`).ReplaceAllString(text, "        "+strings.ReplaceAll(strings.TrimSpace(string(pem)), "\n", "\n        ")+"\n")
		text = strings.NewReplacer(
			"# signers:", "signers:", "\ngit:\n", "\nflux: {registry: "+plan.Registry+"/fluxcd, timeout: 1m}\ngit:\n  interval: 5s\n",
			"\ncore:\n", "\ncore:\n  storage: 1GiB\n  cpu: 50m\n  memory: 512MiB\n", "\nedge:\n", "\nedge:\n  cpu: 50m\n  memory: 256MiB\n",
			"mode: forecast-only", "mode: publish", "drain: 20s", "drain: 5s", "soak: 10m", "soak: 10s", "soak: 30m", "soak: 5s", "latency: 500ms", "latency: "+patient+", reconnects: 50",
		).Replace(text)
	}
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		f.t.Fatal(err)
	}
}

// patient is the gate's limit for acknowledgements. It is high because three regions and
// their control planes share two processors.
const patient = "3s"

// push pushes another program under the name of a version.
func (f *fleet) push(archive, tag string) string {
	f.t.Helper()
	f.tag = tag
	layout := f.t.TempDir()
	f.sh("tar -xf " + filepath.Join(f.images(), archive) + " -C " + layout)
	return strings.TrimSpace(f.lab("push", layout, "barrage:"+tag))
}

// pack makes an image of a binary, which runs with env, and pushes it.
func (f *fleet) pack(binary, tag string, env ...string) string {
	f.t.Helper()
	f.tag = tag
	layout := filepath.Join(f.t.TempDir(), "image")
	if err := image.Layout(layout, binary, env...); err != nil {
		f.t.Fatal(err)
	}
	return strings.TrimSpace(f.lab("push", layout, "barrage:"+tag))
}

// account is what "barrage bench soak" reports.
type account struct {
	Sent, Acknowledged, Delivered int
	Errors, Broken                []string
	Reconnects, Moves             int
	P50                           float64 `json:"ack_p50_ms"`
	P99                           float64 `json:"ack_p99_ms"`
	Max                           float64 `json:"ack_max_ms"`
	Regions                       []struct {
		Silence float64 `json:"silence_ms"`
	}
}

func (f *fleet) report(file string) (a account) {
	f.t.Helper()
	b, err := os.ReadFile(filepath.Join(f.where(), file))
	if err == nil {
		err = json.Unmarshal(b, &a)
	}
	if err != nil {
		f.t.Fatal(err)
	}
	return a
}

// underLoad does something to the fleet while clients of every region send messages,
// those of eu over QUIC. No message may be lost, duplicated or out of order, and no
// application may see an error.
func (f *fleet) underLoad(what string, do func()) {
	f.t.Helper()
	f.step(what, func() {
		f.t.Helper()
		talkers := f.background(strings.NewReplacer("--duration 10s", "--duration 20m", "soak.json", "load.json", "wss://10.200.1.254/v1/ws", "quic://10.200.1.254:443").Replace(f.command("barrage bench soak")) + fmt.Sprintf(" --rate 30 --clients %d", f.clients))
		f.pause(3 * time.Second)
		do()
		f.pause(5 * time.Second)
		err := talkers.end()
		f.restarts()
		r := f.report("load.json")
		silence := 0.0
		for _, region := range r.Regions {
			silence = max(silence, region.Silence)
		}
		f.t.Logf("%s: %d sent, %d acknowledged, %d errors, %d promises broken; acknowledged after %.0f ms (median), %.0f ms (99 %%), %.0f ms (longest); no region was silent for more than %.0f ms; %d reconnects, %d moves",
			what, r.Sent, r.Acknowledged, len(r.Errors), len(r.Broken), r.P50, r.P99, r.Max, silence, r.Reconnects, r.Moves)
		if err != nil || r.Sent == 0 || r.Acknowledged != r.Sent {
			f.t.Errorf("%v: %s", err, indent(talkers.log.String()))
		}
	})
}

// restarts reports the containers that were restarted, with their last output.
func (f *fleet) restarts() {
	f.t.Helper()
	for _, r := range f.regions() {
		pods := f.read(r, "/api/v1/namespaces/barrage/pods", `{range .items[*]}{.metadata.name}:{.status.containerStatuses[0].restartCount}{"\n"}{end}`)
		for _, pod := range strings.Fields(pods) {
			name, times, _ := strings.Cut(pod, ":")
			if times == "" || times == "0" || f.ended[pod] {
				continue
			}
			f.ended[pod] = true
			said, _ := f.try("kubectl --context " + r + "-1 -n barrage logs --previous --tail=30 " + name)
			f.t.Logf("%s has ended %s times; it said last\n%s", name, times, indent(said))
		}
	}
}

// pause lets the fleet run undisturbed for a while.
func (f *fleet) pause(d time.Duration) {
	select {
	case <-f.t.Context().Done():
	case <-time.After(d):
	}
}

// replaces removes a pod's container and waits until a new one is ready. There are only
// three core nodes, and the next step may stop another one.
func (f *fleet) replaces(region, pod string, do func()) {
	f.t.Helper()
	ready := func() string {
		return f.read(region, "/api/v1/namespaces/barrage/pods/"+pod, "{.status.containerStatuses[?(@.ready==true)].containerID}")
	}
	before := ready()
	do()
	f.within(2*time.Minute, pod+" ready again", func() bool {
		now := ready()
		return now != "" && now != before
	})
}

// pod is the name of a part's pod.
func (f *fleet) pod(region, part string) string {
	f.t.Helper()
	return f.kubectl(region, "", "-n", "barrage", "get", "pod", "-l", "app.kubernetes.io/name="+part, "-o", "jsonpath={.items[0].metadata.name}")
}
