package e2e

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/ops/proc"
)

// A faultClass says which process a fault hits. A round has at most one fault of a class, and they begin in this order.
// Only one core node and one edge are victims in a round, so a quorum and an edge always remain.
type faultClass int

const (
	onMembership  faultClass = iota // an operator's slip: first, because it needs a healthy cluster to copy
	onBystander                     // another core node, which must go on working
	onCoreNetwork                   // the victim's links: before onCore, so that a node that starts again is already isolated
	onCore                          // the victim's process or disk
	onEdge
	onCluster // a story or a grey fault, always alone
)

type beginFault func(t *testing.T, s *search, p *rig.Process) (heal func())

type fault struct {
	name  string
	class faultClass
	begin beginFault

	unhealthy bool // the process cannot serve, so it must stop saying that it is ready
	shows     bool // status or /readyz must show that something is wrong with the process
	ends      bool // the process may end; it is started again after the round
	spoils    bool // the data directory may have to be replaced, in this round or a later one

	sign string // with shows: a word that status must have; empty: any problem counts

	flags []string // that the core nodes have during the whole run

	fills  bool // the core nodes need small disks
	remote bool // the victim must be in remoteRegion

	judge      ageJudge // only grey faults have one
	breaksPath bool     // it is one of pathFaults

	// Only slips have these.
	mayTakeOver bool // its stranger may rightly replace a member that does not answer
	stopsVictim bool // the victim is down until the slip ends
	twoRegions  bool // it restarts two nodes at once, so it needs six
}

func (f fault) hitsVictim() bool { return f.class == onCore || f.class == onCoreNetwork }

// goesWith reports whether two faults may be in the same round.
func (f fault) goesWith(g fault) bool {
	return f.class != g.class && (!f.stopsVictim || !g.hitsVictim()) && (!g.stopsVictim || !f.hitsVictim())
}

// searchFaults are the faults that are drawn alone and in pairs. A change of this table changes the schedules of all seeds.
var searchFaults = []fault{
	{name: "loss", class: onBystander, begin: linksToAll(packetsLossy)},
	{name: "delay", class: onBystander, begin: linksToAll(packetsDelayed)},
	{name: "core-clock", class: onBystander, begin: shiftClock, shows: true, sign: "clock"},

	{name: "core-killed", class: onCore, begin: killProcess, shows: true, ends: true},
	{name: "core-paused", class: onCore, begin: pauseProcess, shows: true},
	{name: "disk-slow", class: onCore, begin: delaySyncs(3 * time.Second), shows: true, ends: true},
	{name: "disk-stalled", class: onCore, begin: delaySyncs(time.Minute), shows: true, unhealthy: true, ends: true},
	{name: "core-no-descriptors", class: onCore, begin: takeDescriptors, ends: true},
	{name: "byte-changed", class: onCore, begin: damageFile(1, func(b byte) byte { return b ^ 0x10 }), spoils: true},
	{name: "sector-zeroed", class: onCore, begin: damageFile(512, func(byte) byte { return 0 }), spoils: true},
	{name: "disk-lost", class: onCore, begin: loseDisk},
	{name: "empty-directory", class: onCore, begin: startWithEmptyDirectory, spoils: true},
	{name: "old-directory", class: onCore, begin: restoreOldDirectory, spoils: true},
	{name: "wrong-address", class: onCore, begin: advertiseWrongAddress, ends: true},
	{name: "removed-returns", class: onCore, begin: removeAndRestart, unhealthy: true, ends: true, spoils: true},

	{name: "core-partitioned", class: onCoreNetwork, begin: linksToAll(packetsDropped), shows: true, unhealthy: true},
	{name: "core-partitioned-from-cores", class: onCoreNetwork, begin: partitionFromCores, shows: true, unhealthy: true},
	{name: "core-deaf", class: onCoreNetwork, begin: hearNoCore, shows: true, unhealthy: true},
	{name: "core-mute", class: onCoreNetwork, begin: reachNoCore, shows: true, unhealthy: true},
	{name: "bridge", class: onCoreNetwork, begin: partitionFromOneCore, shows: true},
	{name: "core-partitioned-from-edges", class: onCoreNetwork, begin: partitionFromEdges},

	{name: "edge-killed", class: onEdge, begin: killProcess, shows: true, ends: true},
	{name: "edge-paused", class: onEdge, begin: pauseProcess, shows: true},
	{name: "edge-no-descriptors", class: onEdge, begin: takeDescriptors},
	{name: "edge-clock", class: onEdge, begin: shiftClock},
	{name: "edge-partitioned", class: onEdge, begin: partitionFromCores, shows: true, unhealthy: true},
	{name: "edge-deaf", class: onEdge, begin: hearNoCore, shows: true, unhealthy: true},
	{name: "edge-mute", class: onEdge, begin: reachNoCore, shows: true, unhealthy: true},
}

