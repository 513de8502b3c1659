package e2e

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/barrage-im/barrage/fleet/test/rig"
	"github.com/barrage-im/barrage/protocol/history"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A roster has the members that must keep their places during a round. One goroutine uses it at a time.
type roster struct {
	ids  map[*rig.Process]string
	lost map[*rig.Process]string // what has happened to a member first
}

// newRoster lists the core nodes whose processes and data no fault of the round touches.
func (s *search) newRoster(t *testing.T, r faultRound, victim *rig.Process) *roster {
	t.Helper()
	exempt := []*rig.Process{s.spoiled}
	for _, f := range r.faults {
		switch {
		case f.class == onCore || f.stopsVictim:
			exempt = append(exempt, victim)
		case f.class == onCluster && !f.isGrey():
			exempt = append(exempt, s.regionOf(victim)...) // a story also stops the victim's peers
		}
	}

	healthy := &roster{ids: map[*rig.Process]string{}, lost: map[*rig.Process]string{}}
	for i, p := range s.Cores {
		if slices.Contains(exempt, p) {
			continue
		}
		s.until(t, "BROKEN displaced: find the id of "+p.Name, func() error {
			return s.CallNode(t.Context(), i, func(ctx context.Context, op rpc.OperatorClient) error {
				status, err := op.GetNode(ctx, &rpc.StatusRequest{})
				healthy.ids[p] = status.GetNode().GetId()
				return err
			})
		})
	}
	return healthy
}

// observe notes the members that a state has removed, or whose name it has given to a stranger.
func (r *roster) observe(state *rpc.ControlState) {
	for p, id := range r.ids {
		for _, record := range state.GetNodes() {
			switch {
			case !rig.IsNode(record.GetId(), p) || r.lost[p] != "":
			case strings.HasPrefix(record.GetAddress(), spareHost+":"):
				r.lost[p] = fmt.Sprintf("was replaced by the stranger %s at %s", record.GetId(), record.GetAddress())
			case record.GetId() == id && record.GetRemoved():
				r.lost[p] = "was removed"
			}
		}
	}
}

// check ends the run if a member was lost, because the later rules would only report the consequences.
func (r *roster) check(t *testing.T) {
	t.Helper()
	for p := range r.ids {
		if !p.Running() {
			r.lost[p] = fmt.Sprintf("ended (%v): %s", p.State(), p.Tail(1))
		}
	}

	for p, how := range r.lost {
		t.Errorf("BROKEN displaced: the healthy member %s %s", p.Name, how)
	}
	if len(r.lost) > 0 {
		t.FailNow()
	}
}

// checkAt is check with the newest state of a node. Without that state, it still finds the members that have ended.
func (r *roster) checkAt(t *testing.T, s *search, observer *rig.Process) {
	t.Helper()
	if status, err := s.statusAt(t.Context(), s.address(observer)); err == nil {
		r.observe(status.GetState())
	}
	r.check(t)
}

// survivesLine matches these lines of "barrage status":
//
//	survives   the loss of any one core node, but not of a region
//	survives   the loss of any 2 core nodes, or of any one region
var survivesLine = regexp.MustCompile(`(?m)^survives\s+the loss of any (one|\d+) core node`)

// statedSurvival returns how many core nodes the cluster can lose, according to the status at a node.
func (s *search) statedSurvival(t *testing.T, observer *rig.Process) (nodes int, status string) {
	status, _ = s.CLI(t, slices.Index(s.Cores, observer)).Try(t, "status") // a failure promises nothing
	match := survivesLine.FindStringSubmatch(status)
	if match == nil {
		return 0, status
	}
	if match[1] == "one" {
		return 1, status
	}
	nodes, err := strconv.Atoi(match[1])
	succeed(t, err)
	return nodes, status
}

// checkSurvivalDuringSlip tests the status while a slip is in effect. It reports whether the status has promised anything.
func (s *search) checkSurvivalDuringSlip(t *testing.T, target, observer *rig.Process) bool {
	t.Helper()
	nodes, status := s.statedSurvival(t, observer)
	if nodes == 0 {
		t.Logf("during the slip, the status does not promise that a loss is survived:\n%s", status)
		return false
	}
	s.survive(t, nodes, target)
	return true
}

// checkSurvivalAfterSlip tests the status of a cluster that has recovered, which must survive a loss again.
func (s *search) checkSurvivalAfterSlip(t *testing.T, target *rig.Process) {
	t.Helper()
	var nodes int
	s.until(t, "BROKEN survival", func() error {
		var status string
		if nodes, status = s.statedSurvival(t, target); nodes == 0 {
			s.pass(time.Second) // the command is expensive
			return fmt.Errorf("all processes were ready, but the status does not promise that a loss is survived:\n%s", status)
		}
		return nil
	})
	s.survive(t, nodes, target)
}

// lossOrder returns the nodes besides a slip's target, in the order in which they are stopped. The target's peers come first,
// so that the quorum depends on the target. A spoiled node comes before them, because it may end at any time.
func (s *search) lossOrder(target *rig.Process) (order []*rig.Process) {
	for _, p := range slices.Concat([]*rig.Process{s.spoiled, s.otherCore(target)}, s.regionOf(target), s.Cores) {
		if p != nil && p != target && !slices.Contains(order, p) {
			order = append(order, p)
		}
	}
	return order
}

// survive stops some nodes, requires that control and all rooms accept writes without them, and starts them again.
func (s *search) survive(t *testing.T, nodes int, target *rig.Process) {
	t.Helper()
	order := s.lossOrder(target)
	stopped := slices.DeleteFunc(slices.Clone(order[:nodes]), func(p *rig.Process) bool { return !p.Running() })
	s.markFaulty(stopped...)
	for _, p := range stopped {
		t.Logf("%s: the status promises to survive the loss of %d, so %s is stopped", time.Now().Format(time.StampMilli), nodes, p.Name)
		p.Kill()
	}

	from := time.Since(s.load.Begin)
	s.until(t, fmt.Sprintf("BROKEN survival: the status said that the cluster survives the loss of %d", nodes), func() error {
		if rooms := s.roomsWithoutWrite(from); len(rooms) > 0 {
			return fmt.Errorf("the rooms %v have stopped", rooms)
		}
		return s.changeControl(t, order[len(order)-1])
	})

	for _, p := range stopped {
		s.start(t, p)
	}
}

// roomsWithoutWrite returns the rooms that have acknowledged no message that was first sent after a moment.
func (s *search) roomsWithoutWrite(from time.Duration) []string {
	rooms := slices.Clone(s.load.Rooms)
	isOld := map[string]bool{}
	for _, e := range s.load.History.Events() {
		switch {
		case e.Kind == history.Send && time.Duration(e.At) <= from:
			isOld[e.ID] = true
		case e.Kind == history.Ack && !isOld[e.ID]:
			rooms = slices.DeleteFunc(rooms, func(room string) bool { return room == e.Room })
		}
	}
	return rooms
}

// changeControl makes a change through a node that needs the quorum of control, and affects no client.
func (s *search) changeControl(t *testing.T, p *rig.Process) error {
	return commandError(s.CLI(t, slices.Index(s.Cores, p)).Try(t, "room", "ban", "*", "nobody", "--timeout", "4s"))
}
