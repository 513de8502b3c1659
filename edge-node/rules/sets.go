package rules

import (
	"sync"
	"time"

	"github.com/barrage-im/barrage/filter"
	"github.com/barrage-im/barrage/filter/corpus"
	"github.com/barrage-im/barrage/protocol"
	"github.com/barrage-im/barrage/protocol/rpc"
)

// A set has compiled rules, and the rooms for which they are in force. It never changes.
type set struct {
	name           string
	rooms          string // pattern
	stage          *rpc.FilterStage
	filter         *filter.Filter
	built          time.Duration   // how long compiling took
	hits           float64         // share of the baseline messages that it matches
	falsePositives corpus.Findings // the results of testing the rules against harmless messages
}

// hasBundle reports whether r has the bundle of this stage. r may be nil.
func (r *set) hasBundle(stage *rpc.FilterStage) bool { return r != nil && sameBundle(r.stage, stage) }

func (r *set) version() uint64 {
	if r == nil {
		return 0
	}
	return r.stage.GetVersion()
}

func (r *set) mode() string { return r.stage.GetMode() }

// reports returns true if the set only reports its matches, and does not enforce them.
func (r *set) reports() bool { return r.stage.GetMode() != modeEnforce }

// with returns the same rules with another room pattern or mode, or r itself if nothing
// differs. In a mode that this version does not know, a set only reports.
func (r *set) with(rooms string, stage *rpc.FilterStage) *set {
	if rooms == r.rooms && stage.GetMode() == r.stage.GetMode() {
		return r
	}
	n := *r
	n.rooms, n.stage = rooms, stage
	return &n
}

// activeSets are all sets in force. They never change, except for the cache in the field covers.
type activeSets struct {
	sets       []*set // by name
	everywhere bool   // every set applies to every room

	mu     sync.RWMutex      // guards covers
	covers map[string][]*set // caches the results of covering, by room
}

func newActiveSets(sets []*set) *activeSets {
	r := &activeSets{sets: sets, everywhere: true, covers: make(map[string][]*set)}
	for _, set := range sets {
		r.everywhere = r.everywhere && set.rooms == "*"
	}
	return r
}

// covering returns the sets that apply to a room.
func (r *activeSets) covering(room string) []*set {
	if r.everywhere {
		return r.sets
	}

	r.mu.RLock()
	list, known := r.covers[room]
	r.mu.RUnlock()
	if known {
		return list
	}

	for _, set := range r.sets {
		if protocol.MatchPattern(set.rooms, room) {
			list = append(list, set)
		}
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.covers) >= maxCovers {
		clear(r.covers) // rooms that are still in use are added again
	}
	r.covers[room] = list
	return list
}
