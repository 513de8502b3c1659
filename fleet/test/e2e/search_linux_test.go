package e2e

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/testkit/need"
)

// TestSearchForFaults is "make test-faults" (docs/internals/fault-search.md). It runs each seed in a process and a network
// namespace of its own, and skips the seeds that have passed before.
func TestSearchForFaults(t *testing.T) {
	need.Tier(t, need.Faults)
	if program := os.Getenv("BARRAGE_SEARCH_PROGRAM"); program != "" {
		rig.UseBinary(program)
		runSeed(t)
		return
	}
	results := os.Getenv("BARRAGE_RESULTS")
	if results == "" {
		t.Skip("runs in make test-faults")
	}
	needSearch(t)
	seeds, err := rig.ParseSeeds(os.Getenv("BARRAGE_SEEDS"))
	succeed(t, err)
	program := cmp.Or(os.Getenv("BARRAGE_PROGRAM"), filepath.Join(results, "barrage"))
	if os.Getenv("BARRAGE_PROGRAM") == "" { // a copy, because other tests may build another version meanwhile
		runTool(t, "", "install", "-D", rig.Binary(t), program)
	}
	atOnce, err := strconv.Atoi(cmp.Or(os.Getenv("BARRAGE_PARALLEL"), "1"))
	if err != nil || atOnce < 1 {
		t.Fatalf("PARALLEL is %q; want the number of seeds that run at a time, such as 4", os.Getenv("BARRAGE_PARALLEL"))
	}
	var running errgroup.Group // unlike t.Parallel, it keeps the order
	running.SetLimit(atOnce)
	for _, n := range seeds {
		name := fmt.Sprint("seed-", n)
		if faults := strings.Fields(os.Getenv("BARRAGE_FAULTS")); len(faults) > 0 {
			name += "-" + strings.Join(faults, "_") // no comma, because lists of keys contain this path
		}
		base := filepath.Join(results, name)
		if _, err := os.Stat(base + ".passed"); err == nil {
			t.Logf("%s has passed before", name)
			continue
		}
		running.Go(func() error {
			t.Run(name, func(t *testing.T) { runApart(t, program, n, base) })
			return nil
		})
	}
	succeed(t, running.Wait())
}

func needSearch(t *testing.T) {
	t.Helper()
	need.Root(t, "to create network namespaces and mount small disks")
	for _, program := range []string{"ip", "nft", "iptables", "strace", "setpriv", "prlimit", "unshare"} {
		need.Program(t, program)
	}
	needClocks(t)
}

// execSeed runs a seed in a new process, with its own network and mounts. Its files are in the directory base.
func execSeed(t *testing.T, program string, seed uint64, base string) ([]byte, *os.ProcessState, error) {
	self, err := os.Executable()
	succeed(t, errors.Join(err, os.RemoveAll(base), os.RemoveAll(base+".failed"), os.MkdirAll(base, 0o700)))
	cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestSearchForFaults$", "-test.v", "-test.timeout=10m")
	cmd.Env = append(os.Environ(), "BARRAGE_SEARCH_PROGRAM="+program, fmt.Sprint("BARRAGE_SEED=", seed), "TMPDIR="+base, need.TiersVariable+"=all")
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	out, err := cmd.CombinedOutput()
	if err == nil && !strings.Contains(string(out), "--- PASS: TestSearchForFaults") {
		err = errors.New("the seed was skipped")
	}
	return out, cmd.ProcessState, err
}

// runApart runs a seed that must pass. The names of its results begin with base.
func runApart(t *testing.T, program string, seed uint64, base string) {
	out, used, err := execSeed(t, program, seed, base)
	var summary strings.Builder // in one piece, because other seeds write too
	for line := range strings.Lines(string(out)) {
		if strings.Contains(line, "schedule:") || strings.Contains(line, "without service:") || strings.Contains(line, "served again") || strings.Contains(line, "BROKEN") {
			summary.WriteString(strings.TrimLeft(line, " "))
		}
	}
	if used != nil {
		fmt.Fprintf(&summary, "CPU time: %.1f s\n", (used.UserTime() + used.SystemTime()).Seconds())
	}
	fmt.Fprint(t.Output(), summary.String())
	if err != nil {
		succeed(t, os.WriteFile(base+".failed", out, 0o600))
		if !strings.Contains(summary.String(), "BROKEN") {
			t.Logf("no rule is named, so here is all of the output:\n%s", out)
		}
		t.Fatalf("%v; the output is in %s.failed, and the logs are in %[2]s", err, base)
	}
	succeed(t, errors.Join(os.WriteFile(base+".passed", out, 0o600), os.RemoveAll(base)))
}

