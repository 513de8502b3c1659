package overload

import "sync"

// ceilings say how full a queue may be, in sixteenths of its limit, before it rejects a class. Bulk stops at half.
var ceilings = [numClasses]int{Moderation: 16, Site: 15, Chat: 14, Arrival: 14, Bulk: 8}

// A source is quiet while it occupies at most 1/quietShare of a queue. For all other sources the ceiling is one sixteenth
// lower. That reserves space for quiet rooms even while hundreds of others flood.
const quietShare = 1024

// A Source is where work comes from. Queues are shared fairly among sources.
type Source struct {
	Class Class
	Room  string // empty for work that belongs to no room
}

// Shares divides a bounded queue among sources: none may occupy more than is still free below the ceiling of its class
// (Choudhury and Hahne's dynamic threshold, 1998). So one source gets about half, two get a third each, and
// one that occupies nothing finds space. Any goroutine may use it.
type Shares struct {
	Limit int // in the caller's unit; never changed

	mu    sync.Mutex // guards the fields below
	inUse map[Source]int
	total int
}

// TryAdd counts an item, unless its source has used its share.
func (s *Shares) TryAdd(from Source, size int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	inUse := s.inUse[from]
	ceiling := ceilings[from.Class]
	if inUse > s.Limit/quietShare {
		ceiling--
	}

	// This is inUse >= Limit*ceiling/16 - total, without the division.
	if 16*(s.total+inUse) >= s.Limit*ceiling {
		return false
	}
	s.add(from, size)
	return true
}

// Add counts an item that cannot be rejected.
func (s *Shares) Add(from Source, size int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.add(from, size)
}

// Remove undoes Add or TryAdd.
func (s *Shares) Remove(from Source, size int) { s.Add(from, -size) }

// Total returns the size of all items.
func (s *Shares) Total() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total
}

func (s *Shares) add(from Source, size int) {
	if s.inUse == nil {
		s.inUse = map[Source]int{}
	}
	s.total += size
	if inUse := s.inUse[from] + size; inUse == 0 {
		delete(s.inUse, from)
	} else {
		s.inUse[from] = inUse
	}
}