// A faultRound is one fault or a pair.
type faultRound struct {
	faults []fault
	lasts  time.Duration // 0 for a story, which takes the time that it needs
	leader bool          // the victim is the node that leads most shards, or else one of the others
	change string        // one of searchChanges, or none
	remote bool          // with six nodes: the victim is in remoteRegion, or else in homeRegion
}

func (r faultRound) String() string {
	if r.lasts == 0 {
		return fmt.Sprintf("%s (leader: %t)", r.faults[0].name, r.leader)
	}
	var names []string
	for _, f := range r.faults {
		names = append(names, f.name)
	}
	if r.change != "" {
		names = append(names, r.change)
	}
	return fmt.Sprintf("%s for %v (leader: %t)", strings.Join(names, " + "), r.lasts, r.leader)
}

func (r faultRound) isGrey() bool { return slices.ContainsFunc(r.faults, fault.isGrey) }

func (r faultRound) isPath() bool { return slices.ContainsFunc(r.faults, fault.isPath) }

// anyFault reports whether a fault of the rounds satisfies f.
func anyFault(rounds []faultRound, f func(fault) bool) bool {
	return slices.ContainsFunc(rounds, func(r faultRound) bool { return slices.ContainsFunc(r.faults, f) })
}

// longRound is long enough for a fault to break the rules that allow 10 s.
const longRound = faultLimit + 2*time.Second

// scheduleOf returns the rounds of a seed. A story of a node that is behind takes as long as a whole run.
func scheduleOf(source *rand.Rand) []faultRound {
	story := func(of ...fault) faultRound {
		return faultRound{faults: []fault{of[source.IntN(len(of))]}, leader: source.IntN(2) == 0}
	}
	switch n := source.IntN(16); {
	case n == 0:
		return []faultRound{story(needsCopy, needsCopy, farBehind)}
	case n <= 2:
		// The story comes first, because it relies on the victim while another node is away.
		return []faultRound{story(newestDamaged, newestLost), drawRounds(source)[0]}
	}
	return drawRounds(source)
}

// drawRounds returns two long rounds, or a long one and two short ones in any order.
func drawRounds(source *rand.Rand) []faultRound {
	short := func() time.Duration {
		return between(source, 500*time.Millisecond, 5*time.Second).Round(time.Millisecond)
	}
	rounds := []faultRound{{lasts: longRound}, {lasts: longRound}}
	if source.IntN(2) == 0 {
		rounds = []faultRound{{lasts: longRound}, {lasts: short()}, {lasts: short()}}
		source.Shuffle(len(rounds), func(i, j int) { rounds[i], rounds[j] = rounds[j], rounds[i] })
	}
	for i := range rounds {
		r := &rounds[i]
		r.leader = source.IntN(3) > 0
		for count := 1 + source.IntN(2); len(r.faults) < count; {
			f := searchFaults[source.IntN(len(searchFaults))]
			if len(r.faults) == 0 || r.faults[0].class != f.class {
				r.faults = append(r.faults, f)
			}
		}
		slices.SortFunc(r.faults, func(a, b fault) int { return int(a.class - b.class) })
	}
	return rounds
}

