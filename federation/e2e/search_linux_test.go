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

	"github.com/barrage-im/barrage/protocol/ops/need"
	"github.com/barrage-im/barrage/protocol/peer/pki"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// TestSearchForFaults is "make test-faults" (docs/fault-search.md). It runs each seed in a process and a network
// namespace of its own, and skips the seeds that have passed before.
func TestSearchForFaults(t *testing.T) {
	if program := os.Getenv("BARRAGE_SEARCH_PROGRAM"); program != "" {
		builds.Store("", func() (string, error) { return program, nil })
		runSeed(t)
		return
	}
	results := os.Getenv("BARRAGE_RESULTS")
	if results == "" {
		t.Skip("runs in make test-faults")
	}
	need.Root(t, "to create network namespaces")
	for _, program := range []string{"ip", "nft", "iptables", "strace", "setpriv", "prlimit"} {
		need.Program(t, program)
	}
	needClocks(t)
	seeds, err := parseSeeds(os.Getenv("BARRAGE_SEEDS"))
	succeed(t, err)
	self, err := os.Executable()
	succeed(t, err)
	program := cmp.Or(os.Getenv("BARRAGE_PROGRAM"), filepath.Join(results, "barrage"))
	if os.Getenv("BARRAGE_PROGRAM") == "" { // a copy, because other tests may build another version meanwhile
		runTool(t, "", "install", "-D", barrage(t, ""), program)
	}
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
		t.Run(name, func(t *testing.T) {
			succeed(t, errors.Join(os.RemoveAll(base), os.RemoveAll(base+".failed"), os.MkdirAll(base, 0o700)))
			cmd := exec.CommandContext(t.Context(), self, "-test.run=^TestSearchForFaults$", "-test.v", "-test.timeout=10m")
			cmd.Env = append(os.Environ(), "BARRAGE_SEARCH_PROGRAM="+program, fmt.Sprint("BARRAGE_SEED=", n), "TMPDIR="+base)
			cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
			out, err := cmd.CombinedOutput()
			for line := range strings.Lines(string(out)) {
				if strings.Contains(line, "schedule:") || strings.Contains(line, "without service:") || strings.Contains(line, "BROKEN") {
					fmt.Fprint(t.Output(), strings.TrimLeft(line, " "))
				}
			}
			if err != nil {
				succeed(t, os.WriteFile(base+".failed", out, 0o600))
				t.Fatalf("%v; the output is in %s.failed, and the logs are in %[2]s", err, base)
			}
			succeed(t, errors.Join(os.WriteFile(base+".passed", out, 0o600), os.RemoveAll(base)))
		})
	}
}

// parseSeeds reads a list such as "1-200" or "3,17-19".
func parseSeeds(text string) (seeds []uint64, err error) {
	for part := range strings.SplitSeq(text, ",") {
		from, to, _ := strings.Cut(part, "-")
		first, err1 := strconv.ParseUint(from, 10, 32)
		last, err2 := strconv.ParseUint(cmp.Or(to, from), 10, 32)
		if err1 != nil || err2 != nil || last < first {
			return nil, fmt.Errorf("SEEDS is %q; want numbers and ranges, such as 3,17-19", text)
		}
		for n := first; n <= last; n++ {
			seeds = append(seeds, n)
		}
	}
	return seeds, nil
}

// A search is the run of one seed.
type search struct {
	*cluster
	net    *network
	load   *load
	source *rand.Rand
	stalls *stallWatch
	// spoiled is the node whose data may be damaged. That may be noticed much later, so it remains the victim:
	// otherwise two nodes could be out at once.
	spoiled *process
}

func runSeed(t *testing.T) {
	n := seed(t)
	s := &search{source: rand.New(rand.NewPCG(n, 2)), net: newNetwork(t), stalls: watchStalls(t)}
	rounds := namedSchedule(t, os.Getenv("BARRAGE_FAULTS"))
	if len(rounds) == 0 {
		rounds = scheduleOf(s.source)
	}
	t.Logf("schedule: %v", rounds)

	s.cluster = startCluster(t, clusterOptions{shards: 4, anyDay: true})
	s.net.cluster = s.cluster
	var err error
	s.operator, err = pki.Load(s.operatorDir, slog.New(slog.DiscardHandler)) // only the files are valid on any day
	succeed(t, err)
	// Start everything again, each process in its group. Meanwhile, make the backups that old-directory restores.
	for _, p := range s.all() {
		p.kill()
	}
	for _, p := range s.cores {
		runTool(t, "", "cp", "-a", s.data(p), s.data(p)+".old")
	}
	for _, p := range s.all() {
		s.start(t, p)
	}
	s.repair(t, nil)

	s.load = startLoad(t, s.cluster, loadOptions{rooms: 8, perRoom: 2, pause: 250 * time.Millisecond, seed: n})
	stopSteady := s.addSteadyClients(t)
	defer stopSteady()
	s.load.progress(t, 50)
	from := time.Now()
	for _, r := range rounds {
		s.play(t, r)
	}
	to := time.Now()
	stopSteady()
	events := s.load.complete(t)
	if !s.load.judge(t, events).OK() {
		t.Error("BROKEN history: see the checker's report")
	}
	s.judgeService(t, events, from, to)
	s.repair(t, nil) // reading the logs may have revealed damage
	if err := commandError(s.command(t, 0).try(t, "core", "compare")); err != nil {
		t.Errorf("BROKEN replicas: barrage core compare: %v", err)
	}
	for _, p := range s.all() {
		p.kill() // quicker than a drain
	}
}

