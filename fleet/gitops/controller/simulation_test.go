package controller

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/gitops/gate/gatetest"
	"github.com/barrage-im/barrage/fleet/gitops/quorum"
	"github.com/barrage-im/barrage/fleet/gitops/render"
	"github.com/barrage-im/barrage/fleet/gitops/rollout"
	"github.com/barrage-im/barrage/fleet/gitops/rollout/gittest"
	"github.com/barrage-im/barrage/fleet/gitops/spec"
)

// tickLength is the time between two steps of the controller.
const tickLength = 20 * time.Second

var firstLevels = rollout.Levels{Used: 4, Understood: 4}

// A simulation runs a Watcher on real fleet files and a repository in memory, inside a synctest bubble. It plays Flux,
// Kubernetes and the users, and checks every commit and every restart of a voter against what the clusters really run.
type simulation struct {
	*testing.T
	random   *rand.Rand
	remote   *gittest.Memory
	branch   string
	soak     time.Duration
	shards   []quorum.Shard
	shown    bool           // the controller knows the shards
	levels   rollout.Levels // zero: no core node responds
	clusters []*simulatedCluster
	calm     bool // nothing happens at random

	checksBlame      bool // no story harms a good change, or rolls it back by hand
	whileCommandRuns bool // time passes whenever the clusters are read, because nobody calls tick

	// faults says why an image does not work. With core@us-1 or edge@us-1, that part does not start in us-1. With
	// core@us-1-0, only one voter does not start. With gate@us-1, the edges refuse publishes there. See also healthFaults.
	faults  map[int]string
	merged  []draft          // the valid ones
	drafts  map[string]draft // by their text
	folders map[string]folder
	model   model

	upgrades bool // every second image of the controller renders other files
	release  int  // of the controller
	watcher  *Watcher
	waits    string // result of its last step
	err      error
}

// A simulatedCluster has one voter or three.
type simulatedCluster struct {
	name        string
	fetched     string
	core, edge  simulatedPart
	template    coreTemplate
	runs        service
	voters      []*simulatedVoter
	unreachable bool
	noSecret    bool // new edges wait for one
	users       gatetest.Edges

	hasOlderProblem bool      // status lists one, whatever runs
	backlogSince    time.Time // the cause of another one, which status lists only after backlogListedAfter
	lacksMachines   bool      // so the health check of its edges fails
}

type simulatedPart struct {
	rollout.Part
	starting int // ticks
	failing  int // ticks
}

// newSimulation returns a fleet with one voter in each of three regions. It runs after start.
func newSimulation(t *testing.T, seed uint64, branch string) *simulation {
	t.Helper()
	s := &simulation{
		T: t, random: rand.New(rand.NewPCG(seed, 0)), remote: gittest.NewMemory(time.Now), branch: branch, soak: time.Minute, calm: true,
		faults: map[int]string{}, drafts: map[string]draft{}, folders: map[string]folder{},
		shards: []quorum.Shard{{Voters: []string{"eu-1-0", "us-1-0", "ap-1-0"}}}, levels: firstLevels,
	}
	s.setClusters("eu-1", "us-1", "ap-1")
	return s
}

func (s *simulation) setClusters(names ...string) {
	s.clusters = nil
	for _, name := range names {
		s.clusters = append(s.clusters, &simulatedCluster{name: name, voters: []*simulatedVoter{{name: name + "-0"}}})
	}
}

// start commits the rendered files of a first fleet file, and starts the controller.
func (s *simulation) start(first draft) {
	text := s.fleetFile(first)
	f, err := spec.Parse(rollout.FleetFile, text)
	s.check(err)
	files, err := render.Render(f, s.components())
	s.check(err)
	files[rollout.FleetFile] = text

	head := s.push(files, slices.Compact([]string{"main", s.branch})...)
	for _, c := range s.clusters {
		c.fetched = head
		c.core.Name = "barrage-core"
		c.edge.Name = "barrage-edge"
		c.runs = first.in(c.name)
		s.replaceEdges(c)
		c.users.Advance(time.Minute)
	}

	s.merged = []draft{first}
	s.model = model{healthy: []try{{service: first.service}}, failed: map[try]bool{}, barred: map[int]int{}, undone: map[int]bool{}}
	s.remote.Pushed = s.checkCommit
	s.restart()
	s.Cleanup(func() { s.watcher.Reset() })
}

