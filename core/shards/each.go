package shards

import "sync"

// Each has a T for every shard, which begins as the zero value. Several goroutines may use it.
type Each[T any] struct{ values sync.Map }

// Of returns the value of a shard.
func (e *Each[T]) Of(shard uint32) *T {
	v, ok := e.values.Load(shard)
	if !ok {
		v, _ = e.values.LoadOrStore(shard, new(T))
	}
	return v.(*T)
}

// A Signal wakes all goroutines that wait for a change. The zero value is ready to use.
type Signal struct {
	mu   sync.Mutex // guards the field below
	next chan struct{}
}

// Next returns a channel that the next Wake closes. To miss no change, call it before you read what may change.
func (s *Signal) Next() <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next == nil {
		s.next = make(chan struct{})
	}
	return s.next
}

// Wake reports a change.
func (s *Signal) Wake() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.next != nil {
		close(s.next)
		s.next = nil
	}
}
