package limit

import (
	"time"

	"github.com/barrage-im/barrage/protocol/ops/shrink"
	"github.com/barrage-im/barrage/protocol/ops/steady"
)

// Sweep evicts the keys whose buckets are full again, which changes no result. Without it,
// a table keeps up to maxKeys keys that have long gone.
func (t *Table) Sweep(now time.Time) {
	for i := range t.stripe {
		t.stripe[i].sweep(steady.Nano(now))
	}
}

func (s *tableStripe) sweep(at int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := s.buckets[:0]
	for i, b := range s.buckets {
		if b.fullAt <= at {
			shrink.Delete(&s.index, &s.peak, b.key)
			continue
		}
		if i != len(kept) {
			s.index[b.key] = int32(len(kept))
		}
		kept = append(kept, b)
	}
	clear(s.buckets[len(kept):])
	s.buckets = shrink.Slice(kept)
}
