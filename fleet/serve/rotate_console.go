package serve

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/fleet/serve/tokenkey"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/addition"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// A consoleRotation replaces the key for console links and admin tokens. Only core machines have it.
type consoleRotation struct{ rotation }

func (r consoleRotation) run(ctx context.Context, finish bool) error {
	steps := []tokenkey.Step{tokenkey.Add, tokenkey.Switch}
	if finish {
		steps = []tokenkey.Step{tokenkey.Remove}
	}

	status, err := r.Core.ClusterStatus(ctx, &rpc.StatusRequest{})
	if err != nil {
		return err
	}
	if err := checkConsolesFollow(status.GetState()); err != nil {
		return err
	}

	before, err := r.keysOf(ctx, r.server, "")
	if err != nil {
		return err
	}

	var view rotationView
	for _, step := range steps {
		if view, err = r.step(ctx, step); err != nil {
			return err
		}

		status, err = awaitStatus(ctx, r.Core, func(status *rpc.ClusterStatusResponse) error {
			return r.checkMachines(ctx, status.GetState(), view.Accepted)
		})
		if err != nil {
			return err
		}
	}

	view.Absent = r.warnOfAbsent(status)
	if finish && !hasSeveral(before) {
		return r.printNotOpen(view, before)
	}
	if !finish {
		view.Repeated = slices.Equal(view.Accepted, before.Open())
		r.warnIfOpenAlready(view)
		return r.Printf(view, "the consoles accept both the old key and the new key %s\n"+
			"next: sign your scripts' admin tokens again, and then end all older links and tokens with barrage serve rotate-key --console --finish",
			view.Accepted[len(view.Accepted)-1])
	}
	return r.Printf(view, "the consoles no longer accept %s\nnext: get a new link with barrage serve console, and replace your copy of %s",
		strings.Join(view.Removed, ", "), r.keysDir)
}

// checkConsolesFollow returns an error if a core machine would keep the old key, because its release is too old to copy the new one.
func checkConsolesFollow(state *rpc.ControlState) error {
	var tooOld []string
	for _, node := range state.GetNodes() {
		if !node.GetRemoved() && node.GetLevel() < addition.LevelConsoleKey {
			tooOld = append(tooOld, rpc.NodeName(node.GetId()))
		}
	}

	if len(tooOld) > 0 {
		return fmt.Errorf("nothing was changed: an older release runs on %s; upgrade and restart all core machines, or remove those that are lost",
			operator.Printable(strings.Join(tooOld, ", ")))
	}
	return nil
}

// checkMachines returns an error if a core machine that serves lacks the given keys.
func (r consoleRotation) checkMachines(ctx context.Context, state *rpc.ControlState, accepted []string) error {
	for _, m := range machinesOf(state) {
		node := rpc.NodeNamed(state.GetNodes(), m.Name)
		if node != nil && m.Serving && !r.hasKeys(ctx, node.GetAddress(), accepted) {
			return fmt.Errorf("%s has not taken the keys; check its log", operator.Printable(m.Name))
		}
	}
	return nil
}

func (r consoleRotation) hasKeys(ctx context.Context, server string, accepted []string) bool {
	keys, _ := r.keysOf(ctx, server, "") // a machine that does not respond has none
	fingerprints, _ := keys.Fingerprints()
	return slices.Equal(fingerprints, accepted)
}
