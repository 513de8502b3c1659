package rollout

import (
	"errors"
	"fmt"
)

// ErrLevel means that a version cannot be rolled back, because the previous one would
// not start, or its core nodes would not find each other.
var ErrLevel = errors.New("it cannot be rolled back")

// Levels are the levels of the core nodes (docs/guide/upgrading.md, Levels). A version
// that understands less than the level in use does not start. Zero: no core node has
// responded.
type Levels struct {
	Used       int // the highest level in use
	Understood int // the highest level that all nodes understand
}

// With combines the levels with those of other nodes.
func (l Levels) With(others Levels) Levels {
	if others.Understood > 0 && (l.Understood == 0 || others.Understood < l.Understood) {
		l.Understood = others.Understood
	}
	l.Used = max(l.Used, others.Used)
	return l
}

// Returnable returns ErrLevel if the version before the rollout does not understand
// the level in use. If no core node has responded, it returns nil.
func (r *Record) Returnable(now Levels) error {
	switch {
	case now.Used <= max(r.Level, 1):
		return nil
	case r.Level == 0:
		return fmt.Errorf("%w: core nodes use level %d, and it is not recorded whether the version before %s understands it; if not, that version would not start. Roll out a newer version instead", ErrLevel, now.Used, r.Title)
	}
	return fmt.Errorf("%w: core nodes use level %d, and the version before %s understands level %d and would not start; roll out a newer version instead", ErrLevel, now.Used, r.Title, r.Level)
}
