package service

import (
	"fmt"

	"github.com/barrage-im/barrage/protocol/cluster/effect"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// PolicyPlan says what a change of the policies, or of a placement's patterns, does to rooms.
type PolicyPlan struct {
	NeedsConfirmation bool           `json:"needs_confirmation" doc:"the change is rejected without accept_loss"`
	Effects           []PolicyEffect `json:"effects" doc:"the most serious first"`
	OmittedEffects    uint32         `json:"omitted_effects,omitempty" doc:"how many more there are"`
	UncountedShards   []uint32       `json:"uncounted_shards,omitempty" doc:"they did not respond in time, so the numbers lack their rooms"`
	NewShards         uint32         `json:"new_shards,omitempty" doc:"how many shards the moves can add"`
	RemovedPatterns   []string       `json:"removed_patterns,omitempty" doc:"of the policies that the change removes"`
	Warnings          []string       `json:"warnings,omitempty" doc:"for people"`
}

// PolicyEffect describes rooms that a change affects in the same way.
type PolicyEffect struct {
	Summary           string     `json:"summary" doc:"for people"`
	FromPattern       string     `json:"from_pattern" doc:"of the rooms' policy so far; empty: the built-in one"`
	ToPattern         string     `json:"to_pattern"`
	Rooms             uint64     `json:"rooms" doc:"how many such rooms exist"`
	Incomplete        bool       `json:"incomplete,omitempty" doc:"an uncounted shard may have more"`
	LostMessages      uint64     `json:"lost_messages" doc:"the messages that are beyond the new retention now"`
	Examples          []RoomLoss `json:"examples,omitempty" doc:"up to ten rooms that lose most"`
	EndsForever       bool       `json:"ends_forever,omitempty" doc:"the rooms are no longer kept forever"`
	LowerLimits       []string   `json:"lower_limits,omitempty" doc:"the keys of retention that go down"`
	LostChecks        []string   `json:"lost_checks,omitempty" doc:"the keys that protect the rooms less than before"`
	FromPlacement     string     `json:"from_placement,omitempty" doc:"absent: the rooms do not move"`
	ToPlacement       string     `json:"to_placement,omitempty"`
	LeavesRegions     []string   `json:"leaves_regions,omitempty" doc:"the regions to which the rooms are no longer confined"`
	NeedsConfirmation bool       `json:"needs_confirmation"`

	Changes []KeyChange `json:"changes,omitempty" doc:"every key in which the two policies differ"`
}

// KeyChange is one changed key of a PolicyEffect.
type KeyChange struct {
	Key  string `json:"key"`
	From string `json:"from" doc:"for people; long lists are abbreviated"`
	To   string `json:"to"`
}

// RoomLoss is one room of a PolicyEffect.
type RoomLoss struct {
	Room         string `json:"room"`
	LostMessages uint64 `json:"lost_messages"`
}

// OfPlan converts core's plan. It returns nil if core has not computed the effects.
func OfPlan(plan *rpc.PolicyPlan) *PolicyPlan {
	impact := plan.GetImpact()
	if impact == nil {
		return nil
	}
	v := &PolicyPlan{
		NeedsConfirmation: impact.NeedsConfirmation, Effects: []PolicyEffect{}, OmittedEffects: impact.OmittedEffects,
		UncountedShards: impact.UncountedShards, NewShards: plan.GetNewShards(), RemovedPatterns: impact.RemovedPatterns,
	}
	if len(v.UncountedShards) > 0 {
		v.Warnings = append(v.Warnings, fmt.Sprintf("the rooms of the shards %v could not be counted, so more may be lost than the plan says; see barrage core status", v.UncountedShards))
	}
	v.Warnings = append(v.Warnings, impact.Warnings...)
	for _, e := range impact.Effects {
		shown := PolicyEffect{
			Summary: effect.Describe(e), FromPattern: e.FromPattern, ToPattern: e.ToPattern, Rooms: e.Rooms, Incomplete: e.Incomplete,
			LostMessages: e.LostMessages, EndsForever: e.EndsForever, LowerLimits: e.LowerLimits, LostChecks: e.LostChecks,
			FromPlacement: e.FromPlacement, ToPlacement: e.ToPlacement, LeavesRegions: e.LeavesRegions, NeedsConfirmation: e.NeedsConfirmation,
		}
		for _, r := range e.Examples {
			shown.Examples = append(shown.Examples, RoomLoss{r.Room, r.LostMessages})
		}
		for _, change := range e.Changes {
			shown.Changes = append(shown.Changes, KeyChange{Key: change.Key, From: change.From, To: change.To})
		}
		v.Effects = append(v.Effects, shown)
	}
	return v
}

// planError returns the error or the refusal of a call. A refusal that comes with a plan means that the caller must
// accept a loss first, so it becomes the conflict Unconfirmed.
func planError(res *rpc.ControlResult, err error) error {
	if res.GetCode() != 0 && res.GetPlan() != nil {
		return &ConflictError{Unconfirmed, res.GetMessage()}
	}
	return callError(res, err)
}
