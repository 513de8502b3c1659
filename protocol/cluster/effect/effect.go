// Package effect describes the effects of a policy change, in the same words for core, the commands and the admin API.
package effect

import (
	"fmt"
	"strings"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// describedRooms bounds the rooms that Describe names.
const describedRooms = 3

// Describe returns an effect in one line, for plans and errors.
func Describe(e *rpc.PolicyEffect) string {
	var parts []string
	add := func(applies bool, format string, args ...any) {
		if applies {
			parts = append(parts, fmt.Sprintf(format, args...))
		}
	}

	add(e.GetLostMessages() > 0, "messages to delete: %d", e.GetLostMessages())
	add(e.GetEndsForever(), "no longer kept forever")
	add(len(e.GetLowerLimits()) > 0, "lower %s", strings.Join(e.GetLowerLimits(), ", "))
	add(e.GetToPlacement() != "", "placement %s -> %s", e.GetFromPlacement(), e.GetToPlacement())
	add(len(e.GetLeavesRegions()) > 0, "no longer confined to %s", strings.Join(e.GetLeavesRegions(), ", "))
	add(len(e.GetLostChecks()) > 0, "weaker checks: %s", strings.Join(e.GetLostChecks(), ", "))
	add(len(e.GetChanges()) > 0, "changes: %s", describeChanges(e.GetChanges()))
	add(len(parts) == 0, "same values")

	policy := describePattern(e.GetFromPattern())
	if e.GetToPattern() != e.GetFromPattern() {
		policy += " -> " + describePattern(e.GetToPattern())
	}
	return fmt.Sprintf("%s, policy %s: %s", describeRooms(e), policy, strings.Join(parts, "; "))
}

func describeChanges(changes []*rpc.KeyChange) string {
	var texts []string
	for _, change := range changes {
		texts = append(texts, fmt.Sprintf("%s %s -> %s", change.GetKey(), change.GetFrom(), change.GetTo()))
	}
	return strings.Join(texts, ", ")
}

func describePattern(pattern string) string {
	if pattern == "" {
		return "none"
	}
	return fmt.Sprintf("%q", pattern)
}

func describeRooms(e *rpc.PolicyEffect) string {
	text := fmt.Sprintf("%d rooms", e.GetRooms())
	switch {
	case e.GetRooms() == 0 && e.GetIncomplete():
		return "an unknown number of rooms"
	case e.GetRooms() == 0:
		return "future rooms"
	case e.GetRooms() == 1:
		text = "1 room"
	}
	if e.GetIncomplete() {
		text = "at least " + text
	}

	var names []string
	for _, r := range e.GetExamples()[:min(len(e.GetExamples()), describedRooms)] {
		name := r.GetRoom()
		if r.GetLostMessages() > 0 && e.GetRooms() > 1 {
			name += fmt.Sprintf(" loses %d", r.GetLostMessages())
		}
		names = append(names, name)
	}
	if uint64(len(names)) < e.GetRooms() {
		names = append(names, "...")
	}
	return fmt.Sprintf("%s (%s)", text, strings.Join(names, ", "))
}
