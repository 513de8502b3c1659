package rules

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// Modes of a stage.
const (
	modeEnforce = "enforce"
	modeReport  = "report"
)

// A setState is one rule set: what the cluster's state wants, and how far this edge has
// loaded it.
type setState struct {
	name    string
	want    *rpc.FilterSet   // nil: only known from its copy, because core has not been reached yet
	stage   *rpc.FilterStage // the stage for this region; nil: none
	inForce *set             // the rules in force; nil: none

	// State of the attempts to load stage.
	refused *rpc.FilterStage // the stage that was refused; nil: none
	problem string           // why stage is not in force
	tries   int              // failed attempts
	retryAt time.Time
}

// missing reports whether the wanted stage has to be loaded.
func (w *setState) missing() bool {
	if w.stage == nil || w.inForce.hasBundle(w.stage) {
		return false
	}
	// A refused bundle is tried again only if an operator has changed --accept-hits, which overrides the hit-rate check.
	return w.refused == nil || !sameBundle(w.refused, w.stage) || w.refused.GetAcceptHits() != w.stage.GetAcceptHits()
}

func sameBundle(a, b *rpc.FilterStage) bool {
	return a.GetVersion() == b.GetVersion() && bytes.Equal(a.GetDigest(), b.GetDigest())
}

// follow applies the changes of a state that need no load: it removes sets that are gone,
// and changes room patterns and modes.
func (s *Enforcer) follow(state *rpc.ControlState) {
	wanted := make(map[string]bool, len(state.GetFilters()))
	changed := false
	for _, want := range state.GetFilters() {
		name := want.GetName()
		wanted[name] = true
		ruleSet := s.sets[name]
		if ruleSet == nil {
			ruleSet = &setState{name: name}
			s.sets[name] = ruleSet
		}
		changed = s.followSet(ruleSet, want) || changed
	}

	for name, ruleSet := range s.sets {
		if wanted[name] {
			continue
		}
		s.abandon(ruleSet)
		changed = changed || ruleSet.inForce != nil
		delete(s.sets, name)
		s.drop(ruleSet)
	}

	if changed {
		s.enforce()
	}
}

// followSet records the wanted state of one set, and applies the changes that need no load. It reports whether the
// rules in force have changed.
func (s *Enforcer) followSet(ruleSet *setState, want *rpc.FilterSet) (changed bool) {
	stage := rpc.StageFor(want.GetStages(), s.region)
	// Another bundle is wanted, or none, so the earlier attempts to load no longer matter.
	if ruleSet.stage == nil || stage == nil || !sameBundle(ruleSet.stage, stage) {
		s.abandon(ruleSet)
		ruleSet.refused = nil
		ruleSet.problem = ""
		ruleSet.tries = 0
		ruleSet.retryAt = time.Time{}
	}

	ruleSet.want, ruleSet.stage = want, stage
	if stage == nil {
		changed = ruleSet.inForce != nil
		s.drop(ruleSet)
		return changed
	}

	if !ruleSet.inForce.hasBundle(stage) {
		return false
	}
	ruleSet.refused, ruleSet.problem = nil, ""

	// The wanted bundle is in force, but its rooms or its mode may have changed.
	updated := ruleSet.inForce.with(want.GetRooms(), stage)
	if updated == ruleSet.inForce {
		return false
	}
	s.log.Info("filter rules changed", "set", ruleSet.name, "version", updated.version(), "mode", updated.mode(), "rooms", updated.rooms)
	ruleSet.inForce = updated
	s.saveCopy(ruleSet.inForce, nil) // nil keeps the bundle that is on disk
	return true
}

// abandon cancels the load of a set that is no longer wanted.
func (s *Enforcer) abandon(ruleSet *setState) {
	if s.loading != nil && s.loading.name == ruleSet.name {
		s.loading.cancel()
	}
}

// drop removes the rules of a set that are in force, and their copy.
func (s *Enforcer) drop(ruleSet *setState) {
	if ruleSet.inForce != nil {
		s.log.Info("filter rules removed", "set", ruleSet.name, "version", ruleSet.inForce.version())
		ruleSet.inForce = nil
	}
	s.met.remove(ruleSet.name)
	if s.copies != nil {
		if err := s.copies.discard(s.copies.path(ruleSet.name)); err != nil {
			s.log.Error("could not remove a copy of filter rules", "set", ruleSet.name, "error", err)
		}
	}
}

// enforce makes the current sets available to Evaluate.
func (s *Enforcer) enforce() {
	var list []*set
	bytes := 0
	for _, ruleSet := range s.sorted() {
		if ruleSet.inForce != nil {
			list = append(list, ruleSet.inForce)
			bytes += ruleSet.inForce.filter.MemBytes()
		}
	}

	s.met.memory.Set(float64(bytes))
	s.inForce.Store(newActiveSets(list))
	s.met.reloads.Inc()
	s.met.sets.Set(float64(len(list)))
}

func (s *Enforcer) sorted() []*setState {
	return slices.SortedFunc(maps.Values(s.sets), func(a, b *setState) int { return strings.Compare(a.name, b.name) })
}

// report sends the state of the sets to core if it has changed. During a load it waits
// for reportInterval between two reports.
func (s *Enforcer) report(now time.Time) {
	if s.loading != nil && now.Sub(s.reportedAt) < reportInterval {
		return
	}

	var reports []*rpc.FilterReport
	refused := 0
	for _, ruleSet := range s.sorted() {
		r := &rpc.FilterReport{Name: ruleSet.name, Problem: ruleSet.problem}
		if f := ruleSet.inForce; f != nil {
			r.Version = f.version()
			r.Mode = f.mode()
			r.Engine = f.filter.Engine()
			r.Words = uint32(f.filter.Len())
		}
		if ruleSet.refused != nil {
			r.Refused = ruleSet.refused.GetVersion()
			refused++
		}
		reports = append(reports, r)
	}
	s.met.refusing.Set(float64(refused))

	if slices.EqualFunc(reports, s.lastReports, func(a, b *rpc.FilterReport) bool { return proto.Equal(a, b) }) {
		return
	}
	s.lastReports, s.reportedAt = reports, now
	s.source.Report(reports)
}

// brief shortens an error for a report.
func brief(err error) string {
	text := strings.ToValidUTF8(fmt.Sprint(err), "?")
	if len(text) > maxProblem {
		text = TruncateText(text, maxProblem-len("…")) + "…"
	}
	return text
}