func (s *simulation) chance(oneIn int) bool { return s.random.IntN(oneIn) == 0 }

func oneOf[T any](s *simulation, list ...T) T { return list[s.random.IntN(len(list))] }

func (s *simulation) check(err error) {
	if err != nil {
		s.Helper()
		s.Fatal(err)
	}
}

func (s *simulation) head() string { return s.remote.Head(s.branch) }

func (s *simulation) push(files map[string][]byte, branches ...string) string {
	tree := s.remote.Clone.Draft(s.remote.Head("main"))
	for name, content := range files {
		tree.Write(name, content)
	}
	commit, err := tree.Commit(s.Context(), "merge")
	s.check(err)
	for _, branch := range branches {
		s.check(s.remote.Clone.Push(s.Context(), commit, branch))
	}
	return commit
}

func (s *simulation) merge(d draft) {
	s.Logf("merge %+v, with the fault %q", d, s.faults[d.image])
	if !d.invalid {
		s.merged = append(s.merged, d)
	}
	s.push(map[string][]byte{rollout.FleetFile: s.fleetFile(d)}, "main")
}

// newImage returns an image with a fault, or without one.
func (s *simulation) newImage(fault string) int {
	image := len(s.faults) + 1
	s.faults[image] = fault
	return image
}

func (s *simulation) openRepo() *rollout.Repo {
	repo, err := rollout.Open(s.Context(), s.remote.Clone, rollout.RepoOptions{Branch: s.branch, Source: "main"})
	s.check(err)
	return repo
}

// access has an empty kubeconfig, so that whatever the simulation does not replace finds no cluster.
func (s *simulation) access() Access { return Access{Kubeconfig: os.DevNull, standIn: s} }

func (s *simulation) restart() {
	if s.watcher != nil {
		s.watcher.Reset()
	}
	s.watcher = &Watcher{Options: Options{Access: s.access(), SkipImageCheck: true}, Repo: s.openRepo(), Logf: func(string, ...any) {}}
}

func (s *simulation) replaceCore(f *rollout.Fleet) {
	f.Voters = s.voters
	f.Pods = simulatedPods{s: s}
	f.Levels = func(context.Context) rollout.Levels { return s.levels }
}

// tick lets Flux and the controller act once. It reports whether the controller waits.
func (s *simulation) tick() bool {
	s.letTimePass()

	if s.branch != "main" {
		image := s.folder(s.clusters[0].fetched, s.clusters[0]).controller
		if s.faults[image] != "" {
			s.Fatalf("the controller runs image %d", image)
		}
		if s.upgrades && image%2 != s.release {
			s.release = image % 2
			s.restart()
		}
	}

	source := s.remote.Head("main")
	wanted := s.wanted()
	s.model.lostResponse = false
	s.model.lateMerge = false
	s.waits, s.err = s.watcher.Step(s.Context())

	expected := []error{nil, rollout.ErrReverted, rollout.ErrOutdated, rollout.ErrIncomplete, rollout.ErrLevel}
	isExpected := slices.ContainsFunc(expected, func(e error) bool { return errors.Is(s.err, e) })
	if !isExpected && !s.model.lostResponse && s.levels.Used > 0 && !strings.Contains(s.err.Error(), "tpyo") {
		s.Fatal(s.err)
	}

	// Whatever else is going on, one step brings the capacity that Git has asked for.
	patched := slices.ContainsFunc(s.merged, func(d draft) bool { return d.more != "" })
	if !wanted.invalid && !patched && !s.model.lostResponse && s.watcher.Repo.Paused() == "" && s.draftAt(source) == s.wanted() {
		s.checkCapacity(wanted)
	}
	return s.waits != ""
}