// A search is the run of one seed.
type search struct {
	*rig.Cluster
	net       *network
	load      *rig.Load
	residents *residentLoad // only with a path fault
	source    *rand.Rand
	stalls    *stallWatch
	// spoiled is the node whose data may be damaged. That may be noticed much later, so it remains the victim:
	// otherwise two nodes could be out at once.
	spoiled *rig.Process
	outages [][2]time.Time    // when there was no healthy quorum
	state   *rpc.ControlState // from the beginning; it says which shard has a room

	changes   *rand.Rand // chooses the rooms of searchChanges
	placement string     // the newest one that was added

	sixNodes bool // three in homeRegion, then three in remoteRegion

	faulty     []string // names of the processes that have had a fault
	records    []roundRecord
	firstEdges []*rpc.Edge // the incarnations that startCluster has killed
}

const searchShards = 4

func runSeed(t *testing.T) {
	n := seed(t)
	s := &search{source: faultSource(n), net: newNetwork(t), stalls: watchStalls(t), changes: rand.New(rand.NewPCG(n, 4))}
	rounds := namedSchedule(t, os.Getenv("BARRAGE_FAULTS"))
	s.sixNodes = anyFault(rounds, needsSixNodes)
	if len(rounds) == 0 {
		rounds, s.sixNodes = seedSchedule(s.source, n)
	}
	t.Logf("schedule: %v (six nodes: %t)", rounds, s.sixNodes)

	s.startCluster(t, rounds, n)
	load := rig.LoadOptions{Rooms: 8, PerRoom: 2, Interval: 250 * time.Millisecond, Seed: n}
	if s.sixNodes {
		load.Rooms, load.Interval = 12, 400*time.Millisecond // three rooms match remoteRooms
		s.slowCopies(t)
	}
	served := s.Cluster
	serviceLimit := faultLimit
	if rounds[0].isPath() {
		load.Interval = 500 * time.Millisecond // the residents add their own messages
		served = s.withoutEdgeOf(s.pathVictim(rounds[0]))
		serviceLimit = greyRecovery
	}
	s.load = rig.StartLoad(t, served, load)
	if rounds[0].isPath() {
		s.residents = s.addResidents(t, s.pathVictim(rounds[0]), n)
	}
	s.addViewers(t)
	stopSteady := s.addSteadyClients(t)
	defer stopSteady()
	for _, m := range s.load.Members {
		s.load.History.Add(history.Event{Kind: history.Enter, Client: m.Name, User: m.Name, Room: m.Room})
	}
	visitors := newVisitors(t, s.load)
	rest := visitors.roam(t.Context(), n)
	defer rest()
	s.progress(t, 50)
	s.pass(viewerWarmUp)
	from := time.Now()
	for _, r := range rounds {
		s.play(t, r)
	}
	s.until(t, "BROKEN growth", func() error { return s.CheckLayout(t.Context()) })
	to := time.Now()
	if anyFault(rounds, fault.isGrey) {
		s.net.healAll(t) // the final checks make many requests, and need no distance
	}
	rest()
	stopSteady()
	events := s.load.Complete(t)
	checkHistory(t, s.load, events)
	s.checkService(t, events, from, to, serviceLimit)
	s.checkExperience(t, events)
	s.repair(t, nil) // reading the logs may have revealed damage
	s.until(t, "BROKEN recovery", func() error { return s.allVote(t.Context()) })
	s.checkMembers(t, visitors)
	if err := commandError(s.CLI(t, 0).Try(t, "core", "compare")); err != nil {
		t.Errorf("BROKEN replicas: barrage core compare: %v", err)
	}
}

