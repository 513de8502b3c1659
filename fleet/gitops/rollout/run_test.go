package rollout

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// A world is a set of clusters that do what the repository says, as Flux would.
// broken says in which of them a version fails.
type world struct {
	t         *testing.T
	repo      *Repo // a clone of its own
	broken    map[string]bool
	beforeTag map[string]bool

	mayPass bool // Part.MayPass of the failures
}

func (w *world) look(ctx context.Context, _ []Moved) map[string]Observation {
	ctx = context.WithoutCancel(ctx)
	if err := w.repo.Fetch(ctx); err != nil {
		w.t.Error(err)
	}
	head := w.repo.Head()
	seen := map[string]Observation{}
	for _, c := range []string{"eu-1", "us-1", "ap-1"} {
		p := Part{Name: "barrage-edge", Applied: "main@sha1:" + head, Attempted: "main@sha1:" + head, Ready: true}
		b, _ := w.repo.Show(head, folder(c)+"/a.yaml")
		if w.broken[c] && strings.Contains(string(b), "v2") {
			p.Ready, p.Failed, p.Applied, p.Message = false, true, "main@sha1:before", "0 of 3 pods are ready"
			p.MayPass = w.mayPass
		}
		seen[c] = Observation{Known: true, Parts: []Part{p}, Gate: Gate{Known: true}, Fetched: "main@sha1:" + head}
		if w.beforeTag[c] {
			seen[c] = Observation{Why: "no route to host"}
		}
	}
	return seen
}

func folder(cluster string) string { return "clusters/" + cluster[:2] + "/" + cluster }

func job(t *testing.T, url, version string, w *world) *Job {
	t.Helper()
	w.t, w.repo = t, clone(t, url, "")
	j := &Job{
		Fleet:   Fleet{Repo: clone(t, url, ""), Timeout: time.Minute, Folders: folder, Observe: w.look, Now: time.Now, Logf: t.Logf},
		Version: "files-" + version, Title: version, Text: []byte(version), Same: sameText, Dir: t.TempDir(),
		Waves:     []Wave{{Clusters: []string{"eu-1"}, Soak: 20 * time.Millisecond}, {Clusters: []string{"us-1"}}, {Clusters: []string{"ap-1"}}},
		Manifests: Manifests{Files: map[string][]byte{}},
	}
	for _, c := range []string{"eu-1", "us-1", "ap-1"} {
		j.Files[folder(c)+"/a.yaml"] = []byte(version + "\n")
	}
	return j
}

const typo = "a typo"

func sameText(a, b []byte) (bool, error) {
	if string(b) == typo {
		return false, errors.New(typo)
	}
	return bytes.Equal(a, b), nil
}

func (j *Job) Run(ctx context.Context) error { return Repeat(ctx, time.Millisecond, j.Step) }

// until returns a context that ends when the job has logged a text.
func until(t *testing.T, j *Job, what string) context.Context {
	t.Helper()
	ctx, stop := context.WithCancel(t.Context())
	t.Cleanup(stop)
	j.Logf = func(format string, args ...any) {
		t.Logf(format, args...)
		if strings.Contains(fmt.Sprintf(format, args...), what) {
			stop()
		}
	}
	return ctx
}

func content(t *testing.T, url, cluster string) string {
	t.Helper()
	return show(t, url, folder(cluster)+"/a.yaml")
}

func show(t *testing.T, url, name string) string {
	t.Helper()
	if gittest.Git(t, url, "ls-tree", "main", name) == "" {
		return "no file"
	}
	return gittest.Git(t, url, "show", "main:"+name)
}