// namedSchedule returns a long round against the leader for each word, such as "bridge+edge-paused".
func namedSchedule(t *testing.T, text string) (rounds []faultRound) {
	t.Helper()
	all := slices.Concat(searchFaults, searchStories, sixNodeFaults, greyFaults, pathFaults, searchSlips)
	for word := range strings.FieldsSeq(text) {
		if i := slices.IndexFunc(all, func(f fault) bool { return f.name == word && f.class == onCluster }); i >= 0 {
			rounds = append(rounds, faultRound{faults: all[i : i+1], leader: true, remote: all[i].remote})
			continue
		}
		r := faultRound{lasts: longRound, leader: true}
		for name := range strings.SplitSeq(word, "+") {
			if slices.Contains(searchChanges, name) && r.change == "" {
				r.change = name
				continue
			}
			i := slices.IndexFunc(all, func(f fault) bool { return f.name == name && f.class != onCluster })
			if i < 0 || slices.ContainsFunc(r.faults, func(f fault) bool { return !f.goesWith(all[i]) }) {
				t.Fatalf("%s: want a story, a grey fault, one fault, or faults that go together; fleet/test/e2e/README.md lists them", word)
			}
			r.faults = append(r.faults, all[i])
		}
		slices.SortFunc(r.faults, func(a, b fault) int { return int(a.class - b.class) })
		rounds = append(rounds, r)
	}

	if len(rounds) > 1 && anyFault(rounds, fault.isGrey) {
		t.Fatalf("%s: a grey fault needs a cluster of its own; run it alone", text)
	}
	return rounds
}

func linksToAll(action string) beginFault {
	return func(t *testing.T, s *search, p *rig.Process) func() {
		return s.net.impose(t, s.net.bothWays(p, s.All(), action))
	}
}

func partitionFromCores(t *testing.T, s *search, p *rig.Process) func() {
	return s.net.impose(t, s.net.bothWays(p, s.Cores, packetsDropped))
}

func partitionFromEdges(t *testing.T, s *search, p *rig.Process) func() {
	return s.net.impose(t, s.net.bothWays(p, s.Edges, packetsDropped))
}

func partitionFromOneCore(t *testing.T, s *search, p *rig.Process) func() {
	peer := s.otherCore(p)
	s.markFaulty(peer) // the broken link belongs to both
	return s.net.impose(t, s.net.bothWays(p, []*rig.Process{peer}, packetsDropped))
}

func hearNoCore(t *testing.T, s *search, p *rig.Process) func() {
	return s.net.impose(t, s.net.oneWay(s.Cores, []*rig.Process{p}, packetsDropped))
}

func reachNoCore(t *testing.T, s *search, p *rig.Process) func() {
	return s.net.impose(t, s.net.oneWay([]*rig.Process{p}, s.Cores, packetsDropped))
}

func killProcess(_ *testing.T, _ *search, p *rig.Process) func() {
	p.Kill()
	return func() {}
}

func pauseProcess(_ *testing.T, _ *search, p *rig.Process) func() {
	p.Signal(syscall.SIGSTOP)
	return func() { p.Signal(syscall.SIGCONT) }
}

func shiftClock(t *testing.T, s *search, p *rig.Process) func() {
	ahead := []time.Duration{-24 * time.Hour, -time.Minute, time.Minute, 24 * time.Hour}[s.source.IntN(4)]
	t.Logf("the clock of %s is %v ahead", p.Name, ahead)
	succeed(t, setClock(p, ahead))
	return func() { succeed(t, setClock(p, 0)) }
}

func delaySyncs(by time.Duration) beginFault {
	return func(t *testing.T, _ *search, p *rig.Process) func() {
		cmd := exec.CommandContext(t.Context(), "strace", "-f", "-qq", "-o", os.DevNull, "-e", "trace=fsync,fdatasync",
			"-e", fmt.Sprint("inject=fsync,fdatasync:delay_enter=", by.Microseconds()), "-p", fmt.Sprint(p.PID()))
		cmd.Stderr, cmd.SysProcAttr = t.Output(), proc.Child(syscall.SIGKILL)
		succeed(t, cmd.Start())
		return func() { _, _ = cmd.Process.Kill(), cmd.Wait() } // the kernel lets the process go on
	}
}