func faultSource(seed uint64) *rand.Rand { return rand.New(rand.NewPCG(seed, 2)) }

// seedSchedule returns the rounds of a seed, and whether they run on six nodes.
func seedSchedule(source *rand.Rand, seed uint64) (rounds []faultRound, sixNodes bool) {
	switch {
	case firstSlipSeed <= seed && seed <= lastSlipSeed:
		rounds = slipSchedule(source, seed)
		return rounds, anyFault(rounds, needsSixNodes)
	case firstPathSeed <= seed && seed <= lastPathSeed:
		return pathSchedule(seed), false
	case hasSixNodes(seed):
		return sixNodeSchedule(source, seed/3), true
	case greySchedule(seed) != nil:
		return greySchedule(seed), false
	}

	rounds = scheduleOf(source)
	addChanges(rounds, seed)
	return rounds, false
}

// startCluster starts the cluster that the rounds need.
func (s *search) startCluster(t *testing.T, rounds []faultRound, seed uint64) {
	// A short lease ends during a long round, and the default one does not.
	lease := []string{"5s", "15s"}[s.source.IntN(2)]
	t.Logf("the edges' lease is %s", lease)
	// checkMembers reads the members of all rooms again and again, faster than a user may.
	edge := []string{"--lease", lease, "--limits-read-rate", "1000", "--limits-read-burst", "1000"}
	o := rig.ClusterOptions{Shards: searchShards, AnyWallClock: true, EdgeFlags: edge}
	if anyFault(rounds, func(f fault) bool { return f.fills }) {
		o.DataDirs = mountSmallDisks(t, 2*rig.CoreCount)
	}
	grey := anyFault(rounds, fault.isGrey)
	if grey {
		o.Regions = greyRegions
		o.Shards = greyShards(seed)
		o.CoreFlags = []string{"--home", homeRegion}
	}
	if s.sixNodes {
		s.Cluster = startSixNodes(t, o)
	} else {
		s.Cluster = rig.StartCluster(t, o)
	}
	s.net.cluster = s.Cluster
	paths := anyFault(rounds, fault.isPath)
	if paths {
		s.AddEdge(t, append(edge, "--region", homeRegion)...)
		s.net.markProtocols(t)
	}
	var err error
	s.Operator, err = pki.Load(s.OperatorDir, slog.New(slog.DiscardHandler)) // only the files are valid on any day
	succeed(t, err)
	first, err := s.statusAt(t.Context(), s.Addresses[0])
	succeed(t, err)
	s.firstEdges = first.GetState().GetEdges()

	// Start everything again, each process in its group. Meanwhile, make the backups that old-directory restores.
	for _, p := range s.All() {
		p.Kill()
	}
	for _, p := range s.Cores {
		runTool(t, "", "cp", "-a", s.data(p), s.data(p)+".old")
		p.Args = append(p.Args, "--storage-snapshot-entries", "64")
		for _, r := range rounds {
			for _, f := range r.faults {
				p.Args = append(p.Args, f.flags...)
			}
		}
	}
	if grey {
		s.separateRegions(t)
	}
	for _, p := range s.Cores {
		s.start(t, p)
	}
	if grey {
		rig.WaitReady(t, s.Cores...) // so that each edge attaches to the node of its own region
	}
	for _, p := range s.Edges {
		s.start(t, p)
	}
	s.repair(t, nil)
	if s.sixNodes {
		s.placeRemoteRooms(t)
	}
	if grey {
		s.awaitLeadersAtHome(t) // before the load, because a transfer would raise the normal age of messages
	}
	if paths {
		s.moveControlHome(t)
	}
	st, err := s.statusAt(t.Context(), s.Addresses[0])
	succeed(t, err)
	s.state = st.GetState()
}

