package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/quorum"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
)

// Each seed draws a fleet, and then merges, reverts, images, typos, dead voters, unreachable
// clusters, lost responses and restarts of the controller. The simulation checks every commit and
// every restart of a voter against what the clusters really run.
func TestRandomHistories(t *testing.T) {
	const seeds = 40
	ends := map[string]int{}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			s := newSimulation(t, seed)
			for range 200 {
				s.disturb()
				s.tick()
			}
			s.settle()
			s.merge(s.newImage("good") + " last")
			if s.settle(); !strings.HasPrefix(s.clusters[0].edge.runs, s.wanted()) {
				t.Errorf("%q runs, want %q", s.clusters[0].edge.runs, s.wanted())
			}
			for _, rec := range s.repo.records {
				ends[fmt.Sprintf("rolled back: %t, failed: %t", rec.Reverted != "", rec.Failed)]++
			}
		})
	}
	t.Log(ends)
}

// In a simulation, a fleet file is "IMAGE SETTINGS". Settings change only the edges. An image
// such as 7:core@us-1 has a fault: core or edge does not start there, or the gate is broken.
// With 7:core@us-1-0, only one voter does not start.
type simulation struct {
	*testing.T
	random   *rand.Rand
	now      time.Time
	remote   *gittest.Memory
	branch   string
	waves    []Wave
	shards   []quorum.Shard
	shown    bool // the controller knows the shards
	clusters []*simulatedCluster
	merged   []string
	failed   map[string]bool // fleet files
	images   int
	calm     bool

	// The controller. Some images render other files than the rest.
	image string
	repo  *Repo
	job   *Job
}

// A simulatedCluster has one voter or three.
type simulatedCluster struct {
	name        string
	wave        int
	fetched     string
	core, edge  simulatedPart
	voters      []*simulatedVoter
	unreachable bool
}

type simulatedPart struct {
	Part
	runs     string
	starting int // ticks
	failing  int // ticks
}

func newSimulation(t *testing.T, seed uint64) *simulation {
	t.Helper()
	s := &simulation{T: t, random: rand.New(rand.NewPCG(seed, 0)), now: start, image: "0:good", merged: []string{"0:good a"}, failed: map[string]bool{}}
	s.remote, s.branch, s.shown = gittest.NewMemory(func() time.Time { return s.now }), oneOf(s, "main", "rendered", "rendered"), s.chance(2)
	s.waves = []Wave{{Clusters: []string{"eu-1"}, Soak: time.Minute}, {Clusters: []string{"us-1"}}, {Clusters: []string{"ap-1"}, Soak: time.Minute}}
	s.shards = []quorum.Shard{{Voters: []string{"eu-1-0", "us-1-0", "ap-1-0"}}}
	if s.chance(2) {
		s.waves[1].Clusters, s.waves[2].Clusters = []string{"us-1", "us-2"}, []string{"ap-1", "ap-2"}
		s.shards = []quorum.Shard{{Voters: []string{"eu-1-0", "us-1-0", "us-2-0", "ap-1-0", "ap-2-0"}}, {ID: 1, Voters: []string{"eu-1-0", "us-1-0", "us-2-0"}}}
	}
	large := oneOf(s, "", "", "eu-1", "us-1")
	for i, w := range s.waves {
		for _, name := range w.Clusters {
			c := &simulatedCluster{name: name, wave: i, voters: []*simulatedVoter{{name: name + "-0", runs: s.image}}}
			if name == large {
				s.addVoters(c)
			}
			s.clusters = append(s.clusters, c)
		}
	}
	files := s.render(s.merged[0])
	files[FleetFile] = []byte(s.merged[0])
	head := s.push(files, slices.Compact([]string{"main", s.branch})...)
	for _, c := range s.clusters {
		c.fetched, c.core.Name, c.edge.Name = head, corePart, "barrage-edge"
		c.core.runs, c.edge.runs = s.file(head, c, "core"), s.file(head, c, "edge")
	}
	s.remote.Pushed = s.checkCommit
	s.restart()
	return s
}

func (s *simulation) chance(oneIn int) bool { return s.random.IntN(oneIn) == 0 }

func oneOf[T any](s *simulation, list ...T) T { return list[s.random.IntN(len(list))] }

func (s *simulation) check(err error) {
	if err != nil {
		s.Helper()
		s.Fatal(err)
	}
}

func partFile(cluster, part string) string { return folder(cluster) + "/" + part + "/objects.yaml" }

func (s *simulation) read(commit, name string) string {
	text, err := s.remote.Clone.File(commit, name)
	s.check(err)
	return string(text)
}

func (s *simulation) file(commit string, c *simulatedCluster, part string) string {
	return s.read(commit, partFile(c.name, part))
}

func (s *simulation) wanted() string { return s.read(s.remote.Head("main"), FleetFile) }

