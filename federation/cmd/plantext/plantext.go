// Package plantext prints the plan of a change, for the commands that change policies and placements.
package plantext

import (
	"errors"
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/federation/service"
	"github.com/barrage-im/barrage/protocol/ops/human"
	"github.com/barrage-im/barrage/protocol/rpc"
	"github.com/barrage-im/barrage/protocol/rpc/operator"
)

// Warn prints a plan's warnings.
func Warn(c operator.Call, plan *rpc.PolicyPlan) {
	if impact := service.OfPlan(plan); impact != nil {
		for _, warning := range impact.Warnings {
			c.Warnf("%s", operator.Printable(warning))
		}
	}
}

// Lines describes a plan in lines that each begin with a line break. applied says whether the change was made.
func Lines(plan *rpc.PolicyPlan, applied bool) string {
	var b strings.Builder
	will := "would"
	if applied {
		will = "will"
	}

	if len(plan.GetPlacements()) > 0 {
		fmt.Fprintf(&b, "\nrooms of %s %s move to %s", human.Count(len(plan.GetShards()), "shard", "shards"), will,
			operator.Printable(strings.Join(plan.GetPlacements(), ", ")))
		if n := plan.GetNewShards(); n > 0 {
			fmt.Fprintf(&b, "\nthat %s add up to %s, and shards are never merged", will, human.Count(n, "shard", "shards"))
		}
	} else if !applied {
		b.WriteString("\nno room would move")
	}

	impact := service.OfPlan(plan)
	if impact == nil {
		return b.String()
	}
	for _, pattern := range impact.RemovedPatterns {
		fmt.Fprintf(&b, "\nthe change removes the policy %q", pattern)
	}
	for _, e := range impact.Effects {
		mark := "-"
		if e.NeedsConfirmation {
			mark = "!"
		}
		fmt.Fprintf(&b, "\n%s %s", mark, operator.Printable(e.Summary))
	}
	if impact.OmittedEffects > 0 {
		fmt.Fprintf(&b, "\n- and %d more", impact.OmittedEffects)
	}

	switch {
	case applied:
	case impact.NeedsConfirmation:
		b.WriteString("\nthis change needs --accept-loss")
	case len(impact.Effects) == 0 && len(impact.UncountedShards) == 0:
		b.WriteString("\nno room would lose messages, confinement or a check")
	}
	return b.String()
}

// Explain prints the plan and names the flag to add, if err says that a change lacks a confirmation.
// Otherwise it returns err.
func Explain(c operator.Call, plan *rpc.PolicyPlan, err error) error {
	if !service.IsConflict(err, service.Unconfirmed) {
		return err
	}
	if err := c.Printf(map[string]any{"plan": service.OfPlan(plan)}, "%s", strings.TrimSpace(Lines(plan, false))); err != nil {
		return err
	}
	return errors.New("nothing was changed, because rooms could lose messages or confinement. Check the plan; if you mean it, add --accept-loss")
}