func TestVersionGoesThroughWaves(t *testing.T) {
	need.Tier(t, need.Slow)
	url := remote(t)
	if err := job(t, url, "v2", &world{}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	got := gittest.Subjects(t, url)[1:]
	for i, want := range []string{"v2 for wave 1 of 3 (eu-1)", "v2 for wave 2 of 3 (us-1)", "v2 for wave 3 of 3 (ap-1)", "v2 runs everywhere and is healthy"} {
		if i >= len(got) || !strings.Contains(got[i], want) {
			t.Fatalf("%q, want %s", got, want)
		}
	}
	if len(got) != 4 || content(t, url, "ap-1") != "v2" {
		t.Errorf("%q, ap-1 has %s", got, content(t, url, "ap-1"))
	}
	// Running it again does nothing.
	if err := job(t, url, "v2", &world{}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if n := len(gittest.Subjects(t, url)); n != 5 {
		t.Errorf("%d commits", n)
	}
}

// The version fails in the first region. It is rolled back, with the evidence, and
// the other regions never got it.
func TestBadVersionIsRolledBack(t *testing.T) {
	need.Tier(t, need.Slow)
	url := remote(t)
	err := job(t, url, "v2", &world{broken: map[string]bool{"eu-1": true}}).Run(t.Context())
	if !errors.Is(err, ErrReverted) || !strings.Contains(err.Error(), "eu-1: barrage-edge failed at main@sha1:") {
		t.Fatal(err)
	}
	if got := gittest.Subjects(t, url); len(got) != 4 || !strings.Contains(got[3], "v2 was rolled back from eu-1") {
		t.Errorf("%q", got)
	}
	if text := gittest.Git(t, url, "log", "-1", "--format=%B", "main"); !strings.Contains(text, "0 of 3 pods are ready") {
		t.Error(text)
	}
	for _, c := range []string{"eu-1", "us-1"} {
		if content(t, url, c) != "v1" {
			t.Errorf("%s has %s", c, content(t, url, c))
		}
	}
	if got := gittest.Git(t, url, "log", "--format=%s", "main", "--", "clusters/us"); got != "first" {
		t.Errorf("us saw %q", got)
	}
	// Another fleet file is rolled out.
	if err := job(t, url, "v3", &world{}).Run(t.Context()); err != nil || content(t, url, "ap-1") != "v3" {
		t.Errorf("%v, ap-1 has %s", err, content(t, url, "ap-1"))
	}
}

// A rollout that is stopped at any step can be continued by another process, with the
// same result. Meanwhile a second rollout is refused, and an unreachable region is
// waited for.
func TestAnotherProcessContinues(t *testing.T) {
	need.Tier(t, need.Slow)
	url := remote(t)
	w := &world{beforeTag: map[string]bool{"us-1": true}}
	j := job(t, url, "v2", w)
	if err := j.Run(until(t, j, "us-1 is unknown")); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "run the same command again") {
		t.Fatal(err)
	}
	if got := gittest.Subjects(t, url); len(got) != 2 {
		t.Fatalf("an unreachable region was moved: %q", got)
	}
	if err := job(t, url, "v3", &world{}).Run(t.Context()); !errors.Is(err, ErrUnderWay) {
		t.Errorf("a second rollout: %v", err)
	}
	if err := job(t, url, "v2", &world{}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	if got := gittest.Subjects(t, url); len(got) != 5 || content(t, url, "ap-1") != "v2" {
		t.Errorf("%q, ap-1 has %s", got, content(t, url, "ap-1"))
	}
}

// Time in which a cluster was suspended by hand does not count towards its timeout.
func TestSuspendedTimeDoesNotCount(t *testing.T) {
	url := remote(t)
	now, part := time.Now(), Part{Name: "barrage-edge", Applied: "main@sha1:before", Ready: true}
	j := job(t, url, "v2", &world{})
	j.Now = func() time.Time { return now }
	j.Observe = func(context.Context, []Moved) map[string]Observation {
		seen := Observation{Known: true, Parts: []Part{part}, Gate: Gate{Known: true}}
		return map[string]Observation{"eu-1": seen, "us-1": seen, "ap-1": seen}
	}
	for _, c := range []struct {
		later     time.Duration
		suspended bool
		wantText  string
	}{{0, false, "moved to v2"}, {time.Hour, true, "flux resume"}, {j.Timeout, false, "has applied main@sha1:before"}} {
		now, part.Suspended = now.Add(c.later), c.suspended
		if waits, err := j.Step(t.Context()); err != nil || !strings.Contains(waits, c.wantText) {
			t.Fatalf("want %s: %q %v", c.wantText, waits, err)
		}
	}
	now = now.Add(time.Second)
	if waits, err := j.Step(t.Context()); !strings.HasPrefix(waits, "rolling back") {
		t.Errorf("its timeout has passed: %q %v", waits, err)
	}
}

func TestPaused(t *testing.T) {
	url := remote(t)
	other := clone(t, url, "")
	if _, err := other.Pause(t.Context(), "a match is on"); err != nil {
		t.Fatal(err)
	}
	j := job(t, url, "v2", &world{})
	if err := j.Run(until(t, j, "paused: a match is on")); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
	if n := len(gittest.Subjects(t, url)); n != 2 {
		t.Errorf("%d commits", n)
	}
	if _, err := other.Resume(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := other.Resume(t.Context()); !errors.Is(err, ErrNothing) {
		t.Errorf("resumed twice: %v", err)
	}
	if err := job(t, url, "v2", &world{}).Run(t.Context()); err != nil {
		t.Error(err)
	}
}

// A folder with the name of the pause file contains no reason, but rollouts are
// paused.
func TestPausedWithoutAReasonThatCanBeRead(t *testing.T) {
	url := remote(t)
	r := clone(t, url, "")
	if why := r.Paused(); why != "" {
		t.Fatal(why)
	}
	byHand(t, url, PausedFile+"/by-hand", "", "")
	if why := clone(t, url, "").Paused(); !strings.Contains(why, "cannot be read") {
		t.Errorf("%q", why)
	}
}

// If the core nodes have data that the previous version cannot read, a bad version
// stays, and the next one can be rolled out.
func TestBadVersionAboveLevelStays(t *testing.T) {
	url := remote(t)
	w := &world{broken: map[string]bool{}}
	j := job(t, url, "v2", w)
	levels := Levels{Used: 1, Understood: 1}
	j.Levels = func(context.Context) Levels { return levels }
	if err := j.Run(until(t, j, "moved to v2")); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	w.broken["eu-1"], levels = true, Levels{Used: 2, Understood: 2}
	if err := j.Run(t.Context()); !errors.Is(err, ErrLevel) || !strings.Contains(err.Error(), "0 of 3 pods are ready") {
		t.Fatalf("got %v", err)
	}
	if content(t, url, "eu-1") != "v2" {
		t.Errorf("eu-1 has %s", content(t, url, "eu-1"))
	}

	// A retry changes nothing in eu-1, but must not leave it out.
	retry := job(t, url, "v2", w)
	if _, err := retry.Step(t.Context()); err != nil || content(t, url, "us-1") != "v1" {
		t.Errorf("%v, us-1 has %s", err, content(t, url, "us-1"))
	}
	w.broken["eu-1"] = false
	if err := retry.Run(t.Context()); err != nil {
		t.Error(err)
	}

	if err := job(t, url, "v3", &world{}).Run(t.Context()); err != nil || content(t, url, "ap-1") != "v3" {
		t.Errorf("%v, ap-1 has %s", err, content(t, url, "ap-1"))
	}
}

// Core nodes keep their data readable for the previous version from the first wave
// until the last one has soaked, even if other processes continue the rollout.
func TestRollbackIsPossibleUntilTheEnd(t *testing.T) {
	url := remote(t)
	began := func(version string, w *world) *Job {
		j := job(t, url, version, w)
		j.LevelPins = map[string][]byte{}
		for _, c := range []string{"eu-1", "us-1", "ap-1"} {
			j.Files[folder(c)+"/hold"], j.LevelPins[folder(c)+"/hold"] = []byte("\n"), []byte(version+" is under way\n")
		}
		return j
	}
	levelPin := func(cluster string) string { return show(t, url, folder(cluster)+"/hold") }
	j := began("v3", &world{beforeTag: map[string]bool{"us-1": true}})
	if err := j.Run(until(t, j, "us-1 is unknown")); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	if eu, us := levelPin("eu-1"), levelPin("us-1"); eu != "v3 is under way" || us != "no file" {
		t.Errorf("in wave 1 eu-1 has %q, us-1 %q", eu, us)
	}
	j = began("v3", &world{})
	j.Waves[2].Soak = time.Hour
	if err := j.Run(until(t, j, "wave 3 is healthy; soaking")); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	for _, c := range []string{"eu-1", "us-1", "ap-1"} {
		if got := levelPin(c); got != "v3 is under way" {
			t.Errorf("while the last wave soaks %s has %q", c, got)
		}
	}
	if err := began("v3", &world{}).Run(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []string{"eu-1", "us-1", "ap-1"} {
		if got := levelPin(c); got != "" {
			t.Errorf("at the end %s has %q", c, got)
		}
	}
	before := gittest.Subjects(t, url)
	if err := began("v3", &world{}).Run(t.Context()); err != nil || len(gittest.Subjects(t, url)) != len(before) {
		t.Errorf("the same again: %v, %q", err, gittest.Subjects(t, url))
	}
	if err := began("v2 with a fault", &world{broken: map[string]bool{"eu-1": true}}).Run(t.Context()); !errors.Is(err, ErrReverted) {
		t.Fatal(err)
	}
	if got := levelPin("eu-1"); got != "" {
		t.Errorf("after the rollback eu-1 has %q", got)
	}
}
