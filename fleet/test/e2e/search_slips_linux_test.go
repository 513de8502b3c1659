package e2e

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
)

// searchSlips are an operator's mistakes. None of them may cost a healthy member its place. A change of this table
// changes the schedules of the seeds that have a slip.
var searchSlips = []fault{
	{name: "namesake", class: onMembership, begin: startNamesake, mayTakeOver: true},
	{name: "clone", class: onMembership, begin: startClone, mayTakeOver: true},
	{name: "rehearsal", class: onMembership, begin: rehearseRestore},
	{name: "rehearsal-while-down", class: onMembership, begin: rehearseWhileDown, stopsVictim: true},
	{name: "restore-in-place", class: onMembership, begin: restoreInPlace, stopsVictim: true},
	{name: "addresses-swapped", class: onMembership, begin: swapAddresses, twoRegions: true},
	{name: "address-reused", class: onMembership, begin: reuseAddress, twoRegions: true, stopsVictim: true},
}

// The seeds that have a slip.
const (
	firstSlipSeed = 10001
	lastSlipSeed  = 19999
)

func (f fault) isSlip() bool { return f.class == onMembership }

// slipSchedule returns the rounds of a seed with a slip: a long one with the slip, and a short one with other faults.
// The slips take turns. Each comes alone once, and then twice together with another fault.
func slipSchedule(source *rand.Rand, seed uint64) []faultRound {
	n := int(seed - firstSlipSeed)
	slip := searchSlips[n%len(searchSlips)]
	isAlone := n/len(searchSlips)%3 == 0

	long := faultRound{faults: []fault{slip}, lasts: longRound, leader: source.IntN(3) > 0}
	for !isAlone && len(long.faults) == 1 {
		if f := searchFaults[source.IntN(len(searchFaults))]; f.goesWith(slip) {
			long.faults = append(long.faults, f)
		}
	}
	short := drawRounds(source)[0]
	short.lasts = between(source, 500*time.Millisecond, 3*time.Second).Round(time.Millisecond)
	rounds := []faultRound{long, short}

	// While a shard moves between the regions, it could need both of the nodes whose addresses change. So a change of
	// placements comes only after such a slip. Its victim is in homeRegion, and so votes in control.
	if slip.twoRegions {
		rounds[1].change = searchChanges[source.IntN(len(searchChanges))]
		return rounds
	}

	source.Shuffle(len(rounds), func(i, j int) { rounds[i], rounds[j] = rounds[j], rounds[i] })
	addChanges(rounds, seed)
	return rounds
}

// beginSlip begins the round's slip. Both results are nil if it has none.
func (s *search) beginSlip(t *testing.T, r faultRound, victim, bystander *rig.Process) (target *rig.Process, heal func()) {
	t.Helper()
	if len(r.faults) == 0 || !r.faults[0].isSlip() {
		return nil, nil
	}
	slip := r.faults[0]

	// A stranger may rightly take the place of a member that does not answer. So it gets the name of one that does.
	target = victim
	if slip.mayTakeOver && (s.spoiled != nil || slices.ContainsFunc(r.faults, fault.hitsVictim)) {
		target = bystander
	}

	s.markFaulty(target)
	t.Logf("%s: %s of %s", time.Now().Format(time.StampMilli), slip.name, target.Name)
	return target, slip.begin(t, s, target)
}

// startNamesake is a test machine with a member's settings and certificate, and an empty directory.
func startNamesake(t *testing.T, s *search, p *rig.Process) func() {
	stranger := s.startStranger(t, p, t.TempDir(), s.spareAddress(p))
	return func() { s.stopRefused(t, stranger, p) }
}

// startClone is a machine that was made from a member's image.
func startClone(t *testing.T, s *search, p *rig.Process) func() {
	data := filepath.Join(t.TempDir(), "data")
	p.Signal(syscall.SIGSTOP)
	runTool(t, "", "cp", "-a", s.data(p), data)
	p.Signal(syscall.SIGCONT)

	stranger := s.startStranger(t, p, data, s.spareAddress(p))
	return func() { s.stopRefused(t, stranger, p) }
}

// stopRefused stops a stranger, which must still be waiting, and must say where the member is.
func (s *search) stopRefused(t *testing.T, stranger, member *rig.Process) {
	t.Helper()
	defer stranger.Kill()

	s.until(t, "BROKEN stranger", func() error {
		if !stranger.Running() {
			t.Fatalf("BROKEN stranger: %s ended (%v): %s", stranger.Name, stranger.State(), stranger.Tail(1))
		}
		err := readyNow(t.Context(), stranger)
		if err == nil {
			t.Fatalf("BROKEN stranger: %s is ready, although %s runs", stranger.Name, member.Name)
		}
		if !strings.Contains(err.Error(), s.address(member)) {
			return fmt.Errorf("%s does not say that %s answers at %s: %w", stranger.Name, member.Name, s.address(member), err)
		}
		return nil
	})
}

// rehearseRestore restores a backup under a member's name on the spare machine, and starts it with that member's settings.
func rehearseRestore(t *testing.T, s *search, p *rig.Process) func() {
	return s.startRehearsal(t, p, s.takeBackup(t, p))
}

// rehearseWhileDown is a rehearsal while the member is stopped for maintenance.
func rehearseWhileDown(t *testing.T, s *search, p *rig.Process) func() {
	backup := s.takeBackup(t, p)
	p.Kill()
	stopRehearsal := s.startRehearsal(t, p, backup)
	return func() {
		stopRehearsal()
		s.start(t, p)
	}
}

