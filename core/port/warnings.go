package port

import (
	"fmt"
	"slices"
	"sync"
	"time"
)

// warningLasts is how long the status shows a warning after its cause was last seen.
const warningLasts = time.Minute

// warnings are recent events that need an operator, although the node still serves.
type warnings struct {
	mu     sync.Mutex // guards the field below
	byKind map[string]warning
}

type warning struct {
	text string
	seen time.Time
}

// add replaces the warning of a kind. Kinds are constants, so that their number is bounded.
func (w *warnings) add(kind, text string, now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.byKind == nil {
		w.byKind = map[string]warning{}
	}
	w.byKind[kind] = warning{text, now}
}

// current returns the texts of the warnings that still last, sorted.
func (w *warnings) current(now time.Time) (texts []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, one := range w.byKind {
		if now.Sub(one.seen) < warningLasts {
			texts = append(texts, fmt.Sprintf("%v ago: %s", now.Sub(one.seen).Round(time.Second), one.text))
		}
	}
	slices.Sort(texts)
	return texts
}
