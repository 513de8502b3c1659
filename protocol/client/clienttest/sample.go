package clienttest

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/barrage-im/barrage/protocol/wire"
)

// Burst adds messages to a room at one moment. Clients that accept samples get as many of the
// newest as their rate allows in a second, and all retractions and messages of moderators.
// deliverRate is that of the room's policy, or 0.
func (s *Server) Burst(name string, deliverRate uint32, messages ...*wire.Message) {
	s.mu.Lock()
	defer s.mu.Unlock()
	r := s.roomLocked(name)
	for _, m := range messages {
		r.append(m)
	}
	for e := range s.sessions {
		if !e.joined[name] {
			continue
		}
		b, j := &wire.Batch{Room: name, Epoch: r.epoch, Messages: messages}, e.joins[name]
		rate := j.GetDeliverRate()
		if j.GetSamples() {
			rate = cmp.Or(rate, deliverRate)
		}
		if rate != 0 {
			sample(b, int(rate))
		}
		e.sendLocked(&wire.ServerFrame{Body: &wire.ServerFrame_Batch{Batch: b}})
	}
}

func sample(b *wire.Batch, keep int) {
	var kept, ordinary []*wire.Message
	for _, m := range slices.Backward(b.GetMessages()) {
		repeats := func(k *wire.Message) bool {
			return k.GetKind() == m.GetKind() && k.GetText() == m.GetText() && bytes.Equal(k.GetData(), m.GetData())
		}
		switch {
		case m.GetRetracts() != 0 || m.GetModerator():
			kept = append(kept, m)
		case len(ordinary) < keep:
			kept, ordinary = append(kept, m), append(ordinary, m)
		case slices.ContainsFunc(ordinary, repeats):
			b.Merged++
		default:
			b.Dropped++
		}
	}
	slices.Reverse(kept)
	b.Messages = kept
}