func (s *search) play(t *testing.T, r faultRound) {
	victim := s.cores[s.leader(t)]
	if other := s.otherCore(victim); !r.leader {
		victim = other
	}
	victim = cmp.Or(s.spoiled, victim)
	targets := map[faultClass]*process{
		onBystander: s.otherCore(victim), onCore: victim, onCoreNetwork: victim, onEdge: s.edges[s.source.IntN(edgeCount)],
	}
	var heals, stops []func()
	var watches []*faultWatch
	var mayEnd []*process
	for _, f := range r.faults {
		p := targets[f.class]
		t.Logf("%s: %s of %s", time.Now().Format(time.StampMilli), f.name, p.name)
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
	for began := time.Now(); s.stalls.awake(began, time.Now()) < r.lasts; {
		time.Sleep(50 * time.Millisecond) // real processes, real time
	}
	for i, w := range watches {
		stops[i]()
		w.judge(t, r.lasts)
	}
	t.Logf("%s: healing", time.Now().Format(time.StampMilli))
	for _, heal := range slices.Backward(heals) {
		heal()
	}
	s.repair(t, mayEnd)
	s.load.progress(t, 50)
}

// exitDamaged is the exit code of a node that has found damage.
const exitDamaged = 3

// repair does what a supervisor and the runbooks do, until all processes are ready and all core nodes vote. Each
// process of mayEnd may have ended once.
func (s *search) repair(t *testing.T, mayEnd []*process) {
	t.Helper()
	s.until(t, "BROKEN recovery", func() error {
		var problems []error
		for _, p := range s.all() {
			if p.running() {
				if err := readyNow(t.Context(), p); err != nil {
					problems = append(problems, fmt.Errorf("%s: %w", p.name, err))
					if p == s.spoiled && strings.Contains(err.Error(), "was removed") {
						s.replace(t, p)
					}
				}
				continue
			}
			ended := fmt.Errorf("%s ended (%v): %s", p.name, p.cmd.ProcessState, p.tail(1))
			problems = append(problems, ended)
			t.Log(ended)
			switch damaged := p.cmd.ProcessState.ExitCode() == exitDamaged; {
			case damaged && p == s.spoiled:
				s.replace(t, p)
			case !damaged && slices.Contains(mayEnd, p):
				mayEnd = slices.DeleteFunc(mayEnd, func(q *process) bool { return q == p })
				s.start(t, p)
			case p == s.spoiled:
				t.Errorf("BROKEN exit code: want %d for unusable data: %v", exitDamaged, ended)
				s.replace(t, p)
			default:
				t.Fatalf("BROKEN exit: %v", ended)
			}
		}
		if len(problems) > 0 {
			return errors.Join(problems...)
		}
		return s.allVote(t.Context())
	})
}

func (s *search) allVote(ctx context.Context) error {
	st, err := s.statusAt(ctx, s.addresses[0])
	if err != nil {
		return err
	}
	if len(st.GetNodes()) != coreCount || len(st.GetUnreachable()) > 0 {
		return fmt.Errorf("%d nodes answer, and %v do not", len(st.GetNodes()), st.GetUnreachable())
	}
	for _, n := range st.GetNodes() {
		for _, shard := range n.GetShards() {
			if len(shard.GetVoters()) != coreCount || !slices.Contains(shard.GetVoters(), n.GetNode().GetId()) || shard.GetLeader() == "" || shard.GetProblem() != "" {
				return fmt.Errorf("%s: %v", n.GetNode().GetId(), shard)
			}
		}
	}
	return nil
}

func (*search) until(t *testing.T, what string, f func() error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), settle)
	defer cancel()
	eventually(t, ctx, what, f)
}

// start starts a process in its group, by which the network knows its connections.
func (s *search) start(t *testing.T, p *process, flags ...string) {
	t.Helper()
	bin, args := p.bin, p.args
	defer func() { p.bin, p.args = bin, args }()
	p.bin, p.args = "setpriv", s.inGroup(p, slices.Concat([]string{bin}, args, flags)...)
	p.start(t)
}

// inGroup returns the arguments with which setpriv runs a command in the group of a process.
func (s *search) inGroup(p *process, command ...string) []string {
	return append([]string{"--regid", fmt.Sprint(s.net.group(p)), "--clear-groups", "--pdeathsig", "keep"}, command...)
}

// replace follows docs/runbooks/replica-damaged.md.
func (s *search) replace(t *testing.T, p *process) {
	t.Helper()
	t.Logf("%s: %s starts with an empty directory", time.Now().Format(time.StampMilli), p.name)
	p.kill()
	succeed(t, os.RemoveAll(s.data(p)))
	s.start(t, p)
}

func (s *search) data(p *process) string { return filepath.Join(s.dir, p.name) }

func (s *search) otherCore(p *process) *process {
	return s.cores[(slices.Index(s.cores, p)+1+s.source.IntN(coreCount-1))%coreCount]
}

func (s *search) idOf(t *testing.T, p *process) (id string) {
	t.Helper()
	s.askUntil(t, "find the id of "+p.name, func(ctx context.Context, op rpc.OperatorClient) error {
		st, err := op.ClusterStatus(ctx, &rpc.StatusRequest{})
		for _, n := range st.GetState().GetNodes() {
			if !n.GetRemoved() && isNode(n.GetId(), p) {
				id = n.GetId()
				return nil
			}
		}
		return cmp.Or(err, errors.New("it is not a member"))
	})
	return id
}
