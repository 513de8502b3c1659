package rules

import (
	"errors"

	"github.com/barrage-im/barrage/protocol/rpc"
)

// restore puts the copies on disk in force. A copy that is damaged, or not signed by a
// configured key, is deleted; core has the original.
func (s *Enforcer) restore() {
	files, err := s.copies.files()
	if err != nil {
		s.log.Error("could not list the copies of filter rules", "dir", s.copies.dir, "error", err)
		return
	}
	if len(files) > 0 && len(s.keys) == 0 {
		s.log.Error("the copies of filter rules cannot be verified and are not used; set filter.keys", "copies", len(files))
		return
	}

	for _, path := range files {
		if err := s.restoreOne(path); err != nil {
			reason := reasonCopy
			if refused, ok := errors.AsType[*refusal](err); ok {
				reason = refused.reason
			}
			s.met.refused.WithLabelValues(reason).Inc()
			discardErr := s.copies.discard(path)
			s.log.Error("removed an unusable copy of filter rules", "path", path, "reason", reason, "error", errors.Join(err, discardErr))
		}
	}
	s.enforce()
}

func (s *Enforcer) restoreOne(path string) error {
	stored, data, err := readCopy(path)
	if err != nil {
		return err
	}
	if s.copies.path(stored.GetName()) != path {
		return errCopy // the file belongs to another set and was renamed
	}

	// The hit rate is not checked again: that was done when these rules were new.
	restored, err := s.build(stored.GetName(), stored.GetRooms(), stored.GetStages()[0], data)
	if err != nil {
		return err
	}

	s.sets[restored.name] = &setState{name: restored.name, inForce: restored}
	s.met.describe(restored)
	s.log.Info("filter rules are in force, restored from a copy", "set", restored.name, "version", restored.version(), "mode", restored.mode(), "words", restored.filter.Len())
	s.logCorpusWarnings(restored)
	return nil
}

// saveCopy writes the copy of a set. If data is nil, it keeps the bundle on disk and replaces
// only the stage.
func (s *Enforcer) saveCopy(ruleSet *set, data []byte) {
	if s.copies == nil {
		return
	}
	if data == nil {
		var err error
		if _, data, err = readCopy(s.copies.path(ruleSet.name)); err != nil {
			s.log.Error("could not update the copy of filter rules", "set", ruleSet.name, "error", err)
			return
		}
	}

	err := s.copies.write(&rpc.FilterSet{Name: ruleSet.name, Rooms: ruleSet.rooms, Stages: []*rpc.FilterStage{ruleSet.stage}}, data)
	if err != nil {
		s.met.copyErrors.Inc()
		s.log.Error("could not write the copy of filter rules; they are in force only until this edge stops", "set", ruleSet.name, "dir", s.copies.dir, "error", err)
	}
}
