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
			if no, ok := errors.AsType[*refusal](err); ok {
				reason = no.reason
			}
			s.met.refused.WithLabelValues(reason).Inc()
			s.log.Error("removed an unusable copy of filter rules", "path", path, "reason", reason, "error", errors.Join(err, s.copies.discard(path)))
		}
	}
	s.enforce()
}

func (s *Enforcer) restoreOne(path string) error {
	of, data, err := readCopy(path)
	if err != nil {
		return err
	}
	if s.copies.path(of.GetName()) != path {
		return errCopy // the file belongs to another set and was renamed
	}
	// The hit rate is not checked again: that was done when these rules were new.
	made, err := s.build(of.GetName(), of.GetRooms(), of.GetStages()[0], data)
	if err != nil {
		return err
	}
	s.sets[made.name] = &setState{name: made.name, force: made}
	s.met.describe(made)
	s.log.Info("filter rules are in force, restored from a copy", "set", made.name, "version", made.version(), "mode", made.mode(), "words", made.filter.Len())
	s.warnOfGuard(made)
	return nil
}

// keep writes the copy of a set. If data is nil, it keeps the bundle on disk and replaces
// only the stage.
func (s *Enforcer) keep(of *set, data []byte) {
	if s.copies == nil {
		return
	}
	if data == nil {
		var err error
		if _, data, err = readCopy(s.copies.path(of.name)); err != nil {
			s.log.Error("could not update the copy of filter rules", "set", of.name, "error", err)
			return
		}
	}
	err := s.copies.write(&rpc.FilterSet{Name: of.name, Rooms: of.rooms, Stages: []*rpc.FilterStage{of.stage}}, data)
	if err != nil {
		s.met.copyErrors.Inc()
		s.log.Error("could not write the copy of filter rules; they are in force only until this edge stops", "set", of.name, "dir", s.copies.dir, "error", err)
	}
}