// takeDescriptors lets a process keep its files and connections, and open no others.
func takeDescriptors(t *testing.T, s *search, p *rig.Process) func() {
	var own syscall.Rlimit // the process has inherited the hard limit, and uses all of it
	succeed(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &own))
	limit := func(n uint64) {
		// A process may change the limits of another one with the same user and group.
		args := inGroup(s.net.group(p), "prlimit", "--pid", fmt.Sprint(p.PID()), fmt.Sprintf("--nofile=%d:", n))
		out, err := exec.CommandContext(t.Context(), "setpriv", args...).CombinedOutput()

		// A core node that cannot open its files exits, and may do so just before the limit is lifted.
		if err != nil && !p.Wait(time.Second) {
			t.Fatalf("prlimit for %s: %v\n%s", p.Name, err, out)
		}
	}
	limit(3)
	return func() {
		if p.Running() {
			limit(own.Max)
		}
	}
}

// damageFile kills a node, changes an aligned block of one of its files, and starts it again.
func damageFile(size int, change func(byte) byte) beginFault {
	return func(t *testing.T, s *search, p *rig.Process) func() {
		p.Kill()
		var files []string
		succeed(t, filepath.WalkDir(s.data(p), func(path string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				files = append(files, path)
			}
			return err
		}))
		s.source.Shuffle(len(files), func(i, j int) { files[i], files[j] = files[j], files[i] })
		for _, path := range files {
			b, err := os.ReadFile(path)
			succeed(t, err)
			used := len(strings.TrimRight(string(b), "\x00")) // most of a log's file is reserved space
			if used == 0 {
				continue
			}
			at := s.source.IntN(used) / size * size
			for i := at; i < min(at+size, len(b)); i++ {
				b[i] = change(b[i])
			}
			succeed(t, os.WriteFile(path, b, 0o600))
			t.Logf("damaged %d bytes at %d of %d in %s", size, at, used, strings.TrimPrefix(path, s.Dir))
			break
		}
		s.start(t, p)
		return func() {}
	}
}

func loseDisk(t *testing.T, s *search, p *rig.Process) func() {
	s.replace(t, p)
	return func() {}
}

// startWithEmptyDirectory is a volume that was not mounted at first.
func startWithEmptyDirectory(t *testing.T, s *search, p *rig.Process) func() {
	p.Kill()
	succeed(t, os.Rename(s.data(p), s.data(p)+".unmounted"))
	s.start(t, p)
	return func() {
		p.Kill()
		succeed(t, os.RemoveAll(s.data(p)))
		succeed(t, os.Rename(s.data(p)+".unmounted", s.data(p)))
		s.start(t, p)
	}
}

// restoreOldDirectory is a volume that was restored from a backup.
func restoreOldDirectory(t *testing.T, s *search, p *rig.Process) func() {
	p.Kill()
	succeed(t, os.RemoveAll(s.data(p)))
	runTool(t, "", "cp", "-a", s.data(p)+".old", s.data(p))
	s.start(t, p)
	return func() {}
}

func advertiseWrongAddress(t *testing.T, s *search, p *rig.Process) func() {
	p.Kill()
	s.start(t, p, "--advertise", rig.FreeAddress(t))
	return p.Kill
}

func removeAndRestart(t *testing.T, s *search, p *rig.Process) func() {
	id := s.idOf(t, p)
	p.Kill()
	remove := s.CLI(t, slices.Index(s.Cores, s.otherCore(p)))
	s.until(t, "remove "+id, func() error { return commandError(remove.Try(t, "core", "remove", id)) })
	s.start(t, p)
	return func() { s.replace(t, p) }
}