func (s *search) play(t *testing.T, r faultRound) {
	if r.isGrey() {
		s.pass(greyBaseline - viewerWarmUp)
	}

	victim := s.leaderFor(t, r)
	if other := s.otherCore(victim); !r.leader {
		victim = other
	}
	if r.isPath() {
		victim = s.pathVictim(r)
	}
	victim = cmp.Or(s.spoiled, victim)
	targets := map[faultClass]*rig.Process{
		onBystander: s.otherCore(victim), onCore: victim, onCoreNetwork: victim, onCluster: victim,
		onEdge: s.Edges[s.source.IntN(rig.EdgeCount)],
	}
	if r.change != "" {
		s.change(t, r.change)
	}

	healthy := s.newRoster(t, r, victim)
	slipTarget, healSlip := s.beginSlip(t, r, victim, targets[onBystander])
	stopRecording := s.recordRound(t, r, victim, targets[onBystander], healthy)
	var heals, stops []func()
	var watches []*faultWatch
	var mayEnd []*rig.Process
	for _, f := range r.faults {
		if f.isSlip() {
			continue
		}
		p := targets[f.class]
		s.markFaulty(p)
		if f.class == onCluster && !f.isGrey() {
			s.markFaulty(s.regionOf(p)...) // a story also stops the victim's peers
		}

		t.Logf("%s: %s of %s", time.Now().Format(time.StampMilli), f.name, p.Name)
		heals = append(heals, f.begin(t, s, p))
		w, stop := s.watch(t.Context(), f, p)
		watches, stops = append(watches, w), append(stops, stop)
		if f.ends {
			mayEnd = append(mayEnd, p)
		}
		if f.spoils {
			s.spoiled = p
		}
	}
	s.pass(r.lasts)
	stopRecording()
	for i, w := range watches {
		stops[i]()
		w.evaluate(t, r.lasts)
	}
	healthy.check(t)

	t.Logf("%s: healing", time.Now().Format(time.StampMilli))
	for _, heal := range slices.Backward(heals) {
		heal()
	}

	// The slip outlasts the other faults, so that the status has a reason to promise something.
	survivalChecked := false
	if slipTarget != nil {
		survivalChecked = s.checkSurvivalDuringSlip(t, slipTarget, targets[onBystander])
		healthy.checkAt(t, s, targets[onBystander])
		healSlip()
	}
	s.repair(t, mayEnd)
	if s.sixNodes {
		s.awaitAllRooms(t)
	}
	s.progress(t, 50)

	// A spoiled node may end at any time, and the status would then rightly promise nothing.
	if slipTarget != nil && !survivalChecked && s.spoiled == nil {
		s.checkSurvivalAfterSlip(t, slipTarget)
		s.repair(t, nil)
	}
	healthy.check(t)
}

// pass lets a time go by, in which the test runs.
func (s *search) pass(d time.Duration) {
	for began := time.Now(); s.stalls.awake(began, time.Now()) < d; {
		time.Sleep(50 * time.Millisecond) // real processes, real time
	}
}

// progress waits until n more messages were acknowledged.
func (s *search) progress(t *testing.T, n int64) {
	t.Helper()
	from := s.load.Acked.Load()
	s.until(t, "BROKEN service", func() error {
		if got := s.load.Acked.Load() - from; got < n {
			return fmt.Errorf("only %d messages were acknowledged in %v", got, rig.Timeout)
		}
		return nil
	})
}

// exitDamaged is the exit code of a node that has found damage.
const exitDamaged = 3