func (s *simulation) letTimePass() {
	time.Sleep(tickLength)
	for _, c := range s.clusters {
		s.reconcile(c)
	}
}

// reconcile plays Flux, which applies the edges only when core is ready, and polls now and then.
func (s *simulation) reconcile(c *simulatedCluster) {
	files := s.folder(c.fetched, c)
	c.template = files.core
	s.report(c, &c.core, s.updateVoters(c))

	if c.core.Ready {
		if files.edge != c.runs {
			c.runs = files.edge
			c.edge.starting = 2 + s.random.IntN(2)
			s.replaceEdges(c)
		}
		c.edge.starting = max(c.edge.starting-1, 0)
		s.report(c, &c.edge, c.edge.starting == 0 && s.faults[c.runs.image] != "edge@"+c.name && !c.noSecret && !c.lacksMachines)
		c.edge.NoSecret = c.noSecret
		if c.noSecret {
			c.edge.starting = 4
		}
	}

	c.users.Advance(tickLength)
	if s.chance(2) && s.mayFetch(c) {
		c.fetched = s.head()
	}
}

// replaceEdges starts edges with what the cluster runs, and lets its users reconnect.
func (s *simulation) replaceEdges(c *simulatedCluster) {
	const users = 100
	c.users.Users = users
	c.users.LockedOut = c.runs.lockout
	c.users.Accepted = 20
	c.users.Failed = 0
	c.users.CrashEvery = 0

	switch {
	case c.runs.lockout:
		c.users.Users = 0
		c.users.Accepted = 0
	case s.faults[c.runs.image] == "gate@"+c.name:
		c.users.Failed = 10
	case s.faults[c.runs.image] == "crash@"+c.name:
		c.users.CrashEvery = 12 * time.Second
	}
	c.users.Replace()
}

func (s *simulation) cluster(name string) *simulatedCluster {
	return s.clusters[slices.IndexFunc(s.clusters, func(c *simulatedCluster) bool { return c.name == name })]
}

func (s *simulation) readClusters(f *spec.Fleet) []ClusterStatus {
	if s.whileCommandRuns {
		s.letTimePass()
	}
	// Somebody else pushes while the clusters are read.
	source := s.remote.Head("main")
	s.maybeMerge(50)
	s.model.lateMerge = s.model.lateMerge || s.remote.Head("main") != source

	rows := described(f)
	for i, row := range rows {
		if c := s.cluster(row.Cluster); !c.unreachable {
			rows[i].Known = true
			rows[i].Parts = []rollout.Part{c.core.Part, c.edge.Part}
			rows[i].Fetched = fmt.Sprint(s.branch, "@sha1:", c.fetched)
			if s.isCutOff(c) {
				rows[i].Source = "no such Secret"
			}
		}
	}
	return rows
}

// report sets the status of a part that Flux has applied.
func (s *simulation) report(c *simulatedCluster, p *simulatedPart, ready bool) {
	if revision := fmt.Sprint(s.branch, "@sha1:", c.fetched); p.Attempted != revision {
		p.Attempted = revision
		p.failing = 0
	}

	p.Ready = ready
	p.failing++
	if ready {
		p.Applied = p.Attempted
		p.failing = 0
	}
	p.Failed = p.failing > 3+2*len(c.voters)
}

// runs reports whether a cluster works well with the files of a commit.
func (s *simulation) runs(c *simulatedCluster, commit string) bool {
	files := s.folder(commit, c)
	return !c.updating() && c.template == files.core && c.runs == files.edge && s.fault(c.runs, c.name) == ""
}

// rest lets the controller work until it has had nothing to do for a while.
func (s *simulation) rest() {
	s.Helper()
	for ticks, quiet := 0, 0; quiet < 15; ticks++ {
		quiet++
		if s.tick() || s.watcher.Repo.Unfinished() != nil {
			quiet = 0
		}
		if ticks > 500 {
			s.Fatal("stuck:", s.waits, s.err)
		}
	}
}
