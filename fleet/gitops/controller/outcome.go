package controller

import "github.com/barrage-im/barrage/fleet/gitops/rollout"

// Outcomes of a rollout.
const (
	UnderWay    = "under way"
	Done        = "done"
	RollingBack = "rolling back"
	Superseded  = "superseded"   // another rollout began before the clusters ran the old version
	RolledBack  = "brought back" // scripts and queries depend on this value
)

// Outcome returns how a rollout has ended, or that it has not.
func Outcome(r *rollout.Record) string {
	switch {
	case r.Reverted != "":
		return RolledBack
	case r.Reverting != "":
		return RollingBack
	case r.Done != "":
		return Done
	}
	return UnderWay
}

// Cause says why a rollout was stopped; empty if it was not. One that could not be rolled back has a cause and the outcome Done.
func Cause(r *rollout.Record) string {
	switch {
	case r.ByHand:
		return "by hand"
	case r.Unproven:
		return "unproven"
	case r.Failed:
		return "failed"
	case r.Retried:
		return "retried"
	case r.Reverting != "" || r.Kept:
		return "withdrawn"
	}
	return ""
}