func (s *search) startRehearsal(t *testing.T, p *rig.Process, backup string) (stop func()) {
	t.Helper()
	data := filepath.Join(t.TempDir(), "data")
	address := s.spareAddress(p)
	runTool(t, "", s.Program, restoreArgs(p, backup, data, address)...)

	// A restored node contacts the nodes in --join only until it has elected itself. On a busy machine, the default heartbeat
	// would often let that happen first.
	stranger := s.startStranger(t, p, data, address, "--heartbeat", "4s")
	return func() {
		s.until(t, "BROKEN stranger: the rehearsal", func() error { return readyNow(t.Context(), stranger) })
		stranger.Kill()
	}
}

// restoreInPlace is a restore on a member's machine, where only a replacement of that member was needed. The command
// must refuse. The operator then starts a directory there that was restored while the others could not be reached.
func restoreInPlace(t *testing.T, s *search, p *rig.Process) func() {
	backup := s.takeBackup(t, p)
	p.Kill()
	s.until(t, "BROKEN service", func() error { return s.changeControl(t, s.otherCore(p)) }) // control has a leader again

	refusedData := filepath.Join(t.TempDir(), "data")
	out, err := s.CLI(t, 0).TryLocal(t, restoreArgs(p, backup, refusedData, s.address(p))...)
	t.Logf("barrage core restore: %s", out)
	if written, _ := os.ReadDir(refusedData); err == nil || len(written) > 0 {
		t.Errorf("BROKEN stranger: a restore at the address of %s has written %d files, although the cluster has a leader", p.Name, len(written))
	}

	data := filepath.Join(t.TempDir(), "data")
	runTool(t, "", "unshare", slices.Concat([]string{"--net", s.Program}, restoreArgs(p, backup, data, s.address(p)))...)
	stranger := s.startStranger(t, p, data, s.address(p))
	return func() {
		stranger.Kill()
		s.start(t, p)
	}
}

func (s *search) takeBackup(t *testing.T, p *rig.Process) (path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "all.backup")
	operator := s.CLI(t, slices.Index(s.Cores, p))
	s.until(t, "BROKEN service: barrage core backup", func() error { return commandError(operator.Try(t, "core", "backup", "--out", path)) })
	return path
}

func restoreArgs(p *rig.Process, backup, data, address string) []string {
	return []string{"core", "restore", "--from", backup, "--data", data, "--node", p.Name, "--advertise", address, "--yes"}
}

// swapAddresses restarts two nodes with each other's addresses, as after new DHCP leases. They keep them for the rest of
// the run.
func swapAddresses(t *testing.T, s *search, p *rig.Process) func() {
	other := s.counterpart(p)
	s.markFaulty(other)
	p.Kill()
	other.Kill()

	address := s.address(p)
	s.startAt(t, p, s.address(other))
	s.startAt(t, other, address)
	return func() {}
}

// reuseAddress gives the address of a node that is down to another one, which must rejoin while the first is still away.
// The first then returns with a new address.
func reuseAddress(t *testing.T, s *search, p *rig.Process) func() {
	other := s.counterpart(p)
	s.markFaulty(other)
	p.Kill()
	other.Kill()

	address := s.address(p)
	s.setAddress(p, rig.FreeAddress(t))
	s.startAt(t, other, address)
	return func() {
		s.until(t, "BROKEN recovery: "+other.Name+" at the former address of "+p.Name, func() error {
			if !other.Running() {
				return errors.New(other.Tail(1))
			}
			return readyNow(t.Context(), other)
		})
		s.start(t, p)
	}
}

// counterpart draws a node of the other region. No shard loses its quorum if both are away.
func (s *search) counterpart(p *rig.Process) *rig.Process {
	opposite := s.Cores[(slices.Index(s.Cores, p)+rig.CoreCount)%len(s.Cores)]
	return s.regionOf(opposite)[s.source.IntN(rig.CoreCount)]
}

func (s *search) address(p *rig.Process) string { return s.Addresses[slices.Index(s.Cores, p)] }

func (s *search) setAddress(p *rig.Process, address string) {
	s.Addresses[slices.Index(s.Cores, p)] = address
	p.Args = withFlag(p.Args, "--listen", address)
}

func (s *search) startAt(t *testing.T, p *rig.Process, address string) {
	t.Helper()
	s.setAddress(p, address)
	s.start(t, p)
}

// spareAddress returns the address that a node's settings give it on the spare machine.
func (s *search) spareAddress(p *rig.Process) string {
	return net.JoinHostPort(spareHost, rig.Port(s.address(p)))
}

// startStranger starts a process that is no member, with the name, the certificate and the settings of one.
func (s *search) startStranger(t *testing.T, member *rig.Process, data, address string, flags ...string) *rig.Process {
	t.Helper()
	group := s.net.group(member)
	if address != s.address(member) {
		group = spareGroup
		s.net.addSpareMachine(t)
	}

	ops := rig.FreeAddress(t)
	args := withFlag(member.Args, "--ops-listen", ops)
	args = withFlag(args, "--data", data)
	args = withFlag(args, "--listen", address)
	stranger := rig.NewProcess(t, "second-"+member.Name, "setpriv", ops, inGroup(group, slices.Concat([]string{member.Program}, args, flags)...)...)
	stranger.Start(t)
	return stranger
}

// withFlag returns a copy of args in which a flag has another value.
func withFlag(args []string, flag, value string) []string {
	args = slices.Clone(args)
	args[slices.Index(args, flag)+1] = value
	return args
}