// repair does what a supervisor and the runbooks do, until all processes are ready. With three core nodes, it also
// waits until they vote. Each process of mayEnd may have ended once.
func (s *search) repair(t *testing.T, mayEnd []*rig.Process) {
	t.Helper()
	s.until(t, "BROKEN recovery", func() error {
		var problems []error
		for _, p := range s.All() {
			if p.Running() {
				if err := readyNow(t.Context(), p); err != nil {
					problems = append(problems, fmt.Errorf("%s: %w", p.Name, err))
					if p == s.spoiled && strings.Contains(err.Error(), "was removed") {
						s.replace(t, p)
					}
				}
				continue
			}
			ended := fmt.Errorf("%s ended (%v): %s", p.Name, p.State(), p.Tail(1))
			problems = append(problems, ended)
			t.Log(ended)
			switch damaged := p.State().ExitCode() == exitDamaged; {
			case damaged && p == s.spoiled:
				s.replace(t, p)
			case !damaged && slices.Contains(mayEnd, p):
				mayEnd = slices.DeleteFunc(mayEnd, func(q *rig.Process) bool { return q == p })
				s.start(t, p)
			case p == s.spoiled:
				t.Errorf("BROKEN exit code: want %d for unusable data: %v", exitDamaged, ended)
				s.replace(t, p)
			default:
				t.Fatalf("BROKEN exit: %v", ended)
			}
		}
		if len(problems) > 0 || s.sixNodes {
			return errors.Join(problems...)
		}
		return s.allVote(t.Context())
	})
}

func (s *search) allVote(ctx context.Context) error {
	st, err := s.statusAt(ctx, s.Addresses[0])
	if err != nil {
		return err
	}
	if len(st.GetNodes()) != len(s.Cores) || len(st.GetUnreachable()) > 0 {
		return fmt.Errorf("%d nodes answer, and %v do not", len(st.GetNodes()), st.GetUnreachable())
	}
	for _, n := range st.GetNodes() {
		for _, shard := range n.GetShards() {
			votes := len(shard.GetVoters()) == rig.CoreCount && slices.Contains(shard.GetVoters(), n.GetNode().GetId())
			if s.sixNodes && shard.GetShard() == 0 { // only some nodes vote in control
				votes = len(shard.GetVoters()) >= rig.CoreCount
			}
			if !votes || shard.GetLeader() == "" || shard.GetProblem() != "" {
				return fmt.Errorf("%s: %v", n.GetNode().GetId(), shard)
			}
		}
	}
	return nil
}

func (*search) until(t *testing.T, what string, f func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), rig.Timeout)
	defer cancel()
	rig.Eventually(t, ctx, what, f)
}

// start starts a process in its group, by which the network knows its connections.
func (s *search) start(t *testing.T, p *rig.Process, flags ...string) {
	t.Helper()
	bin, args := p.Program, p.Args
	defer func() { p.Program, p.Args = bin, args }()
	p.Program, p.Args = "setpriv", inGroup(s.net.group(p), slices.Concat([]string{bin}, args, flags)...)
	p.Start(t)
}

// inGroup returns the arguments with which setpriv runs a command in a group.
func inGroup(group int, command ...string) []string {
	return append([]string{"--regid", fmt.Sprint(group), "--clear-groups", "--pdeathsig", "keep"}, command...)
}

// replace follows docs/runbooks/replica-damaged.md.
func (s *search) replace(t *testing.T, p *rig.Process) {
	t.Helper()
	t.Logf("%s: %s starts with an empty directory", time.Now().Format(time.StampMilli), p.Name)
	p.Kill()
	succeed(t, os.RemoveAll(s.data(p)))
	s.start(t, p)
}

func (s *search) data(p *rig.Process) string { return p.Args[slices.Index(p.Args, "--data")+1] }

// regionOf returns the three core nodes of a node's region.
func (s *search) regionOf(p *rig.Process) []*rig.Process {
	first := slices.Index(s.Cores, p) / rig.CoreCount * rig.CoreCount
	return s.Cores[first : first+rig.CoreCount]
}

// otherCore draws another node of the same region.
func (s *search) otherCore(p *rig.Process) *rig.Process {
	region := s.regionOf(p)
	return region[(slices.Index(region, p)+1+s.source.IntN(rig.CoreCount-1))%rig.CoreCount]
}

func (s *search) idOf(t *testing.T, p *rig.Process) (id string) {
	t.Helper()
	s.MustCall(t, "find the id of "+p.Name, func(ctx context.Context, op rpc.OperatorClient) error {
		st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		for _, n := range st.GetState().GetNodes() {
			if !n.GetRemoved() && rig.IsNode(n.GetId(), p) {
				id = n.GetId()
				return nil
			}
		}
		return cmp.Or(err, errors.New("it is not a member"))
	})
	return id
}
