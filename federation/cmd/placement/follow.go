package placement

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

const (
	pollInterval  = 200 * time.Millisecond
	statusTimeout = 10 * time.Second
)

// A change has been accepted by control, and is being carried out.
type change struct {
	placement string
	shard     uint32                       // the shard that is being split; 0: the change is not a split
	undo      string                       // the command that takes it back; empty: there is none
	arrived   func(*rpc.ControlState) bool // whether the node that responds has the change
}

// follow prints the steps of a change until it is complete, and then the placement.
func follow(ctx context.Context, c operator.Call, ch change, noWait bool) error {
	began := time.Now()
	lastPrinted := ""
	changeSeen := false                                        // whether any status so far has shown the change
	remaining := "this core node does not have the change yet" // what the command waits for; empty: nothing

	for {
		st, err := readStatus(ctx, c)
		p := service.FindPlacement(st, ch.placement)
		switch {
		case err != nil:
			if ctx.Err() == nil { // the change is made, so keep polling
				remaining = "the core node does not answer: " + rpc.Detail(err)
			}
		case p == nil || !ch.arrived(st.GetState()):
			// The node may lag for a while. But a change that was visible and has disappeared was overwritten.
			if changeSeen || time.Since(began) > statusTimeout {
				return fmt.Errorf("another user has changed %s in the meantime, or this core node is behind; see barrage placement list", ch.placement)
			}
		default:
			changeSeen = true
			remaining = remainingWork(p)
			if _, pending := service.Splits(st.GetState(), ch.shard); pending && remaining == "" {
				remaining = fmt.Sprintf("shard %d is about to be split", ch.shard)
			}

			switch {
			case remaining == "" || noWait:
				return printPlacement(c, p)
			case p.Paused && remaining != p.Waiting: // the pause blocks steps; p.Waiting is only about leaders
				return ch.unfinished("not complete", remaining, "All placements are paused until you run barrage placement resume")
			case p.Blocked:
				return ch.unfinished("blocked", remaining, "It continues by itself when the cause is gone")
			}
		}

		// A node normally needs a moment to receive the change, so that is not reported in the first second.
		if remaining != lastPrinted && !c.JSON && (changeSeen || time.Since(began) > time.Second) {
			if _, err := fmt.Fprintf(c.Out, "%6s  %s\n", human.Duration(time.Since(began).Round(time.Second)), operator.Printable(remaining)); err != nil {
				return err
			}
			lastPrinted = remaining
		}

		select {
		case <-time.After(pollInterval):
		case <-ctx.Done():
			why := "not complete after " + human.Duration(time.Since(began).Round(time.Second))
			if errors.Is(ctx.Err(), context.Canceled) {
				why = "interrupted"
			}
			return ch.unfinished(why, remaining, "The change goes on. Pause it with barrage placement pause")
		}
	}
}

// unfinished returns the error with which the command stops waiting. It tells the user how to continue or undo.
func (ch change) unfinished(why, remaining, advice string) error {
	text := fmt.Sprintf("%s: %s\n%s. Keep waiting with barrage placement show %s --wait", why, operator.Printable(remaining), advice, ch.placement)
	if ch.undo != "" {
		text += "\nTake it back with " + ch.undo
	}
	return errors.New(text)
}

// remainingWork says what a placement waits for; empty: nothing.
func remainingWork(p *service.Placement) string {
	return cmp.Or(strings.Join(p.Steps, "; "), p.Waiting)
}

// undo returns the command that restores what a change replaces. Shards that were split stay.
func undo(old *rpc.Placement, request *rpc.ChangePlacement) string {
	if old == nil && len(request.GetRooms().GetPatterns()) > 0 {
		return "barrage placement set " + request.GetName() + " --rooms ''"
	}
	if old == nil {
		return "barrage placement remove " + request.GetName()
	}

	text := "barrage placement set " + old.GetName()
	flag := func(changed bool, name string, value any) {
		if changed {
			text += fmt.Sprintf(" --%s %s", name, cmp.Or(fmt.Sprint(value), "''"))
		}
	}

	flag(request.Rooms != nil, "rooms", "'"+strings.Join(old.GetRooms(), ",")+"'")
	flag(request.Home != nil, "home", old.GetHome())
	flag(request.Survive != nil, "survive", old.GetSurvive())
	flag(request.Regions != nil, "regions", strings.Join(old.GetRegions(), ","))

	// If voters was "all", a change of these fields has also set it to three.
	impliesVoters := old.GetVoters() == 0 && (request.Survive != nil || request.Regions != nil || request.Learners != nil)
	flag(request.Voters != nil || impliesVoters, "voters", voters(old.GetVoters()))
	flag(request.Learners != nil, "learners", old.GetLearners())
	flag(request.MinShards != nil, "shards", old.GetMinShards())
	return text
}
