package service

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// applyAttempts bounds how often ApplyPolicies starts again because someone else has changed the table.
const applyAttempts = 5

// ApplyPolicies adds or replaces the given policies, and keeps those with other patterns. If somebody else changes the
// table meanwhile, it tries again, unless the change requires a specific version.
func ApplyPolicies(ctx context.Context, core rpc.OperatorClient, change PolicyChange) (PolicyResult, error) {
	if len(change.Policies) == 0 || len(change.Policies) > rpc.MaxPolicies {
		return PolicyResult{}, protocol.Errorf(protocol.BadArgument, "give 1 to %d policies to apply", rpc.MaxPolicies)
	}

	var policies []*rpc.Policy
	for _, policy := range change.Policies {
		if indexOfPattern(policies, policy.Pattern) >= 0 {
			return PolicyResult{}, protocol.Errorf(protocol.BadArgument, "the pattern %.80q is listed twice; keep one of them", policy.Pattern)
		}
		policies = append(policies, policy.Wire())
	}

	for attempt := 1; ; attempt++ {
		result, err := applyOnce(ctx, core, change, policies)
		outdated := errors.Is(err, &protocol.Error{Code: protocol.EpochChanged})
		if !outdated || change.Version != nil || attempt == applyAttempts {
			return result, err
		}
	}
}

// applyOnce merges policies into the current table, and stores the result unless that table has changed meanwhile.
func applyOnce(ctx context.Context, core rpc.OperatorClient, change PolicyChange, policies []*rpc.Policy) (PolicyResult, error) {
	current, err := core.GetPolicies(ctx, &rpc.StatusRequest{})
	if err != nil {
		return PolicyResult{}, err
	}

	version := current.GetVersion()
	if wanted := *cmp.Or(change.Version, &version); wanted != version {
		return PolicyResult{}, protocol.Errorf(protocol.EpochChanged, "the policies are at version %d, not %d", version, wanted)
	}

	// The other policies stay in wire form, which preserves keys that only a newer core knows.
	merged := mergePolicies(current.GetPolicies(), policies)
	result, err := putPolicies(ctx, core, change, current, &rpc.PutPolicies{Expect: version, AcceptLoss: change.AcceptLoss, Policies: merged})
	if impact := result.Plan.GetImpact(); impact != nil {
		impact.Warnings = append(impact.Warnings, overlapWarnings(merged, policies)...)
	}
	return result, err
}

// mergePolicies puts each policy before the first one that matches all of its rooms, or else last. It replaces the
// policy with the same pattern, and so keeps that position unless it was unreachable.
func mergePolicies(table, policies []*rpc.Policy) []*rpc.Policy {
	merged := slices.Clone(table)
	for _, policy := range policies {
		// Match the new pattern as if it were a room's name. For example, "live:*" matches the text "live:eu:*", and
		// so covers all of its rooms. This works because only a wildcard can match the "*" in that text.
		position := slices.Index(merged, rpc.MatchPolicy(merged, policy.GetPattern()))
		if position < 0 {
			position = len(merged)
		}

		if old := indexOfPattern(merged, policy.GetPattern()); old >= 0 {
			merged = slices.Delete(merged, old, old+1)
		}
		merged = slices.Insert(merged, min(position, len(merged)), policy)
	}
	return merged
}

// overlapWarnings returns a warning for each of the policies that leaves some rooms to earlier ones in the table.
func overlapWarnings(table, policies []*rpc.Policy) (warnings []string) {
	const maxNamed = 5
	for _, policy := range policies {
		var patterns []string
		for _, earlier := range table[:slices.Index(table, policy)] {
			if rpc.PatternsOverlap(earlier.GetPattern(), policy.GetPattern()) {
				patterns = append(patterns, fmt.Sprintf("%q", earlier.GetPattern()))
			}
		}

		if len(patterns) > maxNamed {
			patterns = append(patterns[:maxNamed], fmt.Sprintf("and %d more", len(patterns)-maxNamed))
		}
		if len(patterns) > 0 {
			warnings = append(warnings, fmt.Sprintf("the policy %q does not apply to rooms that match an earlier one: %s; to change the order, set the whole list",
				policy.GetPattern(), strings.Join(patterns, ", ")))
		}
	}
	return warnings
}

func indexOfPattern(policies []*rpc.Policy, pattern string) int {
	return slices.IndexFunc(policies, func(p *rpc.Policy) bool { return p.GetPattern() == pattern })
}