func (s *simulation) render(fleetFile string) map[string][]byte {
	image, _, _ := strings.Cut(fleetFile, " ")
	files := map[string][]byte{partFile("eu-1", controllerFolder): []byte(image)}
	for _, c := range s.clusters {
		files[partFile(c.name, "core")] = []byte(image)
		files[partFile(c.name, "edge")] = fmt.Appendf(nil, "%s, templates %d", fleetFile, s.image[0]%2)
	}
	return files
}

func (s *simulation) push(files map[string][]byte, branches ...string) string {
	draft := s.remote.Clone.Draft(s.remote.Head("main"))
	for name, content := range files {
		draft.Write(name, content)
	}
	commit, err := draft.Commit(s.Context(), "merge")
	s.check(err)
	for _, branch := range branches {
		s.check(s.remote.Clone.Push(s.Context(), commit, branch))
	}
	return commit
}

func (s *simulation) merge(fleetFile string) {
	s.Log("merge", fleetFile)
	if fleetFile != typo {
		s.merged = append(s.merged, fleetFile)
	}
	s.push(map[string][]byte{FleetFile: []byte(fleetFile)}, "main")
}

func (s *simulation) newImage(fault string) string {
	s.images++
	return fmt.Sprint(s.images, ":", fault)
}

func (s *simulation) maybeMerge() {
	if s.calm || !s.chance(50) {
		return
	}
	image, settings, _ := strings.Cut(s.merged[len(s.merged)-1], " ")
	cluster, voter := oneOf(s, s.clusters...).name, oneOf(s, s.allVoters()...).name
	bad := s.newImage(oneOf(s, "core@"+cluster, "core@"+voter, "core@"+voter, "edge@"+cluster, "gate@"+cluster)) + " " + settings
	good, reverted := s.newImage("good")+" "+settings, s.merged[max(len(s.merged)-2, 0)]
	s.images += s.random.IntN(2)
	s.merge(oneOf(s, good, good, bad, bad, reverted, image+" "+settings+"a", typo))
}

func (s *simulation) disturb() {
	s.maybeMerge()
	if s.chance(25) {
		s.restart()
	}
	// A rollout cannot know of a failure after its commit.
	applied := !slices.ContainsFunc(s.clusters, func(c *simulatedCluster) bool {
		return s.file(s.remote.Head(s.branch), c, "core") != c.core.runs || s.file(c.fetched, c, "core") != c.core.runs || c.updating()
	})
	flips := func(faulty bool) bool { return faulty && s.chance(15) || s.chance(250) }
	for _, c := range s.clusters {
		for _, v := range c.voters {
			if flips(v.dead) && applied {
				v.dead = !v.dead
				s.Log(v.name, "is dead:", v.dead)
			}
		}
		if flips(c.unreachable) {
			c.unreachable = !c.unreachable
		}
	}
}

func (s *simulation) restart() {
	var err error
	s.repo, err = Open(s.Context(), s.remote.Clone, RepoOptions{Branch: s.branch, Source: "main"})
	s.check(err)
	s.job = nil
}

// tick lets Flux and the controller act once. It reports whether the controller waits.
func (s *simulation) tick() bool {
	s.now = s.now.Add(20 * time.Second)
	for _, c := range s.clusters {
		s.reconcile(c)
	}
	if image := s.file(s.clusters[0].fetched, s.clusters[0], controllerFolder); image != s.image {
		if s.image = image; strings.Contains(image, "@") {
			s.Fatalf("the controller runs %s", image)
		}
		s.restart()
	}
	s.check(s.repo.Fetch(s.Context()))
	text, _ := s.repo.Next(sameText, s.now)
	if string(text) == typo {
		return false
	}
	if s.job == nil || string(s.job.Text) != string(text) {
		files := s.render(string(text))
		s.job = &Job{
			Fleet:     Fleet{Repo: s.repo, Timeout: 20 * time.Minute, Folders: folder, Observe: s.observe, Voters: s.voters, Pods: s, Logf: func(string, ...any) {}, Now: func() time.Time { return s.now }},
			Manifests: Manifests{Files: files}, Waves: s.waves, Version: string(files[partFile("eu-1", "edge")]), Title: string(text), Text: text, Same: sameText, Watching: true,
		}
	}
	waits, err := s.job.Step(s.Context())
	if err != nil && err.Error() != typo && !slices.ContainsFunc([]error{ErrReverted, ErrOutdated, ErrIncomplete, ErrStale}, func(e error) bool { return errors.Is(err, e) }) {
		s.Fatal(err)
	}
	return waits != ""
}

