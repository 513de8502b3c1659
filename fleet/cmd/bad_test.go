package cmd

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/barrage-im/barrage/fleet/gitops/gitrepo"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// listener is the output of a command. It calls a function when an expected text
// appears.
type listener struct {
	t     *testing.T
	mu    sync.Mutex // guards the fields below
	heard strings.Builder
	on    map[string]func() // by text; each function is called once
}

func (l *listener) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if line := string(p); !strings.Contains(line, "  note: ") && !strings.Contains(line, "  not seen: ") { // of the plan
		l.heard.WriteString(line)
	}
	for what, do := range l.on {
		if strings.Contains(l.heard.String(), what) {
			delete(l.on, what)
			do()
		}
	}
	return l.t.Output().Write(p)
}

func (l *listener) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.heard.String()
}

// rollUntil rolls out until the output contains a text.
func (w *world) rollUntil(what string) error {
	w.t.Helper()
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	out := &listener{t: w.t, on: map[string]func(){what: stop}}
	return Command().Run(ctx, []string{"rollout", w.desc, "--repo", w.remote, "--kubeconfig", w.kubeconfig, "--every", "100ms", "--unchecked"}, out, io.Discard)
}

// A rollout that is not possible returns a message and changes nothing.
func TestBadInput(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	before, text := w.head(), w.text()
	same := func(name string) {
		t.Helper()
		if w.head() != before {
			t.Errorf("%s: there is a commit: %q", name, w.subjects())
			before = w.head()
		}
	}
	for wantText, c := range map[string][2]string{
		"unknown key; did you mean namespace?":               {"name: live", "name: live\nnamespac: x"},
		"region ap has 0 clusters: name 1 to 16":             {"      - {name: ap-1, domain: ap-1.example.com, voters: 1}", "      []"},
		`there is already a region "eu", on line`:            {"- name: us", "- name: eu"},
		"us, ap have 2 of 3 votes: a version that breaks":    {"{regions: [us]", "{regions: [us, ap]"},
		"want sha256: and 64 digits; a tag alone may be mov": {good, "1.5.0"},
	} {
		if !strings.Contains(text, c[0]) {
			t.Fatalf("the fleet file has no %q", c[0])
		}
		w.save(strings.Replace(text, c[0], c[1], 1))
		var coded interface{ ExitCode() int }
		_, err := w.run("rollout")
		wantError(t, err, wantText)
		if !errors.As(err, &coded) {
			t.Fatalf("the error %v has no exit code", err)
		}
		wantEqual(t, "exit code", coded.ExitCode(), 2)
		same(wantText)
	}
	w.save(text)
	w.edit(next, "1.5.0")

	if _, err := run(t, "rollout", w.desc, "--repo", w.remote+"x"); !errors.Is(err, gitrepo.ErrUnreachable) {
		t.Errorf("no repository: %v", err)
	}
	for wantText, set := range map[string]func(on bool){
		"eu-1: barrage-edge is suspended by hand; flux resume":         func(on bool) { w.partSuspended["eu-1"] = on },
		"eu-1 is unknown: the source flux-system is suspended by hand": func(on bool) { w.sourceSuspended["eu-1"] = on },
		"the API server rejected the credentials of the kubeconfig":    func(on bool) { w.clusters["eu-1"].Fail("*", map[bool]int{true: http.StatusUnauthorized}[on]) },
	} {
		w.mu.Lock()
		set(true)
		w.mu.Unlock()
		if err := w.rollUntil(wantText); !errors.Is(err, context.Canceled) {
			t.Errorf("%s: %v", wantText, err)
		}
		same(wantText)
		w.mu.Lock()
		set(false)
		w.mu.Unlock()
	}
	up := w.kubeconfig
	w.kubeconfig = gittest.Write(t, t.TempDir(), "down", strings.Replace(contentOf(t, up), `"server":"http://127.0.0.1:`, `"server":"http://127.0.0.1:1/`, 1))
	if err := w.rollUntil("eu-1 is unknown: the API server does not answer"); !errors.Is(err, context.Canceled) {
		t.Errorf("an API server that is down: %v", err)
	}
	same("an API server that is down")
	w.kubeconfig = up

	hook := gittest.RefusePushes(t, w.remote)
	if _, err := w.run("rollout"); !errors.Is(err, gitrepo.ErrRefused) || !strings.Contains(err.Error(), "commits must be signed") {
		t.Errorf("a push that is refused: %v", err)
	}
	same("a push that is refused")
	if err := os.Remove(hook); err != nil {
		t.Fatal(err)
	}

	// Another user has changed the fleet file since ours was made.
	other := filepath.Join(t.TempDir(), "other")
	gittest.Git(t, w.work, "clone", "--quiet", w.remote, other)
	gittest.Write(t, other, rollout.FleetFile, text+"# by somebody else\n")
	gittest.Push(t, other, "another")
	before = w.head()
	if _, err := w.run("rollout"); !errors.Is(err, rollout.ErrOutdated) {
		t.Errorf("an older fleet file: %v", err)
	}
	same("an older fleet file")
}

// A version whose image is not in the registry is not rolled out.
func TestMissingImage(t *testing.T) {
	need.Tier(t, need.Slow)
	w := newWorld(t)
	code := http.StatusNotFound
	registry := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/manifests/") {
			out.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
			out.Header().Set("Content-Length", "2")
			out.Header().Set("Docker-Content-Digest", next)
			out.WriteHeader(code)
		}
	}))
	defer registry.Close()
	w.edit(next, "1.5.0")
	w.save(strings.Replace(w.text(), "registry.example.com", strings.TrimPrefix(registry.URL, "http://"), 1))
	before := w.head()
	roll := func() (string, error) {
		return run(t, "rollout", w.desc, "--repo", w.remote, "--kubeconfig", w.kubeconfig, "--every", "100ms")
	}
	for c, wantText := range map[int]string{http.StatusNotFound: "push the image first", http.StatusForbidden: "docker login"} {
		code = c
		_, err := roll()
		wantError(t, err, wantText)
		wantEqual(t, "head", w.head(), before)
	}
	code = http.StatusOK
	if _, err := roll(); err != nil || w.runs("ap-1") != next {
		t.Errorf("it is there: %v, ap-1 runs %s", err, w.runs("ap-1"))
	}
}