// reconcile plays Flux, which applies the edges only when core is ready, and polls now and then.
func (s *simulation) reconcile(c *simulatedCluster) {
	c.core.runs = s.file(c.fetched, c, "core")
	s.report(c, &c.core, s.updateVoters(c))
	if c.core.Ready {
		if want := s.file(c.fetched, c, "edge"); want != c.edge.runs {
			c.edge.runs, c.edge.starting = want, 2+s.random.IntN(2)
		}
		c.edge.starting = max(c.edge.starting-1, 0)
		s.report(c, &c.edge, c.edge.starting == 0 && !strings.Contains(c.edge.runs, "edge@"+c.name))
	}
	if s.chance(2) {
		c.fetched = s.remote.Head(s.branch)
	}
}

// report sets the status of a part that Flux has applied.
func (s *simulation) report(c *simulatedCluster, p *simulatedPart, ready bool) {
	if revision := s.branch + "@sha1:" + c.fetched; p.Attempted != revision {
		p.Attempted, p.failing = revision, 0
	}
	p.Ready, p.failing = ready, p.failing+1
	if ready {
		p.Applied, p.failing = p.Attempted, 0
	}
	p.Failed = p.failing > 3+2*len(c.voters)
}

func (s *simulation) observe(context.Context, []Moved) map[string]Observation {
	s.maybeMerge() //nolint:contextcheck // somebody else pushes while the clusters are read
	seen := map[string]Observation{}
	for _, c := range s.clusters {
		o := Observation{Known: true, Parts: []Part{c.core.Part, c.edge.Part}, Gate: Gate{Known: true}}
		if strings.Contains(c.edge.runs, "gate@"+c.name) {
			o.Gate.Broken = []string{"errors"}
		}
		if c.unreachable {
			o = Observation{}
		}
		seen[c.name] = o
	}
	return seen
}

func (s *simulation) runs(c *simulatedCluster, commit string) bool {
	return !c.updating() && c.core.runs == s.file(commit, c, "core") && c.edge.runs == s.file(commit, c, "edge") && !strings.Contains(c.edge.runs, "@"+c.name)
}

func (s *simulation) checkCommit(branch, before, after string) error {
	commit, err := s.remote.Clone.Read(after)
	t, _, errMessage := parseMessage(commit.Message)
	s.check(cmp.Or(err, errMessage))
	if commit.Message == "merge" {
		return nil
	}
	s.Log(strings.SplitN(commit.Message, "\n", 2)[0])
	promotes := t.Rollout != "" && !t.rollsBack()
	switch {
	case branch != s.branch:
		s.Fatal("the controller writes to", branch)
	case promotes && (t.Title != s.wanted() || s.failed[t.Title]):
		s.Fatalf("Git asks for %q; failed: %v", s.wanted(), s.failed)
	}
	s.failed[t.Title] = s.failed[t.Title] || t.Cause == causeFailed
	for _, c := range s.clusters {
		has := s.file(after, c, "edge") == t.Version
		switch {
		case promotes && (c.wave < t.Wave || t.End == endDone) && (!has || !s.runs(c, after)):
			s.Fatalf("%s does not run it well: %+v", c.name, c)
		case t.rollsBack() && has && s.file(before, c, "edge") != t.Version:
			s.Fatalf("%s gets it by its rollback", c.name)
		case t.End == endReverted && c.wave < len(s.repo.records[0].WaveTimes()) && !s.runs(c, s.repo.records[0].Base):
			s.Fatalf("%s does not run the old version: %+v", c.name, c)
		}
	}
	if !s.calm && s.chance(10) {
		return errors.New("the response was lost")
	}
	return nil
}

// settle repairs everything. The fleet must come to rest with one good version: the wanted one, unless that has failed.
func (s *simulation) settle() {
	s.calm = true
	for _, c := range s.clusters {
		c.unreachable, c.fetched = false, s.remote.Head(s.branch)
		s.reconcile(c)
		for _, v := range c.voters {
			v.dead = false
		}
	}
	if s.wanted() == typo {
		s.merge(s.merged[len(s.merged)-1])
	}
	for ticks, quiet := 0, 0; quiet < 15; ticks++ {
		if quiet++; s.tick() || s.repo.Unfinished() != nil {
			quiet = 0
		}
		if ticks > 500 {
			s.Fatal("stuck:", s.job.logged)
		}
	}
	for _, c := range s.clusters {
		if !s.runs(c, s.repo.Head()) {
			s.Fatalf("%s does not run the newest commit: %+v", c.name, c)
		}
		if want := s.clusters[0].edge.runs; c.edge.runs != want {
			s.Fatalf("%s runs %q, want %q like the first cluster", c.name, c.edge.runs, want)
		}
		if !s.failed[s.wanted()] && !strings.HasPrefix(c.edge.runs, s.wanted()+",") {
			s.Fatalf("%s runs %q, but Git asks for %q", c.name, c.edge.runs, s.wanted())
		}
	}
}
